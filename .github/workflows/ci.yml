name: ci
on:
  push: {branches: [main]}
  pull_request:
  workflow_call:
permissions: {contents: read}
jobs:
  linux:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix: {sections: [format vet lint, test modules promises, race]}
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the linters and the promises compare with released commits
      - uses: actions/setup-go@v5
        with: {go-version: 1.26.x, check-latest: true}
      - run: .ci/run ${{ matrix.sections }}
  short:
    strategy:
      fail-fast: false
      matrix: {os: [ubuntu-latest, macos-latest, windows-latest]}
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: {go-version: 1.26.x, check-latest: true}
      - run: go test -short -timeout 30m ./...
  vulnerabilities:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: {go-version: 1.26.x, check-latest: true}
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...
