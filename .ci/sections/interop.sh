section_interop() {
  with_broker test/interop/run.sh
  install 'command -v openssl' openssl
  binary
  test/interop/tls/run.sh "$warren"
  say "the tutorial's programs in Python, on warren serve"
  WARREN_DOCS_PYTHON=$(python) CGO_ENABLED=0 go test -count=1 ./test/docs -run TestPages/docs/tutorial
}
