# The race detector sees what runs at the same time in one process. So it does without internal/testkit/tidy, which only reads, and
# without test/docs, test/e2e and test/moves, whose programs are built without it. The tests of the core and of failing disks repeat the
# same steps with other seeds: here they are short, and only those in which much happens at once run in full.
section_race() {
  local packages repeat='/internal/(core/.*|protocol/amqp091/channel|storage/(seglog|store|vfs))$'
  install 'command -v gcc && echo "#include <stdlib.h>" | gcc -E -' gcc libc6-dev
  packages=$(go list ./... | grep -vE '/internal/testkit/tidy$|/test/(docs|e2e|moves)$')
  export CGO_ENABLED=1
  grep -vE "$repeat" <<<"$packages" | xargs go test -race -count=1 -timeout 40m
  grep -E "$repeat" <<<"$packages" | xargs go test -race -count=1 -timeout 40m -short
  go test -race -count=1 -timeout 40m -run 'AtOnce|Together|While' ./internal/protocol/amqp091/channel ./internal/storage/seglog ./internal/storage/store
}
