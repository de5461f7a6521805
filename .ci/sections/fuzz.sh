section_fuzz() {
  local package target targets running=0 count=0 code=0
  for package in $(grep -rlE '^func Fuzz' --include='*_test.go' . | xargs -n1 dirname | sort -u); do
    targets=$(go test -list '^Fuzz' "$package")
    for target in $(grep '^Fuzz' <<<"$targets"); do
      if [ "$running" = 2 ]; then wait -n || code=1; running=1; fi
      fuzz_one "$package" "$target" &
      running=$((running + 1))
      count=$((count + 1))
    done
  done
  while [ "$running" -gt 0 ]; do wait -n || code=1; running=$((running - 1)); done
  [ "$count" -gt 0 ] || fail 'found no fuzz targets'
  say "$count targets, ${FUZZTIME:-5s} each"
  return "$code"
}

# fuzz_one PACKAGE TARGET runs one target quietly; what it prints is shown if it fails.
# A busy machine can make Go's fuzzer end with "context deadline exceeded" when its time is up in the middle
# of an input, without an input that fails. That alone is tried once more.
fuzz_one() {
  local log=$work/fuzz.$2.log try
  for try in 1 2; do
    if CGO_ENABLED=0 go test "$1" -run '^$' -fuzz "^$2\$" -fuzztime "${FUZZTIME:-5s}" -fuzzminimizetime 20x -parallel 1 >"$log" 2>&1; then
      say "$2: $(grep '^fuzz: elapsed' "$log" | tail -1)"
      return
    fi
    if [ "$try" = 2 ] || ! grep -q 'context deadline exceeded' "$log" || grep -q 'Failing input written' "$log"; then break; fi
    say "$2: the fuzzer ran out of time in the middle of an input, once more"
  done
  cat "$log"
  fail "$2 failed; the input it failed on is under testdata/fuzz of $1"
}
