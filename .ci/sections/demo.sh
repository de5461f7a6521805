section_demo() {
  local started
  binary
  started=$(date +%s)
  env -u AMQP_URL "$warren" demo
  in_time $(($(date +%s) - started)) 20 'the demo'
  env -u AMQP_URL "$warren" demo --json >"$work/demo.json"
  python3 - "$work/demo.json" <<'PY'
import json, sys
lines = [json.loads(line) for line in open(sys.argv[1])]
assert lines, "warren demo --json printed nothing"
print(len(lines), "JSON lines")
PY
}
