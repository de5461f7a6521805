package s3

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/warrenmq/warren/internal/storage/backup"
	"github.com/warrenmq/warren/internal/storage/backup/s3"
)

const address = "s3://backups/site/warren"

// objectStore runs on the loopback interface. Like a bucket with Object Lock, it takes no object without a checksum.
type objectStore struct {
	t     *testing.T
	url   string
	clock *handClock
	plain http.Handler

	mu    sync.Mutex
	fault func(w http.ResponseWriter, r *http.Request) (answered bool)
}

// isolate hides the machine's settings for AWS, so that no request goes to a host of Amazon or to a metadata service.
func isolate(t *testing.T, endpoint string) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // which brings the value back after the test
			must(t, os.Unsetenv(name))
		}
	}
	none := filepath.Join(t.TempDir(), "none")
	t.Setenv("AWS_CONFIG_FILE", none)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", none)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ENDPOINT_URL", endpoint)
	t.Setenv("AWS_MAX_ATTEMPTS", "1") // the SDK pauses for seconds between attempts
}

func newStore(t *testing.T) *objectStore {
	s := &objectStore{t: t, clock: &handClock{now: time.Now()}}
	backend := s3mem.New(s3mem.WithTimeSource(s.clock))
	must(t, backend.CreateBucket("backups"))
	s.plain = gofakes3.New(backend).Server()
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.url = server.URL
	isolate(t, s.url)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	return s
}

// setFault makes f see each request first. nil ends that.
func (s *objectStore) setFault(f func(http.ResponseWriter, *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

func (s *objectStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	fault := s.fault
	s.mu.Unlock()
	if fault != nil && fault(w, r) {
		return
	}
	if r.Method == http.MethodPut {
		body, err := io.ReadAll(r.Body)
		if sum := md5.Sum(body); err != nil || r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) {
			http.Error(w, "<Error><Code>InvalidRequest</Code><Message>no valid checksum</Message></Error>", http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	s.plain.ServeHTTP(w, r)
}

// vault returns a client whose time is the store's.
func (s *objectStore) vault(c s3.Config) backup.Vault {
	s.t.Helper()
	c.URL, c.Clock = address, s.clock
	v, err := s3.Open(s.t.Context(), c)
	must(s.t, err)
	s.t.Cleanup(func() { v.Close() })
	return v
}

func (s *objectStore) repository() *backup.Repository { return backup.New(s.vault(s3.Config{})) }

// handClock is a clock that the test moves.
type handClock struct {
	mu     sync.Mutex
	now    time.Time
	timers map[*func()]time.Time
}

func (c *handClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *handClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

func (c *handClock) AfterFunc(d time.Duration, f func()) func() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timers == nil {
		c.timers = map[*func()]time.Time{}
	}
	c.timers[&f] = c.now.Add(d)
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		_, waits := c.timers[&f]
		delete(c.timers, &f)
		return waits
	}
}

// pass moves the clock in steps of ten seconds, and calls the timers that are due.
func (c *handClock) pass(d time.Duration) {
	const step = 10 * time.Second
	for range d / step {
		var due []func()
		c.mu.Lock()
		c.now = c.now.Add(step)
		for f, at := range c.timers {
			if !at.After(c.now) {
				due = append(due, *f)
				delete(c.timers, f)
			}
		}
		c.mu.Unlock()
		for _, f := range due {
			f()
		}
	}
}
