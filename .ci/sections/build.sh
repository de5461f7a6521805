section_build() {
  CGO_ENABLED=0 go build ./...
  local os
  for os in darwin windows; do
    say "for $os"
    CGO_ENABLED=0 GOOS=$os go build ./...
  done
}
