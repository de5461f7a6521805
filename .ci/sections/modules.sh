section_modules() {
  local mod found=0
  while IFS= read -r mod; do
    found=$((found + 1))
    say "$mod"
    (cd "$(dirname "$mod")" && go vet ./... && CGO_ENABLED=0 go build -o /dev/null ./... && CGO_ENABLED=0 go test ./...)
  done < <(find . -mindepth 2 -name go.mod -not -path './.git/*')
  say "$found modules below the main one"
}
