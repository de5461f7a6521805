# For a night or before a release: the largest sizes, and every test that a variable has to switch on.
section_long() {
  export CGO_ENABLED=0
  ENGINE_SEEDS=10000 ENGINE_FAULTS=all WARREN_E2E_KILLS=50 long_tests 100 20 10000
  SEGLOG_SEEDS=100000 go test -count=1 -timeout 6h -run 'TestCrash$' ./internal/storage/seglog
  WARREN_E2E_DEAD_LETTERS=10000 go test -count=1 -run TestDeadLetterDesk ./test/e2e
  WARREN_E2E_MEMORY_REPEATS=3 go test -count=1 -timeout 3h -run TestMemoryAttacks ./test/e2e
  WARREN_E2E_STORM=10000 WARREN_E2E_STORM_FLAGS='--connection-rate 500' go test -count=1 -run 'TestStorm$' ./test/e2e
  WARREN_CLUSTER_SEEDS=10000 go test -count=1 -timeout 6h -run TestSimulation ./internal/cluster/replica
  WARREN_TEST_EFFORT=20 go test -count=1 -timeout 2h -run TestClusterPartitions ./test/e2e
  WARREN_E2E_KILLS=50 go test -count=1 -timeout 2h -run TestClusterLoad ./test/e2e
  WARREN_E2E_FAULTS=1h go test -count=1 -timeout 3h -run TestClusterFaults ./test/e2e
  WARREN_LEDGER_FIRST=1 WARREN_LEDGER_SEEDS=5000 go test -count=1 ./test/ledger
  WARREN_MOVES=all go test -count=1 ./test/moves
  install 'command -v chromium' chromium
  WARREN_TEST_LARGE=2m WARREN_TEST_CHROMIUM=$(command -v chromium) go -C test/web test -count=1 -run TestLarge .
  WARREN_TEST_LDAP=$(peer slapd-debian) WARREN_RABBITMQ_PORT=$(free_port) go test -count=1 ./test/restrictions
  test/interop/javasuite/run.sh "$warren"
  stop_peers # the next test needs a fresh node
  peer rabbitmq-forky
  WARREN_TEST_RABBITMQCTL="$PWD/test/peers/rabbitmq-forky.sh ctl $(peer_port rabbitmq-forky)" go test -count=1 -run TestSessionOfRabbitmqctl ./internal/cli
  guarantees_everywhere 100000 100000
  race_packages | CGO_ENABLED=1 xargs go test -race -count=1 -timeout 2h
  FUZZTIME=60s section_fuzz
}
