#!/usr/bin/env bash
# Runs other people's STOMP clients against a broker of its own: clients.sh BINARY [python|browser|spring]...
#
# It needs Python with venv, Node with npm, Chromium, a JDK with Maven, and openssl. The clients are installed into
# $WARREN_CACHE (default ~/.cache/warren-interop), where the next run finds them. Nothing is skipped.
set -euo pipefail
binary=$(realpath "${1:?usage: clients.sh BINARY [python|browser|spring]...}")
shift
[ $# -gt 0 ] || set -- python browser spring
here=$(cd "$(dirname "${BASH_SOURCE[0]}")/clients" && pwd)
cache=${WARREN_CACHE:-$HOME/.cache/warren-interop}/stomp
limit_seconds=${LIMIT_SECONDS:-600}

# once NAME FILE runs install_NAME in an empty folder, unless it has run for this content of FILE.
once() {
  local stamp
  stamp=$cache/$1/.installed-$(sha256sum < "$here/$2" | cut -c1-16)
  if [ -e "$stamp" ]; then return; fi
  rm -rf "${cache:?}/$1"
  mkdir -p "$cache/$1"
  "install_$1"
  touch "$stamp"
}
install_python() {
  python3 -m venv "$cache/python"
  "$cache/python/bin/pip" install -q -r "$here/requirements.txt"
}
install_browser() {
  cp "$here/package.json" "$cache/browser/"
  (cd "$cache/browser" && npm install --no-audit --no-fund --no-package-lock --loglevel=error)
}
install_spring() {
  mvn -q -B -f "$here/pom.xml" -Dmaven.repo.local="$cache/maven" dependency:build-classpath -Dmdep.outputFile="$cache/spring/classpath"
}

run_python() {
  once python requirements.txt
  [ "$(sed "s/61613/$STOMP_PORT/" "$here/hello.py" | timeout "$limit_seconds" "$cache/python/bin/python" -)" = hello ]
  echo "ok stomp.py: the example of the manual"
  timeout "$limit_seconds" "$cache/python/bin/python" "$here/client.py"
}
run_browser() {
  once browser package.json
  CHROMIUM=${WARREN_TEST_CHROMIUM:-$(command -v chromium)} STOMPJS=$cache/browser/node_modules/@stomp/stompjs/bundles/stomp.umd.js \
    PROFILE=$work/profile timeout "$limit_seconds" node "$here/browser.mjs"
}
run_spring() {
  once spring pom.xml
  timeout "$limit_seconds" java -Dfile.encoding=UTF-8 -XX:TieredStopAtLevel=1 -cp "$(cat "$cache/spring/classpath")" "$here/Relay.java"
}

work=$(mktemp -d)
trap 'kill "${broker:-}" 2>/dev/null || true; wait; rm -rf "$work"' EXIT
export CERTIFICATE=$work/cert.pem
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=localhost \
  -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -keyout "$work/key.pem" -out "$CERTIFICATE" 2>/dev/null
any=127.0.0.1:0
mkfifo "$work/out"
"$binary" serve --data "$work/data" --listen $any --management off --tls-listen off --tls-management off --handshake-timeout 5m \
  --tls-cert "$CERTIFICATE" --tls-key "$work/key.pem" --user guest:guest --user anna:secret \
  --stomp-listen $any --stomp-tls-listen $any --web-stomp-listen $any --web-stomp-tls-listen $any > "$work/out" 2> "$work/log" &
broker=$!
exec 3< "$work/out"
read -r line <&3 || { cat "$work/log" >&2; exit 1; }
port() { sed -E "s|.*$1 ?127\.0\.0\.1:([0-9]+).*|\1|" <<< "$line"; }
STOMP_PORT=$(port 'STOMP on') STOMPS_PORT=$(port 'stomp\+ssl://') WS_PORT=$(port ' ws://') WSS_PORT=$(port 'wss://')
export STOMP_PORT STOMPS_PORT WS_PORT WSS_PORT

for name; do "run_$name"; done
echo "all passed: $*"
