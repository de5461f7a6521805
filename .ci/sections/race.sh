# Larger sizes show the race detector nothing new. So only the packages in which much happens at once run in full.
section_race() {
  local whole='/(broker|reliable|internal/(server.*|protocol/amqp091|protocol/stomp.*|cluster))$'
  install 'command -v gcc && echo "#include <stdlib.h>" | gcc -E -' gcc libc6-dev
  export CGO_ENABLED=1
  race_packages | grep -vE "$whole" | xargs go test -race -count=1 -short
  race_packages | grep -E "$whole" | xargs go test -race -count=1
  go test -race -count=1 -run 'AtOnce|Together|While' ./internal/protocol/amqp091/channel ./internal/storage/seglog
}

# The detector sees what runs at the same time in one process. The core has no goroutines, tidy only reads, and the
# other tests that are left out run programs that are built without it.
race_packages() { go list ./... | grep -vE '/internal/(core/|testkit/tidy$)|/test/(docs|e2e|moves|promises)$'; }
