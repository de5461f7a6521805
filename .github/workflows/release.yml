# A tag makes a draft of a release, which somebody checks and publishes. The secret RELEASE_KEY is the key that signs it.
name: release
on:
  push: {tags: ['v*']}
permissions: {contents: read}
jobs:
  ci: {uses: ./.github/workflows/ci.yml}
  all: {uses: ./.github/workflows/nightly.yml}
  release:
    needs: [ci, all]
    permissions: {contents: write}
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0}
      - uses: actions/setup-go@v5
        with: {go-version: 1.26.x, check-latest: true}
      - run: |
          printenv RELEASE_KEY >"$RUNNER_TEMP/release.key"
          go -C tools/release run . --out "$RUNNER_TEMP/dist" --key "$RUNNER_TEMP/release.key"
          gh release create "$GITHUB_REF_NAME" --draft --notes-file tools/release/tag.txt "$RUNNER_TEMP"/dist/*
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
          GH_TOKEN: ${{ github.token }}
