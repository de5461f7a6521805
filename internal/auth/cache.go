package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"sync"
	"time"
)

// MaxAnswers limits a Cache to some 10 MB, if all names have the maximum length.
const MaxAnswers = 10_000

// Sealed stands for a password, so that a Cache stores no passwords.
type Sealed [sha256.Size]byte

// Cache keeps the answers of a Source's server. It is safe for concurrent use.
type Cache[Question comparable, Answer any] struct {
	key [sha256.Size]byte // random key for hashing passwords

	mu   sync.Mutex
	said map[Question]cached[Answer]
}

type cached[Answer any] struct {
	answer Answer
	until  time.Time
}

// NewCache returns an empty cache.
func NewCache[Question comparable, Answer any]() *Cache[Question, Answer] {
	c := &Cache[Question, Answer]{said: make(map[Question]cached[Answer])}
	rand.Read(c.key[:]) // never fails
	return c
}

// Seal returns what stands for a password in a question.
func (c *Cache[Question, Answer]) Seal(password string) (s Sealed) {
	h := hmac.New(sha256.New, c.key[:])
	h.Write([]byte(password))
	h.Sum(s[:0])
	return s
}

// Get returns the answer to a question, and whether it still counts.
func (c *Cache[Question, Answer]) Get(q Question, now time.Time) (Answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, ok := c.said[q]
	return a.answer, ok && now.Before(a.until)
}

// Put stores an answer. If the cache is full, it first deletes expired answers, and then
// everything if that is not enough.
func (c *Cache[Question, Answer]) Put(q Question, a Answer, now time.Time, ttl time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.said) >= MaxAnswers {
		maps.DeleteFunc(c.said, func(_ Question, old cached[Answer]) bool { return !now.Before(old.until) })
	}
	if len(c.said) >= MaxAnswers {
		clear(c.said)
	}
	c.said[q] = cached[Answer]{a, now.Add(ttl)}
}

// Len returns the number of stored answers.
func (c *Cache[Question, Answer]) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.said)
}
