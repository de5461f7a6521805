# The guarantees of package reliable in real time, while brokers are killed and connections cut: first on the embedded
# broker, then on warren serve and on RabbitMQ.
section_guarantees() { guarantees_everywhere 10000 2500; }

# guarantees_everywhere MESSAGES ONCE: the second is for the test of exact effects. RabbitMQ gets half of each.
guarantees_everywhere() {
  local -x WARREN_GUARANTEES_ONCE=$2
  local name names test tests=()
  names=$(rabbitmqs)
  stop_peers # only what is tested loads the machine
  binary
  WARREN_GUARANTEES_URL=embedded guarantees_at embedded TestGuarantees "$1"
  WARREN_BINARY=$warren guarantees_at warren TestGuarantees "$1"
  stop_peers
  for name in $names; do peer "$name"; done
  WARREN_GUARANTEES_ONCE=$(($2 / 2))
  for name in $names; do guarantees_at "$name" TestGuarantees $(($1 / 2)) & tests+=($!); done # half of the time they start again
  for test in "${tests[@]}"; do wait "$test"; done
  stop_peers
}

# guarantees_at NAME TEST SIZE [cluster] runs TEST at what test/peers/NAME.sh starts, and shows what it measured.
guarantees_at() {
  local log=$work/guarantees.$1.log
  if [ -z "${WARREN_GUARANTEES_URL:-}" ]; then
    local WARREN_GUARANTEES_URL WARREN_GUARANTEES_PEER=$PWD/test/peers/$1.sh
    WARREN_GUARANTEES_URL=$(peer "$1" "${4:-start}")
    export WARREN_GUARANTEES_URL WARREN_GUARANTEES_PEER
  fi
  say "$2 at $1: $WARREN_GUARANTEES_URL"
  WARREN_GUARANTEES_SIZE=${WARREN_GUARANTEES_SIZE:-$3} CGO_ENABLED=0 \
    go -C test/guarantees test . -run "^$2\$" -count=1 -v >"$log" 2>&1 || { grep -v '^=== ' "$log" | tail -100; return 1; }
  if grep -q -- '--- SKIP' "$log"; then grep -A2 -- '--- SKIP' "$log"; fail 'tests were skipped although there is a broker'; fi
  grep -E 'what was shown|^ +\| |^--- ' "$log"
}
