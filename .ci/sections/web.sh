section_web() {
  install 'command -v chromium' chromium
  test/web/check.sh
}
