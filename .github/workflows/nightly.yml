# All of .ci/run. It installs Debian's packages and makes namespaces, so it runs as root in a privileged Debian container.
name: nightly
on:
  schedule: [{cron: '17 2 * * *'}]
  workflow_dispatch:
  workflow_call:
permissions: {contents: read}
jobs:
  all:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container: {image: 'debian:12', options: --privileged --init}
    steps:
      - run: apt-get update && apt-get install -y build-essential ca-certificates curl default-jdk-headless git iproute2 maven procps python3-venv
      - uses: actions/checkout@v4
        with: {fetch-depth: 0}
      - uses: actions/setup-go@v5
        with: {go-version: 1.26.x, check-latest: true}
      - uses: actions/setup-node@v4
        with: {node-version: 20}
      - run: |
          git config --global --add safe.directory '*'
          KEEP_GOING=1 .ci/run
