#!/usr/bin/env bash
# Checks the two promises of doc.go, with all that needs the history of this repository.
#   run.sh [FLAG of go test]...   the tests of this folder, with apidiff and the way back to the latest release; the toolkit's stores
#   run.sh record                 the same, after the earlier commits have recorded what testdata lacks
# The stores in Postgres and Redis are checked if WARREN_TEST_POSTGRES_URL and WARREN_TEST_REDIS_URL name servers.
# The earlier commits are built once, in WARREN_PROMISES_HISTORY (default ~/.cache/warren-promises).
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD first=d60ccc5 latest=151f8119 others="ee6a57b5 81705f39 63ee9921"
apidiff=v0.0.0-20261211212107-2c960c75c82f
history=${WARREN_PROMISES_HISTORY:-${XDG_CACHE_HOME:-$HOME/.cache}/warren-promises}
export CGO_ENABLED=0 WARREN_PROMISES_HISTORY=$history WARREN_PROMISES_APIDIFF=$history/apidiff-$apidiff/apidiff
mkdir -p "$history"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

unpack() {
  [ ! -d "$history/$1" ] || return 0
  if ! git cat-file -e "$1^{commit}" 2>/dev/null; then
    echo "run.sh: commit $1 is not in this repository; fetch the whole history" >&2
    exit 1
  fi
  local part
  part=$(mktemp -d "$history/part.XXXXXX")
  git archive "$1" | tar -x -C "$part"
  mv "$part" "$history/$1"
}

build() {
  unpack "$1"
  [ -x "$history/$1/warren" ] || go -C "$history/$1" build -trimpath -buildvcs=false -o warren ./cmd/warren
}

# stores STEP TREE writes or reads the toolkit's stores with the code in TREE, in a module that has the drivers.
stores() {
  local module=$work/$1 warren=github.com/warrenmq/warren
  mkdir "$module"
  cp test/databases/go.mod test/promises/stores_test.go test/promises/testdata/databases_test.go "$module"
  cat test/databases/go.sum reliable/dedup/redisstore/go.sum go.sum "$2/go.sum" | sort -u >"$module/go.sum"
  go -C "$module" mod edit -replace "$warren=$2" -replace "$warren/reliable/dedup/redisstore=$2/reliable/dedup/redisstore" \
    -require "$warren/reliable/dedup/redisstore@v0.0.0"
  echo "the toolkit's stores: $1"
  STEP=$1 FOLDER=$work NAME=promises_$$_$started go -C "$module" test -mod=mod -trimpath -count=1 -v . | grep -v '^=== '
}

unpack $first
build $latest
[ -x "$WARREN_PROMISES_APIDIFF" ] || GOBIN=$(dirname "$WARREN_PROMISES_APIDIFF") go install "golang.org/x/exp/cmd/apidiff@$apidiff"
started=$(date +%s)
stores write "$history/$first"
if [ "${1:-}" = record ]; then
  shift
  for commit in $first $others; do build "$commit"; done
  cp "$work/stores.bolt" "$history/stores.bolt"
  export WARREN_PROMISES_RECORD=1
fi
stores read "$root"
go test -count=1 ./test/promises "$@"
