#!/usr/bin/env bash
# Checks the web page: its JavaScript (types, lint, format, unit tests), and then all of it in Chromium.
#
#   test/web/check.sh             everything
#   test/web/check.sh script      without a browser
#   test/web/check.sh format      formats the page's files
#
# It needs Go, Node with npm, and Chromium (WARREN_TEST_CHROMIUM, or one in PATH). What comes from npm is kept
# in ~/.cache/warren-web.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
root=$(cd ../.. && pwd)
tools=${WARREN_WEB_CACHE:-$HOME/.cache/warren-web}
mkdir -p "$tools"
if ! cmp -s package.json "$tools/package.json"; then
  cp package.json "$tools/package.json.new"
  (cd "$tools" && mv package.json.new package.json && npm install --no-audit --no-fund --loglevel=error) || { rm -f "$tools/package.json"; exit 1; }
fi
bin=$tools/node_modules/.bin
if [ "${1:-}" = format ]; then
  exec "$bin/prettier" --config package.json --log-level warn --write "$root/internal/mgmt/ui/static" .
fi

# The page has no package.json, so the tools see a copy of it that has one.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r package.json tsconfig.json eslint.config.js unit "$root/internal/mgmt/ui/static" "$root/test/stomp/clients" "$work"
ln -s "$tools/node_modules" "$work/node_modules"
(
  cd "$work"
  "$bin/tsc" -p .
  "$bin/eslint" static clients
  "$bin/prettier" --log-level warn --check static unit eslint.config.js
  node --test --test-reporter=dot unit/
)
[ "${1:-}" != script ] || exit 0

export WARREN_TEST_CHROMIUM=${WARREN_TEST_CHROMIUM:-$(command -v chromium)}
export WARREN_TEST_AXE=$tools/node_modules/axe-core/axe.min.js
CGO_ENABLED=0 go test -count=1 -timeout 40m ./...
