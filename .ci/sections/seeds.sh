# The tests that could go on for ever, with more seeds, sizes and kills than go test ./... gives them.
section_seeds() { long_tests 5 2 500; }

# long_tests EFFORT CLUSTER_EFFORT RECONNECTS
long_tests() {
  binary
  local -x CGO_ENABLED=0 WARREN_TEST_EFFORT=$1 WARREN_E2E_BINARY=$warren WARREN_MOVES_BINARY=$warren
  go test -count=1 -timeout 6h -run 'Crash|RandomClients|Fail|Fault|Inspect|Cold|Damage|Flipped|Layout|Descriptor|FullDisk|WithoutDisk|Atomic|TestLedger|TestMoves' \
    ./internal/protocol/amqp091/channel ./internal/storage/seglog ./internal/storage/store ./internal/core/queue ./test/ledger ./test/moves
  go test -count=1 -timeout 2h -run 'TestKill|Disk(Fills|Starts)|TestSmallDisk|Descriptors|ResidentMemory|MemoryAttacks|TestMigrateKilled' ./test/e2e ./internal/cli
  WARREN_TEST_EFFORT=$2 go test -count=1 -timeout 2h -run 'TestCluster$' ./test/e2e
  WARREN_TEST_RECONNECTS=$3 go test -count=1 -timeout 2h -run TestEndurance ./reliable
}
