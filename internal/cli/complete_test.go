package cli

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
)

// answer is what the shell gets.
type answer struct {
	code           int
	stdout, stderr string
}

// asked carries out a command line, as the shell does when TAB is pressed.
func asked(t *testing.T, words ...string) answer {
	t.Helper()
	return askedWith(t.Context(), words...)
}

func askedWith(ctx context.Context, words ...string) answer {
	var stdout, stderr bytes.Buffer
	code := Run(ctx, words, strings.NewReader(""), &stdout, &stderr)
	return answer{code, stdout.String(), stderr.String()}
}

// completed is what the shell is told for a command line, the last word of which is
// being typed.
func completed(t *testing.T, words ...string) (lines []string, directive string) {
	t.Helper()
	got := askedWith(context.WithValue(t.Context(), completeTimeKey{}, 5*time.Minute), append([]string{"__complete"}, words...)...)
	all := strings.Split(strings.TrimSuffix(got.stdout, "\n"), "\n")
	if got.code != command.ExitOK || !strings.HasPrefix(all[len(all)-1], ":") {
		t.Fatalf("%q: %+v", words, got)
	}
	return all[:len(all)-1], all[len(all)-1]
}

func TestCompletionOfNames(t *testing.T) {
	b := brokertest.New(t)
	api := httptest.NewServer(b.ManagementHandler())
	defer api.Close()
	t.Setenv(connect.URLEnv, b.URL())
	t.Setenv(connect.APIEnv, api.URL)
	for _, args := range [][]string{{"queue", "orders"}, {"queue", "orders.dlq"}, {"queue", "in.voices"}, {"exchange", "events"}} {
		if got := asked(t, append([]string{"declare"}, args...)...); got.code != command.ExitOK {
			t.Fatalf("%+v", got)
		}
	}
	const noFiles = ":4"
	for _, c := range []struct{ words, want string }{
		{"consume |or", "orders orders.dlq"}, {"consume |in.", "in.voices"}, {"consume |i", "in.voices"}, {"consume orders |", ""}, {"consume |x", ""},
		{"get |orders.", "orders.dlq"}, {"purge |o", "orders orders.dlq"}, {"dlq redrive |orders.d", "orders.dlq"}, {"dlq ls |o", "orders orders.dlq"},
		{"delete exchange |ev", "events"}, {"bind |ev", "events"}, {"bind events |in", "in.voices"}, {"bind events orders |", ""},
		{"topology verify orders |o", "orders.dlq"}, {"doctor |in", "in.voices"},
		{"publish -q |or", "orders orders.dlq"}, {"publish --exchange |ev", "events"}, {"consume -e |ev", "events"},
		{"dlq redrive orders.dlq --to-queue |in", "in.voices"}, {"declare queue x --dead-letter-exchange |ev", "events"},
		{"bench --url " + b.URL() + " -u |in", "in.voices"}, {"doctor --vhost |", "/"}, {"dlq ls --vhost |", "/"},
	} {
		line, begun, _ := strings.Cut(c.words, "|")
		got, directive := completed(t, append(strings.Fields(line), begun)...)
		if strings.Join(got, " ") != c.want || directive != noFiles {
			t.Errorf("%s: %q %s, want %q %s", c.words, got, directive, c.want, noFiles)
		}
	}
}

func TestCompletionOfValues(t *testing.T) {
	for _, c := range []struct{ words, want, directive string }{
		{"declare queue x --type |", "classic quorum", ":4"}, {"declare queue x --type |q", "quorum", ":4"}, {"declare exchange x --type |f", "fanout", ":4"},
		{"declare queue x --overflow |reject", "reject-publish reject-publish-dlx", ":4"}, {"serve --log-level |", "debug info warn error", ":4"},
		{"serve --log-format |", "text json", ":4"}, {"dump --type |pub", "publish publish-large", ":4"}, {"topology plan x --type |", "auto quorum classic", ":4"},
		{"bench -t |t", "topic", ":4"}, {"check |", "", ":16"}, {"dump |", "", ":16"}, {"salvage a |", "", ":16"}, {"salvage a b |", "", ":4"},
		{"serve --data |", "", ":16"}, {"serve --config |", "toml", ":8"}, {"dlq import q --file |", "", ":0"}, {"publish --body |", "", ":4"},
		{"version |", "", ":4"}, {"get q --tls-ca |", "pem crt cer key", ":8"},
	} {
		line, begun, _ := strings.Cut(c.words, "|")
		got, directive := completed(t, append(strings.Fields(line), begun)...)
		if strings.Join(got, " ") != c.want || directive != c.directive {
			t.Errorf("%s: %q %s, want %q %s", c.words, got, directive, c.want, c.directive)
		}
	}
}

// A broker that is not there, is something else, or does not answer completes nothing,
// and nothing is said.
func TestCompletionIsSilent(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts, in the system, and answers nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	garbage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("[1]")) }))
	defer garbage.Close()
	t.Setenv(connect.URLEnv, "amqp://guest:s3cret@127.0.0.1:1/")
	apis := []string{"http://127.0.0.1:1", other.URL, garbage.URL, "nonsense", "amqp://x"}
	if !testing.Short() {
		apis = append(apis, "http://"+silent.Addr().String()) // takes a second
	}
	for _, api := range apis {
		t.Setenv(connect.APIEnv, api)
		if got := asked(t, "__complete", "consume", "o"); got.code != command.ExitOK || got.stdout != ":4\n" || strings.Contains(got.stderr, "warren:") || strings.Contains(got.stderr, "cret") {
			t.Errorf("%s: %+v", api, got)
		}
	}
	t.Setenv(connect.URLEnv, "nonsense:s3cret")
	if got := asked(t, "__complete", "consume", "o"); got.code != command.ExitOK || got.stdout != ":4\n" || strings.Contains(got.stderr, "cret") {
		t.Errorf("a URL that is none: %+v", got)
	}
}

// What the tables name is there, so that no flag or command is renamed without them.
func TestCompletionTables(t *testing.T) {
	root := Root()
	commands, flags := map[string]bool{}, map[string]bool{}
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "warren ")
		commands[path] = true
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { flags[f.Name], flags[path+" "+f.Name] = true, true })
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(root)
	for path := range argumentCompletions() {
		if !commands[path] {
			t.Errorf("there is no command %s", path)
		}
	}
	for name := range flagCompletions() {
		if !flags[name] {
			t.Errorf("there is no flag %s", name)
		}
	}
}
