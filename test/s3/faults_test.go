package s3

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/storage/backup"
	"github.com/warrenmq/warren/internal/storage/backup/s3"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// filled returns the directory of a stopped broker with one large message.
func filled(t *testing.T) string {
	dir := t.TempDir()
	b, ch := open(t, dir)
	_, err := ch.QueueDeclare("orders", true, false, false, false, nil)
	must(t, err)
	c, err := ch.PublishWithDeferredConfirm("", "orders", false, false, amqp.Publishing{DeliveryMode: 2, Body: bytes.Repeat([]byte("0123456"), 50_000)})
	must(t, err)
	c.Wait()
	must(t, b.Shutdown(t.Context()))
	return dir
}

// backUp is what 'warren backup --keep 1' does.
func backUp(t *testing.T, r *backup.Repository, dir string) error {
	_, err := r.Create(t.Context(), vfs.OS{}, dir)
	if err == nil {
		_, err = r.Prune(t.Context(), 1)
	}
	return errors.Join(err, r.Close())
}

func restores(t *testing.T, r *backup.Repository, to string) {
	t.Helper()
	in, err := r.Restore(t.Context(), vfs.OS{}, to, time.Time{})
	must(t, err)
	defer in.Close()
	if in.Damaged() || len(in.Queues) != 1 || in.Queues[0].Messages != 1 {
		t.Errorf("damaged: %t, %d queues; want one with its message", in.Damaged(), len(in.Queues))
	}
}

func is(r *http.Request, method, part string) bool {
	return r.Method == method && strings.Contains(r.URL.Path, part)
}

// While a backup has stored pieces and not yet its description, no other run may write or prune.
func TestOverlappingRunIsRefused(t *testing.T) {
	s, dir, other := newStore(t), filled(t), filled(t)
	second := s.repository()
	var create, prune error
	s.setFault(func(_ http.ResponseWriter, r *http.Request) bool {
		if is(r, http.MethodPut, "/warren/backups/") {
			s.setFault(nil)
			s.clock.pass(time.Hour) // a long backup keeps its lock
			_, create = second.Create(t.Context(), vfs.OS{}, other)
			_, prune = second.Prune(t.Context(), 1)
			s.setFault(nil) // orders the two errors before the test reads them
		}
		return false
	})
	must(t, backUp(t, s.repository(), dir))
	if !errors.Is(create, vfs.ErrLocked) || !errors.Is(prune, vfs.ErrLocked) {
		t.Errorf("a second backup: %v; a prune: %v", create, prune)
	}
	restores(t, second, t.TempDir())
	must(t, backUp(t, second, other))
	restores(t, second, t.TempDir())
}

func TestRunsThatBeginTogether(t *testing.T) {
	s := newStore(t)
	var begin, runs sync.WaitGroup
	var done atomic.Int32
	begin.Add(1)
	for range 4 {
		r, dir := s.repository(), filled(t)
		runs.Go(func() {
			begin.Wait()
			if err := backUp(t, r, dir); err == nil {
				done.Add(1)
			} else if !errors.Is(err, vfs.ErrLocked) {
				t.Error(err)
			}
		})
	}
	begin.Done()
	runs.Wait()
	if done.Load() > 0 { // all may have stepped back each time
		restores(t, s.repository(), t.TempDir())
	}
	must(t, backUp(t, s.repository(), filled(t))) // no lock is left
}

// A writer that cannot renew its lock stops writing before another one begins.
func TestAbandonedLock(t *testing.T) {
	s, dir := newStore(t), filled(t)
	first := s.vault(s3.Config{})
	must(t, first.Lock(t.Context()))
	s.setFault(func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	s.clock.pass(4 * time.Minute)
	s.setFault(nil)
	if err := first.Remove(t.Context(), "files/any"); !errors.Is(err, s3.ErrLockLost) {
		t.Errorf("the first writer removes: %v", err)
	}
	if err := first.Put(t.Context(), "backups/any", strings.NewReader("x"), 1); !errors.Is(err, s3.ErrLockLost) {
		t.Errorf("the first writer writes: %v", err)
	}
	if err := backUp(t, s.repository(), dir); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("after four minutes: %v", err)
	}
	s.clock.pass(time.Minute + 10*time.Second)
	must(t, backUp(t, s.repository(), dir))
	if locks, err := first.List(t.Context(), "locks"); len(locks) > 0 || err != nil {
		t.Errorf("locks are left: %v, %v", locks, err)
	}
}

