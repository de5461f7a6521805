# ".ci/run lint" applies this to files that were added after the release 151f8119.
version: "2"
linters:
  default: standard
  exclusions:
    presets: [std-error-handling] # Close, Flush, Print and Remove may go unchecked
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
output:
  path-mode: abs
  show-stats: false
  formats:
    text: {print-issued-lines: false, colors: false}
run:
  allow-parallel-runners: true
