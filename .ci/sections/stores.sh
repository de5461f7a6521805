# The stores of processed messages and the outbox, with the databases that go test ./... does without. They are modules
# of their own, so that the main one needs no driver.
section_stores() {
  local log=$work/stores.log module
  WARREN_TEST_POSTGRES_URL=$(peer postgres-debian)
  WARREN_TEST_REDIS_URL=$(peer redis-debian)
  export WARREN_TEST_POSTGRES_URL WARREN_TEST_REDIS_URL
  say "PostgreSQL at $WARREN_TEST_POSTGRES_URL, Redis at $WARREN_TEST_REDIS_URL"
  for module in test/databases reliable/outbox/pgnotify reliable/dedup/redisstore; do
    (cd "$module" && WARREN_TEST_MESSAGES=20000 CGO_ENABLED=0 go test -count=1 -v ./...) >>"$log" 2>&1 || { cat "$log"; return 1; }
  done
  if grep -A1 '^ *--- SKIP' "$log" | grep 'is not set'; then fail 'tests were skipped although there are databases'; fi
  grep '^ok' "$log"
  say "$(grep -cE '^--- PASS' "$log") tests"
  say 'logins at an LDAP server'
  WARREN_TEST_LDAP=$(peer slapd-debian) CGO_ENABLED=0 go test -count=1 ./internal/auth/ldap ./test/restrictions
}
