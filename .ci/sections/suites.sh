section_suites() {
  install 'command -v node && command -v npm' nodejs npm
  with_broker test/interop/suites.sh
}
