section_long() {
  long_tests 100 50 10000 10000
  WARREN_E2E_DEAD_LETTERS=10000 CGO_ENABLED=0 go test -count=1 -run TestDeadLetterDesk ./test/e2e
  WARREN_CLUSTER_SEEDS=10000 CGO_ENABLED=0 go test -count=1 -timeout 6h -run TestSimulation ./internal/cluster/replica
  WARREN_TEST_EFFORT=20 CGO_ENABLED=0 go test -count=1 -timeout 2h -run 'TestCluster$|TestClusterPartitions' ./test/e2e
  WARREN_E2E_KILLS=50 CGO_ENABLED=0 go test -count=1 -timeout 2h -run TestClusterLoad ./test/e2e
  WARREN_E2E_FAULTS=1h CGO_ENABLED=0 go test -count=1 -timeout 3h -run TestClusterFaults ./test/e2e
  WARREN_LEDGER_FIRST=1 WARREN_LEDGER_SEEDS=5000 CGO_ENABLED=0 go test -count=1 ./test/ledger
  WARREN_MOVES=all CGO_ENABLED=0 go test -count=1 ./test/moves
  WARREN_RABBITMQ_PORT=$(free_port) CGO_ENABLED=0 go test -count=1 ./test/restrictions
  FUZZTIME=60s section_fuzz
}
