package web

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/client/transfer"
)

// waitAtMost bounds what hangs, and nothing else.
const waitAtMost = 10 * time.Minute

// server is a broker with its page.
type server struct {
	t   *testing.T
	b   *broker.Broker
	url string
}

func newServer(t *testing.T) *server { return newServerWith(t, broker.Config{}) }

// newServerWith adds to a configuration what all tests need.
func newServerWith(t *testing.T, c broker.Config) *server {
	t.Helper()
	c.Logger, c.VHosts, c.EffectiveConfig = slog.New(slog.NewTextHandler(io.Discard, nil)), []string{"/", "shop"}, "vhosts:\n  - /\n"
	c.Users = []broker.User{{Name: "guest", Password: "guest"}, {Name: "viewer", Password: "viewer", Tags: []string{"monitoring"}}}
	b, err := broker.Open(broker.WithShovels(c, transfer.Start)) // as warren serve does
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go b.ServeManagement(l) // ends with Shutdown
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		b.Shutdown(ctx) // the error says that nobody has waited
	})
	return &server{t, b, "http://" + l.Addr().String()}
}

// ask sends a request as guest. An answer of 400 and above ends the test.
func (s *server) ask(method, path, body string) []byte {
	s.t.Helper()
	r, err := http.NewRequest(method, s.url+"/api/"+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	r.SetBasicAuth("guest", "guest")
	r.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode >= 400 {
		s.t.Fatalf("%s %s: %s %s %v", method, path, res.Status, text, err)
	}
	return text
}

func (s *server) publish(key, payload string) {
	s.t.Helper()
	body, err := json.Marshal(map[string]any{"routing_key": key, "payload": payload, "payload_encoding": "string",
		"properties": map[string]any{"message_id": "id-" + key, "headers": map[string]any{"tenant": "<b>acme</b>"}}})
	if err != nil {
		s.t.Fatal(err)
	}
	s.ask("POST", "exchanges/%2F/amq.default/publish", string(body))
}

// page is a tab of the browser.
type page struct {
	t   *testing.T
	ctx context.Context

	mu       sync.Mutex
	problems []string // errors that the browser has reported

	networkChanges atomic.Int64 // how many requests have failed because of one
}

// look is how a page is shown, and to whom.
type look struct {
	width                 int64
	theme, language, user string
}

func (l look) String() string {
	return fmt.Sprintf("%d-%s-%s-%s", l.width, l.theme, l.language, l.user)
}

// open starts a browser and logs in with the form.
func open(t *testing.T, s *server, l look) *page {
	t.Helper()
	p := openTab(t, s, l)
	for _, name := range []string{"username", "password"} {
		p.run(fmt.Sprintf(`document.querySelector('input[name=%s]').focus()`, name))
		p.do(chromedp.KeyEvent(l.user))
	}
	p.do(chromedp.KeyEvent("\r"))
	p.until(`document.querySelector('.side')`)
	return p
}

// openTab starts a browser that shows the login form.
func openTab(t *testing.T, s *server, l look) *page {
	t.Helper()
	chromium := os.Getenv("WARREN_TEST_CHROMIUM")
	if chromium == "" {
		t.Skip("WARREN_TEST_CHROMIUM is not set")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(chromium), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.WSURLReadTimeout(waitAtMost), chromedp.StartTimeout(waitAtMost)) // a slow machine takes more than the usual 20 s
	ctx, endBrowser := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(endBrowser)
	ctx, endTab := chromedp.NewContext(ctx)
	t.Cleanup(endTab)
	p := &page{t: t, ctx: ctx}
	p.do(chromedp.Func(p.listen), chromedp.EmulateViewport(l.width, 900), chromedp.Navigate(s.url+"/"))
	p.run(fmt.Sprintf(`localStorage.setItem("warren.theme", %q); localStorage.setItem("warren.language", %q)`, l.theme, l.language))
	p.load(s.url + "/")
	return p
}

// networkChanged is the error of all requests that are under way when a network interface comes or goes. Other tests on
// the same machine can do that.
const networkChanged = "ERR_NETWORK_CHANGED"

// load opens the login form, again if its files did not come because the network has changed.
func (p *page) load(url string) {
	p.t.Helper()
	before := int64(-1)
	for end := time.Now().Add(waitAtMost); ; <-time.After(20 * time.Millisecond) {
		if now := p.networkChanges.Load(); now != before {
			before = now
			p.do(chromedp.Navigate(url))
		}
		if ask[bool](p, `Boolean(document.querySelector('input[name=username]'))`) {
			return
		}
		if time.Now().After(end) {
			p.t.Fatal("the login form does not appear")
		}
	}
}

// listen notes what a browser's console would show in red, for as long as the tab is there.
func (p *page) listen(_ context.Context, t *chromedp.Target) error {
	exceptions, calls, entries := cdp.Events(p.ctx, t, runtime.ExceptionThrown), cdp.Events(p.ctx, t, runtime.ConsoleAPICalled), cdp.Events(p.ctx, t, log.EntryAdded)
	go func() {
		for e, err := range exceptions {
			if err == nil {
				p.problem(e.ExceptionDetails.Text, e.ExceptionDetails.Exception.Description)
			}
		}
	}()
	go func() {
		for e, err := range calls {
			if err == nil && (e.Type == "error" || e.Type == "warning") {
				p.problem(string(e.Type), fmt.Sprint(string(e.Args[0].Value), e.Args[0].Description))
			}
		}
	}()
	go func() {
		for e, err := range entries {
			if err == nil && e.Entry.Level == "error" {
				p.problem(e.Entry.Text, e.Entry.URL)
			}
		}
	}()
	return nil
}

func (p *page) problem(texts ...string) {
	if strings.Contains(texts[0], networkChanged) {
		p.networkChanges.Add(1)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.problems = append(p.problems, strings.Join(texts, " "))
}

// gone is what the browser reports if the page asks for something that it has just deleted, before it leaves it.
const gone = "404 (Not Found)"

// quiet fails the test if the browser has reported an error since the last call, except those with one of these texts.
func (p *page) quiet(where string, except ...string) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, text := range p.problems {
		if !slices.ContainsFunc(except, func(x string) bool { return strings.Contains(text, x) }) {
			p.t.Errorf("%s: the console says: %s", where, text)
		}
	}
	p.problems = nil
}

func (p *page) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	if err := chromedp.Do(p.ctx, actions...); err != nil {
		p.t.Fatal(err)
	}
}

