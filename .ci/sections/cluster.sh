# The same for clusters of three nodes, of which one is killed at a time. WarrenMQ also has to answer like RabbitMQ when the
# client is connected to a node that does not lead.
section_cluster() {
  local name names port
  names=$(rabbitmqs)
  stop_peers
  binary
  export WARREN_BINARY=$warren
  guarantees_at warren TestCluster 5000 cluster
  stop_peers
  # Only leaders that are killed may change here: one that hangs, and has been replaced, still answers basic.get for a moment.
  WARREN_CLUSTER_FLAGS='--cluster-heartbeat-interval 1s' guarantees_at warren TestHistory 5000 cluster
  stop_peers
  # Nobody tries again here, so the leader must stay, also while the machine stands still.
  WARREN_CLUSTER_FLAGS='--cluster-heartbeat-interval 1s' peer warren cluster
  port=$(peer_port warren cluster)
  port=$((port + ($(test/peers/warren.sh leader "$port") - port + 1) % 3))
  WARREN_PARITY_OWN_URL="amqp://guest:guest@127.0.0.1:$port/?management=http://127.0.0.1:$((port + 15000))" CGO_ENABLED=0 \
    go test ./test/parity -run TestReplay -count=1
  stop_peers
  guarantees_at "${names##*$'\n'}" TestCluster 20000 cluster
  stop_peers
  say 'everything fails once, in a fixed order'
  WARREN_E2E_FAULTS=1s WARREN_E2E_SEED=1 CGO_ENABLED=0 go test -count=1 -v -run TestClusterFaults ./test/e2e >"$work/faults.log" 2>&1 ||
    { grep -v level= "$work/faults.log"; return 1; }
  grep -E '^ +[a-z]+_.*go:|^---' "$work/faults.log"
  grep -o '[A-Z ]*NOT TESTED.*' "$work/faults.log" >>"$shared/skipped" || true
}
