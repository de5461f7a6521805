section_format() {
  local bad
  bad=$(find . -name '*.go' -not -path './.git/*' -print0 | xargs -0 gofmt -l)
  [ -z "$bad" ] || fail "not formatted, run gofmt -w on: $bad"
}