// Credentials that may not delete, as for a bucket with Object Lock, can make one backup after the other.
func TestWithoutTheRightToDelete(t *testing.T) {
	s, dir := newStore(t), filled(t)
	s.setFault(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodDelete {
			w.WriteHeader(http.StatusForbidden)
		}
		return r.Method == http.MethodDelete
	})
	for range 2 {
		r := s.repository()
		_, err := r.Create(t.Context(), vfs.OS{}, dir)
		must(t, errors.Join(err, r.Close()))
	}
	restores(t, s.repository(), t.TempDir())
}

func TestLostObjectIsStoredAgain(t *testing.T) {
	s, dir := newStore(t), filled(t)
	must(t, backUp(t, s.repository(), dir))
	v := s.vault(s3.Config{})
	must(t, v.Lock(t.Context()))
	pieces, err := v.List(t.Context(), "files")
	must(t, err)
	for name := range pieces {
		must(t, v.Remove(t.Context(), "files/"+name))
	}
	must(t, backUp(t, backup.New(v), dir))
	restores(t, s.repository(), t.TempDir())
}

// answerPart answers a request with at most so many bytes of the body. whole says that these were all.
func (s *objectStore) answerPart(w http.ResponseWriter, r *http.Request, most int) (whole bool) {
	answer := httptest.NewRecorder()
	s.plain.ServeHTTP(answer, r)
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Next(most))
	w.(http.Flusher).Flush()
	return answer.Body.Len() == 0
}

// cutDownloads closes the connection after so many bytes of each piece.
func (s *objectStore) cutDownloads(most int) (cuts *atomic.Int32) {
	cuts = new(atomic.Int32)
	s.setFault(func(w http.ResponseWriter, r *http.Request) bool {
		if !is(r, http.MethodGet, "/files/") {
			return false
		}
		if !s.answerPart(w, r, most) {
			cuts.Add(1)
			panic(http.ErrAbortHandler)
		}
		return true
	})
	return cuts
}

func TestRestoreSurvivesCutDownloads(t *testing.T) {
	s := newStore(t)
	must(t, backUp(t, s.repository(), filled(t)))
	cuts := s.cutDownloads(40_001)
	restores(t, s.repository(), t.TempDir())
	if cuts.Load() < 8 {
		t.Errorf("only %d downloads were cut", cuts.Load())
	}
}

func TestRestoreIsRepeated(t *testing.T) {
	s, to := newStore(t), t.TempDir()
	must(t, backUp(t, s.repository(), filled(t)))
	s.cutDownloads(0)
	if _, err := s.repository().Restore(t.Context(), vfs.OS{}, to, time.Time{}); err == nil || !strings.Contains(err.Error(), "the download stops") {
		t.Fatalf("a restore that gets no bytes: %v", err)
	}
	s.setFault(nil)
	restores(t, s.repository(), to)
}

