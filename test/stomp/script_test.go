package stomp

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// target has the addresses of a broker.
type target struct{ amqp, tcp, web, api string }

// step is a command of a script with the lines that belong to it.
type step struct {
	before         []string // comments and empty lines
	command        string
	recorded, ours []string
	why            []string // of a deviation
}

func readScript(t *testing.T, path string) (steps []*step) {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var before []string
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
		switch mark, rest, _ := strings.Cut(line, " "); mark {
		case "", "#":
			before = append(before, line)
		case "=":
			steps[len(steps)-1].recorded = append(steps[len(steps)-1].recorded, rest)
		case "!":
			steps[len(steps)-1].why = append(steps[len(steps)-1].why, rest)
		case "+":
			steps[len(steps)-1].ours = append(steps[len(steps)-1].ours, rest)
		default:
			steps, before = append(steps, &step{before: before, command: line}), nil
		}
	}
	return steps
}

// player plays one script.
type player struct {
	target
	t       *testing.T
	vhost   string
	clients map[string]*client
}

func eachScript(t *testing.T, to target, f func(p *player, path string)) {
	paths, _ := filepath.Glob("testdata/*.txt")
	if len(paths) == 0 {
		t.Fatal("there are no scripts")
	}
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".txt")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &player{to, t, "script-" + name, map[string]*client{}}
			p.request("DELETE vhosts/VHOST")
			p.request("PUT vhosts/VHOST")
			p.request(`PUT permissions/VHOST/guest {"configure":".*","write":".*","read":".*"}`)
			f(p, path)
		})
	}
}

// request asks the management API, and returns the status and the members that the line names.
func (p *player) request(line string) string {
	line, members, _ := strings.Cut(strings.ReplaceAll(line, "VHOST", p.vhost), " -> ")
	words := append(strings.SplitN(line, " ", 3), "")
	status, body := api(p.t, p.api, words[0], words[1], words[2])
	if members == "" || status != http.StatusOK {
		return "api " + strconv.Itoa(status)
	}
	var rows []map[string]any
	if !strings.HasPrefix(body, "[") {
		body = "[" + body + "]"
	}
	if err := json.Unmarshal([]byte(body), &rows); err != nil {
		p.t.Fatal(err)
	}
	texts := []string{}
	for _, row := range rows {
		maps.DeleteFunc(row, func(name string, _ any) bool { return !slices.Contains(strings.Fields(members), name) })
		text, _ := json.Marshal(row)
		texts = append(texts, p.mask(string(text)))
	}
	slices.Sort(texts)
	return "api [" + strings.Join(texts, " ") + "]"
}

func api(t *testing.T, address, method, path, body string) (status int, answer string) {
	t.Helper()
	r, err := http.NewRequest(method, "http://guest:guest@"+address+"/api/"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	w, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Body.Close()
	text, err := io.ReadAll(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	return w.StatusCode, string(text)
}

var (
	word      = regexp.MustCompile(`"(\\.|[^"\\])*"|\S+`)
	variable  = regexp.MustCompile(`\$([a-z-]+)\.(\d+)`)
	generated = regexp.MustCompile(`(session-|amq\.gen-|amq\.ctag-|stomp-subscription-)[\w-]{22}|(server:)\S+|("time":)\d+`)
)

// mask hides what differs from run to run. The length of an ERROR's text depends on such things.
func (p *player) mask(text string) string {
	if strings.Contains(text, " ERROR ") {
		text = regexp.MustCompile(` content-length:\d+`).ReplaceAllString(text, "")
	}
	return generated.ReplaceAllString(strings.ReplaceAll(text, p.vhost, "VHOST"), "$1$2$3*")
}

// do carries out a command, and returns the answers that need no waiting.
func (p *player) do(command string) []string {
	name, rest, _ := strings.Cut(command, " ")
	if name == "api" {
		return []string{p.request(rest)}
	}
	c := p.clients[name]
	rest = variable.ReplaceAllStringFunc(strings.ReplaceAll(rest, "VHOST", p.vhost), func(v string) string {
		m := variable.FindStringSubmatch(v)
		if n, _ := strconv.Atoi(m[2]); n <= len(c.messages) {
			return c.messages[n-1].get(m[1])
		}
		return "missing"
	})
	words, body := word.FindAllString(rest, -1), ""
	for i, w := range words {
		if text, err := strconv.Unquote(w); err == nil {
			words[i] = text
		}
	}
	if n := len(words); n > 2 && words[n-2] == "body" {
		words, body = words[:n-2], words[n-1]
	}
	switch words[0] {
	case "connect":
		p.clients[name] = dial(p.t, p.tcp).login(append(words[1:], "host:"+p.vhost)...)
		p.clients[name].expect("CONNECTED")
	case "open":
		if len(words) == 1 {
			p.clients[name] = dial(p.t, p.tcp)
			break
		}
		c, chosen, err := dialWeb(p.t, "ws://"+p.web+"/ws", &websocket.DialOptions{Subprotocols: words[2:]})
		if err != nil {
			return []string{"api no WebSocket"}
		}
		p.clients[name] = c
		return []string{fmt.Sprintf("api subprotocol %q", chosen)}
	case "raw":
		c.write(words[1])
	case "drop":
		c.conn.Close()
		delete(p.clients, name)
	default:
		c.write(strings.Join(words, "\n") + "\n\n" + body + "\x00")
	}
	return nil
}

// ordered sorts what has no fixed order: connections, a receipt among messages, and subscriptions.
func ordered(answers []string) []string {
	key := func(answer string) string {
		name, rest, _ := strings.Cut(answer, " ")
		switch {
		case strings.HasPrefix(rest, "MESSAGE"):
			return name + "2" + regexp.MustCompile(` subscription:\S+`).FindString(rest)
		case rest == "closed":
			return name + "3"
		}
		return name + "1"
	}
	slices.SortStableFunc(answers, func(a, b string) int { return cmp.Compare(key(a), key(b)) })
	return answers
}

func TestRecord(t *testing.T) {
	port, err := strconv.Atoi(os.Getenv("WARREN_STOMP_RECORD"))
	if err != nil {
		t.Skip("WARREN_STOMP_RECORD does not name the port of rabbitmq.sh")
	}
	at := func(n int) string { return "127.0.0.1:" + strconv.Itoa(port+n) }
	eachScript(t, target{at(0), at(1), at(2), at(15000)}, func(p *player, path string) {
		var lines []string
		for _, s := range readScript(p.t, path) {
			answers := p.do(s.command)
			for quiet := time.Now(); time.Since(quiet) < 700*time.Millisecond; <-time.After(20 * time.Millisecond) {
				for name, c := range p.clients {
					for f, ok := c.nextWithin(time.Millisecond); ok; f, ok = c.nextWithin(time.Millisecond) {
						answers, quiet = append(answers, p.mask(name+" "+f.String())), time.Now()
					}
				}
			}
			lines = append(append(lines, s.before...), s.command)
			for i, group := range [][]string{ordered(answers), s.why, s.ours} {
				for _, line := range group {
					lines = append(lines, "=!+"[i:i+1]+" "+line)
				}
			}
		}
		if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			p.t.Fatal(err)
		}
	})
}
