# What several sections use. $shared, $work, $warren and $section are set by .ci/run.

say() { printf '%s\n' "$*"; }

fail() { printf '%s\n' "$*" >&2; return 1; }

# in_time SECONDS LIMIT WHAT says whether it took longer than it should. That fails nothing: how long something takes
# depends on the machine.
in_time() {
  say "$3 took $1 s"
  [ "$1" -lt "$2" ] || say "that is more than the $2 s that it should take on an idle machine with two cores"
}

# install PROBE PACKAGE... installs Debian packages unless the command PROBE succeeds.
install() {
  local probe=$1
  shift
  if bash -c "$probe" >/dev/null 2>&1; then return; fi
  say "installing $*"
  apt-get update -q >"$work/apt.log" 2>&1 || { cat "$work/apt.log"; return 1; }
  DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "$@" >"$work/apt.log" 2>&1 ||
    { cat "$work/apt.log"; return 1; }
}

# answers PORT says whether something listens there on this machine.
answers() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# free_port prints a port that nothing listens on, nor on those that a cluster of reference brokers takes besides. It
# stays below 12700, because they go up to 20002 above, where Linux does not choose the ports of clients yet.
free_port() {
  local port free above
  for _ in $(seq 100); do
    port=$((10000 + RANDOM % 2690))
    free=1
    for above in 0 1 2 10000 15000 15001 15002 20000 20001 20002; do
      if answers $((port + above)); then free=; break; fi
    done
    if [ "$free" ]; then echo "$port"; return; fi
  done
  fail 'no free port found'
}

binary() { [ -x "$warren" ] || CGO_ENABLED=0 go build -o "$warren" ./cmd/warren; }

# with_broker COMMAND... runs it with AMQP_URL and MANAGEMENT_URL set to a fresh "warren serve", which must listen soon, live
# through it and stop cleanly when it is told to.
with_broker() {
  local port pid code=0
  binary
  port=$(free_port)
  env -u AMQP_URL "$warren" serve --listen "127.0.0.1:$port" --management "127.0.0.1:$((port + 10000))" --data "$work/data-$port" >"$work/serve.log" 2>&1 &
  pid=$!
  for _ in $(seq 6000); do
    if answers "$port" || ! kill -0 "$pid" 2>/dev/null; then break; fi
    sleep 0.05
  done
  answers "$port" || { cat "$work/serve.log"; fail "warren serve did not listen on port $port"; }
  AMQP_URL="amqp://guest:guest@127.0.0.1:$port/" MANAGEMENT_URL="http://127.0.0.1:$((port + 10000))" "$@" || code=$?
  kill -0 "$pid" 2>/dev/null || { cat "$work/serve.log"; fail 'warren serve died meanwhile'; }
  kill -TERM "$pid"
  wait "$pid" || { cat "$work/serve.log"; fail "warren serve ended with $? on SIGTERM, want 0"; }
  rm -rf "$work/data-$port"
  [ "$code" = 0 ] || { say 'the end of the broker log:'; tail -20 "$work/serve.log"; return "$code"; }
}

# peer NAME [start|cluster] starts what test/peers/NAME.sh is about, unless it runs, and prints its URL. The port is
# its own until the end.
peer() {
  test/peers/"$1".sh "${2:-start}" "$(peer_port "$1" "${2:-start}")"
}

peer_port() {
  local file=$shared/peer.$1.${2:-start}
  [ -s "$file" ] || free_port > "$file"
  cat "$file"
}

stop_peers() {
  local file name verb
  for file in "$shared"/peer.*; do
    [ -s "$file" ] || continue
    name=${file#"$shared"/peer.} verb=stop
    [ "${name##*.}" != cluster ] || verb=stop-cluster
    test/peers/"${name%.*}".sh "$verb" "$(cat "$file")"
    rm -f "$file"
  done
}

# rabbitmqs prints the scripts of the versions of RabbitMQ to test with, and notes for the summary if 4.3 is not
# among them.
rabbitmqs() {
  echo rabbitmq-debian
  if [ "${WARREN_SKIP_RABBITMQ43:-}" = 1 ]; then
    echo "RabbitMQ 4.3 in $section" >> "$shared/skipped"
    return
  fi
  test/peers/rabbitmq-forky.sh install >"$work/forky.log" 2>&1 || {
    cat "$work/forky.log" >&2
    fail 'RabbitMQ 4.3 cannot be installed; WARREN_SKIP_RABBITMQ43=1 does without it'
    return 1
  }
  echo rabbitmq-forky
}

# python prints a Python with pika, which test/interop has installed.
python() {
  [ -x "$WARREN_CACHE/python/bin/python" ] || with_broker test/interop/run.sh pika >&2
  echo "$WARREN_CACHE/python/bin/python"
}