// A store that stops answering ends the request, wherever it stops.
func TestTimeouts(t *testing.T) {
	s := newStore(t)
	must(t, backUp(t, s.repository(), filled(t)))
	all, err := s.vault(s3.Config{}).List(t.Context(), "backups")
	must(t, err)
	name := slices.Collect(maps.Keys(all))[0]
	get := func(v backup.Vault) error {
		from, err := v.Get(t.Context(), "backups/"+name)
		if err != nil {
			return err
		}
		defer from.Close()
		_, err = io.ReadAll(from)
		return err
	}
	for _, c := range []struct {
		name    string
		headers bool // the store sends these, and stops then
		do      func(backup.Vault) error
	}{
		{"list", false, func(v backup.Vault) error { _, err := v.List(t.Context(), "files"); return err }},
		{"within a list", true, func(v backup.Vault) error { _, err := v.List(t.Context(), "files"); return err }},
		{"write", false, func(v backup.Vault) error { return v.Lock(t.Context()) }},
		{"read", false, get},
		{"within a read", true, get},
	} {
		over := make(chan struct{})
		s.setFault(func(w http.ResponseWriter, r *http.Request) bool {
			if c.headers {
				s.answerPart(w, r, 0)
			}
			<-over
			return true
		})
		err := c.do(s.vault(s3.Config{Timeout: 50 * time.Millisecond}))
		close(over)
		if err == nil || !strings.Contains(err.Error(), "timeout") {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// Credentials, region and endpoint come from the places that Amazon's tools use.
func TestUsualSettings(t *testing.T) {
	s := newStore(t)
	const role = `{"Code":"Success","AccessKeyId":"from-role","SecretAccessKey":"secret","Token":"token","Expiration":"2999-01-01T00:00:00Z"}`
	roles := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
		if strings.HasSuffix(r.URL.Path, "/role") {
			fmt.Fprint(w, role)
		} else {
			fmt.Fprint(w, "role") // its name, and the token of the metadata service
		}
	}))
	defer roles.Close()
	profiles := filepath.Join(t.TempDir(), "config")
	must(t, os.WriteFile(profiles, []byte("[profile backups]\naws_access_key_id = from-profile\naws_secret_access_key = secret\nregion = eu-west-3\n"), 0o600))
	keys := []string{"AWS_ACCESS_KEY_ID", "from-variables", "AWS_SECRET_ACCESS_KEY", "secret"}
	for _, c := range []struct {
		name, key, region string
		variables         []string
	}{
		{"variables", "from-variables", "us-east-1", keys},
		{"default region", "from-variables", "eu-north-1", append([]string{"AWS_DEFAULT_REGION", "eu-north-1"}, keys...)},
		{"endpoint for S3 alone", "from-variables", "us-east-1", append([]string{"AWS_ENDPOINT_URL", roles.URL, "AWS_ENDPOINT_URL_S3", s.url}, keys...)},
		{"profile", "from-profile", "eu-west-3", []string{"AWS_CONFIG_FILE", profiles, "AWS_PROFILE", "backups"}},
		{"container", "from-role", "us-east-1", []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI", roles.URL + "/role"}},
		{"machine", "from-role", "us-east-1", []string{"AWS_EC2_METADATA_SERVICE_ENDPOINT", roles.URL, "AWS_EC2_METADATA_DISABLED", "false"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			isolate(t, s.url)
			for i := 0; i < len(c.variables); i += 2 {
				t.Setenv(c.variables[i], c.variables[i+1])
			}
			signed := make(chan string, 1)
			s.setFault(func(_ http.ResponseWriter, r *http.Request) bool {
				signed <- r.Header.Get("Authorization")
				return false
			})
			v, err := s3.Open(t.Context(), s3.Config{URL: address})
			must(t, err)
			_, err = v.List(t.Context(), "backups")
			must(t, err)
			if got := <-signed; !strings.Contains(got, "Credential="+c.key+"/") || !strings.Contains(got, "/"+c.region+"/s3/") {
				t.Errorf("signed with %s", got)
			}
		})
	}
	isolate(t, s.url)
	if _, err := s3.Open(t.Context(), s3.Config{URL: address}); err == nil || !strings.Contains(err.Error(), "AWS_ACCESS_KEY_ID") {
		t.Errorf("without credentials: %v", err)
	}
}

// A store with TLS and a certificate of its own takes pieces, too.
func TestOwnCertificate(t *testing.T) {
	s := newStore(t)
	server := httptest.NewUnstartedServer(s)
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	bundle := filepath.Join(t.TempDir(), "bundle.pem")
	must(t, os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	t.Setenv("AWS_ENDPOINT_URL", server.URL)
	t.Setenv("AWS_CA_BUNDLE", bundle)
	must(t, backUp(t, s.repository(), filled(t)))
	restores(t, s.repository(), t.TempDir())
}
