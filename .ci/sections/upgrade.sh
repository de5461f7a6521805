# The version before and this one take turns with a data directory, and in a cluster. Before the first tag, that version is a commit
# with the format that 0.1 has, and one whose nodes speak the first version of the protocol that is still in use.
section_upgrade() {
  local tag test commit before
  tag=$(git describe --tags --abbrev=0 HEAD~1 2>/dev/null || true)
  for test in TestPreviousVersion:f3ae0c2f53e2 TestClusterUpgrade:fe6285cf0f27 TestVersionBeforeNotes:151f8119; do
    commit=${tag:-${test#*:}}
    [ "${test%:*}" != TestVersionBeforeNotes ] || commit=${test#*:} # about that very version
    before=$work/before.$commit
    mkdir -p "$before"
    if ! git archive "$commit" 2>/dev/null | tar -x -C "$before"; then
      echo "going back to the version before: $commit is not in this repository" >>"$shared/skipped"
      continue
    fi
    say "${test%:*} with the version before: $commit"
    (cd "$before" && CGO_ENABLED=0 go build -trimpath -o "$before/warren" ./cmd/warren)
    WARREN_PREVIOUS=$before/warren WARREN_PREVIOUS_CLUSTER=$before/warren WARREN_BEFORE_NOTES=$before/warren \
      go test -count=1 -run "${test%:*}" ./test/e2e
  done
}
