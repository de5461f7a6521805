# The linters look at files that were added after the release 151f8119, tests too. Older files, moved or not, are left out.
section_lint() {
  git diff -l0 --name-only --find-renames=30% --diff-filter=A 151f8119 -- >"$work/new" ||
    fail 'the linters need the history of the repository'
  lint_go
  python3 -m venv "$work/python"
  "$work/python/bin/pip" install -q --disable-pip-version-check ruff==0.17.8 mypy==2.5.0
  new_files '\.py$' | xargs -r "$work/python/bin/ruff" check --no-cache
  new_files '\.py$' | sed '/^test\//d' | xargs -r "$work/python/bin/mypy" --strict --cache-dir=/dev/null
  install 'command -v shellcheck' shellcheck
  new_files '\.sh$' | sed '/^\.ci\//d' | xargs -r shellcheck --severity=warning
  cat .ci/lib.sh .ci/sections/*.sh .ci/run >"$work/ci.sh" # they share their variables
  shellcheck --severity=warning --shell=bash "$work/ci.sh"
  say "$(new_files '\.(go|py|sh)$' | wc -l) files"
}

# new_files PATTERN prints the new files whose names match.
new_files() { grep -E "$1" "$work/new" || true; }

# A linter needs whole packages. So it gets those with a new file, and only its findings in new files count.
lint_go() {
  local top=$PWD module packages
  GOBIN=$work go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
  new_files '\.go$' | sed "s|^|$top/|" >"$work/new.go"
  while IFS= read -r module; do
    mapfile -t packages < <(go -C "$module" list -f '{{.Dir}}' ./... | grep -Fx -f <(xargs dirname <"$work/new.go"))
    [ ${#packages[@]} -gt 0 ] || continue
    say "$module: ${#packages[@]} packages"
    (cd "$module" && CGO_ENABLED=0 "$work/golangci-lint" run --config "$top/.golangci.yml" --issues-exit-code 0 "${packages[@]}") >>"$work/findings"
  done < <(git ls-files go.mod '*/go.mod' | xargs dirname)
  if grep -F -e '(typecheck)' -f <(sed 's/$/:/' "$work/new.go") "$work/findings"; then fail 'golangci-lint has findings in new files'; fi
}
