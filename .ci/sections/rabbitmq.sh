section_rabbitmq() {
  local name names test tests=()
  names=$(rabbitmqs)
  say 'the clients of test/interop on 3.10, to know that their checks are right'
  AMQP_URL=$(peer rabbitmq-debian) WITHOUT_PLUGINS=1 test/interop/run.sh
  for name in $names; do programs_at "$name"; done
  say 'topology, doctor, dead letters (50 scans, round trips), migrate, also through the management API'
  for name in $names; do commands_at "$name" & tests+=($!); done # mostly they wait for statistics
  for test in "${tests[@]}"; do wait "$test"; done
  case $names in *forky*) moves_at rabbitmq-forky ;; esac
}

# moves_at NAME takes messages from there with everything that moves them, and then moves a working Celery application.
moves_at() {
  local -x WARREN_TEST_AMQP_URL WARREN_TEST_API_URL
  WARREN_TEST_AMQP_URL=$(peer "$1")
  WARREN_TEST_API_URL=http://127.0.0.1:$(($(peer_port "$1") + 15000))
  say 'the table of moves'
  # RabbitMQ offers a dead letter to a full queue again after once or twice this time. Its default makes a test wait six minutes.
  test/peers/"$1".sh ctl "$(peer_port "$1")" eval 'application:set_env(rabbit, dead_letter_worker_publisher_confirm_timeout, 20000).'
  WARREN_MOVES_BINARY=$warren CGO_ENABLED=0 go test -count=1 ./test/moves ./internal/client/mover
  say "a Celery application is moved with the guide's commands"
  WARREN_BINARY=$warren WARREN_PYTHON=$(python) test/switch/run.sh
}

# programs_at NAME runs the demo and the tutorial there, and imports definitions. The tutorial leaves delayed messages.
programs_at() {
  local url port folder
  url=$(peer "$1")
  port=$(peer_port "$1")
  folder=$shared/$1-$port # the node's own, in which its commands run
  say "RabbitMQ $(test/peers/"$1".sh ctl "$port" version) at $url"
  say 'the demo must leave nothing behind'
  binary
  peer_names "$1" | sort >"$work/before"
  AMQP_URL=$url "$warren" demo
  peer_names "$1" | sort >"$work/after"
  [ -s "$work/before" ] || fail 'RabbitMQ listed nothing, not even its own exchanges'
  diff "$work/before" "$work/after" || fail 'the demo left something behind (<: before, >: after)'
  say "$(wc -l <"$work/before") lines of queues, exchanges and bindings before and after: equal"
  say "the tutorial's programs, in Go and in Python"
  WARREN_DOCS_AMQP_URL=$url WARREN_DOCS_PYTHON=$(python) CGO_ENABLED=0 go test -count=1 ./test/docs -run TestTutorial
  say 'a definitions file of warren topology plan, imported twice'
  "$warren" topology plan ci.orders --server "rabbitmq:$(test/peers/"$1".sh ctl "$port" version)" --definitions >"$folder/definitions.json"
  chmod 644 "$folder/definitions.json"
  test/peers/"$1".sh ctl "$port" import_definitions definitions.json
  test/peers/"$1".sh ctl "$port" import_definitions definitions.json
  "$warren" topology verify ci.orders --url "$url" --api "http://127.0.0.1:$((port + 15000))"
}

commands_at() {
  local log=$work/commands.$1.log port
  port=$(peer_port "$1")
  WARREN_TEST_AMQP_URL=$(peer "$1") WARREN_TEST_API_URL=http://127.0.0.1:$((port + 15000)) CGO_ENABLED=0 \
    go test ./internal/cli ./test/e2e -run 'Topology|Doctor|DeadLetters|Definitions|Ctl|Migrate|DeskRabbitMQ' -count=1 -v >"$log" 2>&1 || { cat "$log"; return 1; }
  if grep -q '^--- SKIP' "$log"; then grep -A1 '^--- SKIP' "$log"; fail 'tests were skipped although there is a management API'; fi
  say "$1: $(grep -c '^--- PASS' "$log") tests"
}

# peer_names NAME lists what a program could leave behind.
peer_names() {
  local ctl=(test/peers/"$1".sh ctl "$(peer_port "$1")")
  "${ctl[@]}" list_queues name durable arguments messages
  "${ctl[@]}" list_exchanges name type durable
  "${ctl[@]}" list_bindings
}
