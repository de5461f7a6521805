section_test() {
  local started
  started=$(date +%s)
  CGO_ENABLED=0 go test -count=1 ./...
  in_time $(($(date +%s) - started)) 300 'go test ./...'
}