// run runs a script without a result.
func (p *page) run(script string) {
	p.t.Helper()
	ask[bool](p, script+"; true")
}

// ask returns what a script results in, or what that promises.
func ask[T any](p *page, script string) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, waitAtMost)
	defer cancel()
	v, err := chromedp.Run(ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
	if err != nil {
		p.t.Fatalf("%v: %.200s", err, script)
	}
	return v
}

// visit opens an address of the page and waits until it shows what it has loaded.
func (p *page) visit(address string) {
	p.t.Helper()
	// The event comes later, and until then the page before is still there to be clicked on.
	ask[bool](p, fmt.Sprintf(`new Promise((done) => {
		const before = location.hash;
		addEventListener('hashchange', () => done(true), { once: true });
		location.hash = %q;
		if (location.hash === before) done(true);
	})`, address))
	p.until(`!document.querySelector('.loading') && document.querySelector('main h1')`)
}

// until waits for a condition.
func (p *page) until(condition string) {
	p.t.Helper()
	// The page is drawn in one go, so looking after each frame is enough.
	found := ask[string](p, fmt.Sprintf(`new Promise((done) => {
		const end = Date.now() + %d;
		const look = () => (%s) ? done('') : Date.now() > end ? done(document.body.innerText || 'nothing') : setTimeout(look, 20);
		look();
	})`, waitAtMost.Milliseconds()/2, condition))
	if found != "" {
		p.t.Fatalf("waited for %s in vain; the page shows:\n%s", condition, found)
	}
}

// click clicks on the button, link or summary with that text, or the first one that begins with it, in the
// dialog that is open, or in the page if there is none.
func (p *page) click(text string) {
	p.t.Helper()
	find := fmt.Sprintf(`[...(document.querySelector('dialog') ?? document).querySelectorAll('button, summary, a')]
		.filter((e) => e.textContent.trim().startsWith(%q) && e.checkVisibility() && !e.disabled)
		.sort((a, b) => a.textContent.length - b.textContent.length)[0]`, text)
	p.until(find)
	p.run(find + `.click()`)
}

// follow clicks on a link that leads to another document, and waits until a condition holds there.
func (p *page) follow(text, condition string) {
	p.t.Helper()
	p.click(text)
	for end := time.Now().Add(waitAtMost); ; <-time.After(20 * time.Millisecond) {
		// Until the other document is there, the browser answers with errors, or for the one before.
		if there, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](`Boolean(`+condition+`)`)); err == nil && there {
			return
		}
		if time.Now().After(end) {
			p.t.Fatalf("%q does not lead to where this holds: %s", text, condition)
		}
	}
}

// typeIn types into the field with that label.
func (p *page) typeIn(label, text string) {
	p.t.Helper()
	find := fmt.Sprintf(`[...(document.querySelector('dialog') ?? document).querySelectorAll('label')]
		.find((e) => e.textContent.trim().startsWith(%q) && e.checkVisibility())?.querySelector('input, textarea')`, label)
	p.until(find)
	p.run(find + `.select()`)
	p.do(chromedp.KeyEvent(text))
}

func (p *page) sees(text string) {
	p.t.Helper()
	p.until(fmt.Sprintf(`document.body.innerText.includes(%q)`, text))
}

// picture writes what is shown to the folder for pictures, if there is one.
func (p *page) picture(name string) {
	p.t.Helper()
	dir := os.Getenv("WARREN_TEST_PICTURES")
	if dir == "" {
		return
	}
	png, err := chromedp.Run(p.ctx, chromedp.FullScreenshot(100))
	if err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644); err != nil {
		p.t.Fatal(err)
	}
}
