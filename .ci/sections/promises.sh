# What was written against a released version still works, and what it has stored still opens.
section_promises() {
  WARREN_TEST_POSTGRES_URL=$(peer postgres-debian)
  WARREN_TEST_REDIS_URL=$(peer redis-debian)
  export WARREN_TEST_POSTGRES_URL WARREN_TEST_REDIS_URL
  test/promises/run.sh
}
