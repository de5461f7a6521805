package loglimit

import (
	"strconv"
	"testing"
	"time"
)

func TestAllow(t *testing.T) {
	var l Limiter
	for i, c := range []struct {
		key   string
		every time.Duration
		times int
	}{{"a", time.Hour, 1}, {"a", time.Hour, 0}, {"b", time.Hour, 1}, {"a", time.Hour, 0}, {"a", 0, 3}, {"a", 0, 1}} {
		if times, ok := l.Allow(c.key, c.every); times != c.times || ok != (c.times > 0) {
			t.Errorf("event %d: %d times, %v; want %d", i, times, ok, c.times)
		}
	}
}

func TestMemoryIsBounded(t *testing.T) {
	var l Limiter
	for i := range 3 * maxKeys {
		if _, ok := l.Allow(strconv.Itoa(i), time.Hour); !ok || len(l.events) > maxKeys {
			t.Fatalf("key %d: allowed %v, %d are remembered", i, ok, len(l.events))
		}
	}
}
