section_parity() {
  local name names version
  names=$(rabbitmqs)
  for name in $names; do
    version=4.3
    [ "$name" != rabbitmq-debian ] || version=3.10
    say "RabbitMQ $version"
    WARREN_PARITY_URL=$(peer "$name") WARREN_PARITY_VERSION=$version CGO_ENABLED=0 go test ./test/parity -count=1
    [ "$version" = 4.3 ] || continue
    say "the keys of its schema files"
    WARREN_RABBITMQ_SCHEMAS=$(echo "${WARREN_RABBITMQ_CACHE:-$HOME/.cache/warren-rabbitmq}"/forky/usr/lib/rabbitmq/lib/*/plugins) \
      CGO_ENABLED=0 go test -count=1 ./internal/cli/config -run SchemaIs
  done
}
