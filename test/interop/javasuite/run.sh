#!/usr/bin/env bash
# Runs the Java client's own tests against a "warren serve", with warren as their rabbitmqctl: run.sh WARREN [CLASS[#METHOD]…]
#
# The tests are those of version 5.0.0, from Debian's source package: Maven Central has the client without them. They
# connect to the default port, so all of it runs in a network namespace of its own. That takes root, a JDK, Maven and make.
# A failing test fails the run, unless known.txt names it.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${WARREN_CACHE:-$HOME/.cache/warren-interop}/javasuite
warren=$(realpath "${1:?name the program warren}")
shift

build() {
  local source=rabbitmq-java-client_5.0.0.orig.tar.gz
  rm -rf "$cache"
  mkdir -p "$cache/classes"
  cd "$cache"
  curl -fsSO "${WARREN_DEBIAN_MIRROR:-http://deb.debian.org/debian}/pool/main/r/rabbitmq-java-client/$source"
  sha256sum --quiet -c <<<"23c185a4b241c60223e8a800472d674f3d8e8fc5688bf99abe6ccdfd55e64aeb  $source"
  tar xzf "$source" --strip-components=1
  mvn -q -B -f "$here/pom.xml" -Dmaven.repo.local="$cache/repository" dependency:build-classpath -Dmdep.outputFile="$cache/classpath"
  find src/test/java -name '*.java' -not -path '*/performance/*' -print0 |
    xargs -0 javac -nowarn -encoding UTF-8 -cp "$(cat classpath)" -d classes "$here/Runner.java"
  cp src/test/resources/config.properties classes
}

if [ -z "${JAVASUITE_INSIDE:-}" ]; then
  stamp=$cache/built-$(cat "$here/pom.xml" "$here/Runner.java" | sha256sum | cut -c1-16)
  [ -e "$stamp" ] || { (build); touch "$stamp"; }
  JAVASUITE_INSIDE=1 exec unshare --net "$0" "$warren" "$@"
fi

ip link set lo up
work=$(mktemp -d)
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout "$work/key.pem" -out "$work/cert.pem" 2>"$work/errors"
"$warren" serve --data "$work/data" --listen :5672 --management 127.0.0.1:15672 --tls-cert "$work/cert.pem" --tls-key "$work/key.pem" >"$work/broker.log" 2>&1 &
broker=$!
trap 'kill $broker; wait $broker; rm -rf "$work"' EXIT
mkdir "$work/bin"
ln -s "$warren" "$work/bin/rabbitmqctl"
# The tests are from before rabbitmqctl printed the names of columns.
printf '#!/bin/sh\nexec %s --no-table-headers "$@"\n' "$work/bin/rabbitmqctl" >"$work/rabbitmqctl"
chmod +x "$work/rabbitmqctl"
"$work/rabbitmqctl" -q await_startup

classes=("$@")
[ $# -gt 0 ] || classes=(ClientTests functional.FunctionalTests server.ServerTests)
timeout 1h java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$cache/classes:$(cat "$cache/classpath")" \
  -Drabbitmqctl.bin="$work/rabbitmqctl" -Drabbitmq.dir="$here" -Dtest-broker.A.nodename=rabbit@localhost -Dtest-broker.A.node_port=5672 \
  Runner "${classes[@]}" >"$work/out" 2>"$work/errors" </dev/null || true
grep -qx END "$work/out" || { tail -40 "$work/out" "$work/errors"; echo 'run.sh: the tests did not finish' >&2; exit 1; }

passed=$(grep -c '^PASS ' "$work/out" || true)
sed -n 's/^FAIL //p' "$work/out" | sort -u >"$work/failed"
unexpected=$(grep -vxFf "$here/known.txt" "$work/failed" || true)
for name in $unexpected; do grep -xF -m1 -A12 "=== $name" "$work/errors"; done
echo "Java client: $passed of $(grep -cE '^(PASS|FAIL|SKIP) ' "$work/out") passed; $(wc -w <<<"$unexpected") failures are not in known.txt"
[ -z "$unexpected" ] && { [ $# -gt 0 ] || [ "$passed" -gt 400 ]; }
