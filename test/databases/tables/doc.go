// Package tables tests what holds for all SQL tables of the toolkit: how they are created, and that
// work on them costs the same when they grow. It contains only tests, so no goroutine calls it.
// Those on PostgreSQL need WARREN_TEST_POSTGRES_URL.
package tables
