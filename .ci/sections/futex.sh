# A busy client must not make the event loops wake other threads. It writes up to 64 KiB at once, so even a machine on which
# each write wakes a thread stays far below the limit. One wake for each message would be 20 times the limit.
section_futex() {
  local port pid calls messages=1000000
  install 'command -v strace' strace
  if ! strace -f --seccomp-bpf -o "$work/probe" true 2>/dev/null; then
    echo "counting futex calls: strace is not allowed here" >>"$shared/skipped"
    return
  fi
  binary
  port=$(free_port)
  env -u AMQP_URL strace -f --seccomp-bpf -c -e trace=futex -o "$work/calls" \
    sh -c 'echo $$ >"$0" && exec "$@"' "$work/pid" \
    "$warren" serve --memory --listen "127.0.0.1:$port" --management off >"$work/serve.log" 2>&1 &
  pid=$!
  for _ in $(seq 6000); do
    if answers "$port" || ! kill -0 "$pid" 2>/dev/null; then break; fi
    sleep 0.05
  done
  answers "$port" || { cat "$work/serve.log"; fail "warren serve did not listen on port $port"; }
  "$warren" bench --url "amqp://127.0.0.1:$port" --quiet --batched -s 16 -a -C "$messages" -D "$messages"
  kill -TERM "$(cat "$work/pid")"
  wait "$pid" || { cat "$work/serve.log"; fail "warren serve ended with $? on SIGTERM, want 0"; }
  calls=$(awk '$NF == "futex" { print $4 }' "$work/calls")
  say "$calls futex calls for $messages messages"
  [ "$calls" -le $((messages / 20)) ] || fail "at most $((messages / 20)) are allowed"
}
