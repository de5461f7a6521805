# The tests that could go on for ever, with more seeds, kills and rounds than go test ./... gives them.
section_seeds() { long_tests 5 10 500; }

# long_tests EFFORT KILLS RECONNECTS [CRASHES]: the last one is how many seeds of the crash test with queues of all kinds
long_tests() {
  WARREN_TEST_EFFORT=$1 ENGINE_SEEDS=${4:-} ENGINE_FAULTS=all CGO_ENABLED=0 go test -count=1 -timeout 6h \
    -run 'Crash|RandomClients|Fail|Fault|Inspect|Cold' ./internal/protocol/amqp091/channel ./internal/storage/seglog ./internal/storage/store ./internal/core/queue
  WARREN_TEST_EFFORT=$1 WARREN_E2E_KILLS=$2 CGO_ENABLED=0 go test -count=1 -timeout 2h -run 'TestKill|TestSmallDisk|TestFullDiskStarts' ./test/e2e
  WARREN_TEST_RECONNECTS=$3 CGO_ENABLED=0 go test -count=1 -timeout 2h -run 'TestEndurance' ./reliable
}
