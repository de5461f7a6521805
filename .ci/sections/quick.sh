# For every commit. Besides Go it needs Python and shellcheck.
section_quick() {
  section_format
  section_vet
  section_lint
  CGO_ENABLED=0 go test -short -vet=off ./... # vetted above
}
