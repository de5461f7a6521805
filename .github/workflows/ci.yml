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
      matrix: {sections: [format vet lint, test modules, race]}
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the linters compare with a released commit
      - uses: actions/setup-go@v5
        with: {go-version: 1.26.x, check-latest: true}
      - run: .ci/run ${{ matrix.sections }}
  promises:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0}
      - uses: actions/setup-go@v5
        with: {go-version: 1.26.x, check-latest: true}
      - run: test/promises/run.sh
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
