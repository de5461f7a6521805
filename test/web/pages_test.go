package web

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
)

// script is a name and a payload that would do harm as markup.
const script = `<img src=x onerror="hacked=1"><script>hacked=1</script>`

// furnish fills a broker so that every page has something to show.
func furnish(s *server) {
	s.ask("PUT", "exchanges/%2F/orders", `{"type":"topic","durable":true}`)
	s.ask("PUT", "queues/%2F/work", `{"durable":true,"arguments":{"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead","x-max-length":2}}`)
	s.ask("PUT", "queues/%2F/dead", `{"durable":true,"arguments":{"x-queue-type":"quorum"}}`)
	s.ask("PUT", "queues/%2F/"+strings.Repeat("a-long-name.", 20), `{"durable":true}`)
	s.ask("PUT", "queues/%2F/..;", `{"durable":true}`)
	s.ask("PUT", "queues/%2F/%3Cimg%20src%3Dx%20onerror%3D%22hacked%3D1%22%3E", `{"durable":false}`)
	s.ask("POST", "bindings/%2F/e/orders/q/work", `{"routing_key":"order.*"}`)
	s.ask("PUT", "policies/%2F/short", `{"pattern":"^work","definition":{"max-length":1000},"apply-to":"queues"}`)
	s.ask("PUT", "operator-policies/%2F/guard", `{"pattern":".*","definition":{"max-length":100000},"apply-to":"queues"}`)
	s.ask("PUT", "permissions/%2F/viewer", `{"configure":"","write":"","read":""}`)
	s.ask("PUT", "parameters/shovel/%2F/broken",
		`{"value":{"src-uri":"amqp://","src-queue":"..;","dest-uri":"amqp://anna:secret@127.0.0.1:1","dest-queue":"work","reconnect-delay":0}}`)
	for range 5 {
		s.publish("work", script)
	}
}

// visited are addresses that together show every page.
var visited = []string{
	"#/", "#/queues", "#/queues/%2F/work", "#/queues/%2F/..", "#/queues/%2F/dead/messages", "#/queues/%2F/dead/messages/0-0",
	"#/dead-letters", "#/dead-letters/%2F/dead", "#/jobs", "#/shovels", "#/shovels/%2F/broken", "#/topology", "#/tutorial", "#/exchanges", "#/exchanges/%2F/orders", "#/exchanges/%2F/amq.default", "#/bindings",
	"#/connections", "#/channels", "#/consumers", "#/vhosts", "#/vhosts/%2F", "#/policies", "#/policies/%2F/short",
	"#/operator-policies", "#/operator-policies/%2F/guard", "#/nodes",
}

// forAdministrators are addresses that others do not find.
var forAdministrators = []string{"#/users", "#/users/guest", "#/definitions", "#/log"}

// notVisited are patterns of pages that need what this test does not make, and why.
var notVisited = map[string]string{
	"connections/:name": "there is no connection", "channels/:name": "nor a channel", "nodes/:name": "it is the page of #/nodes",
	"dynamic-shovels": "an address of RabbitMQ's page, for #/shovels", "dynamic-shovels/:vhost/:name": "the same",
}

// TestEveryPageIsVisited: a new page has to be added to the lists above.
func TestEveryPageIsVisited(t *testing.T) {
	source, err := os.ReadFile("../../internal/mgmt/ui/static/routes.js")
	if err != nil {
		t.Fatal(err)
	}
	patterns := regexp.MustCompile(`(?m)^  \['([^']*)', \w+\],$`).FindAllStringSubmatch(string(source), -1)
	if len(patterns) < 20 {
		t.Fatalf("only %d pages found in routes.js", len(patterns))
	}
	for _, m := range patterns {
		like := regexp.MustCompile("^#/" + regexp.MustCompile(`:\w+`).ReplaceAllString(m[1], "[^/]+") + "$")
		found := notVisited[m[1]] != ""
		for _, address := range append(visited, forAdministrators...) {
			found = found || like.MatchString(address)
		}
		if !found {
			t.Errorf("no address here shows the page %q", m[1])
		}
	}
}

// TestPages opens every page as different people see it. No page may make the browser complain, break a
// rule of axe-core, be wider than the screen, or take text of others for markup.
func TestPages(t *testing.T) {
	s := newServer(t)
	furnish(s)
	axe, err := os.ReadFile(os.Getenv("WARREN_TEST_AXE"))
	if err != nil && os.Getenv("WARREN_TEST_CHROMIUM") != "" {
		t.Fatalf("WARREN_TEST_AXE: %v", err)
	}
	for _, l := range []look{ // any two of these things meet
		{1440, "light", "en", "guest"}, {1440, "dark", "zh", "viewer"}, {390, "light", "zh", "guest"}, {390, "dark", "en", "viewer"},
	} {
		t.Run(l.String(), func(t *testing.T) {
			p := open(t, s, l)
			p.run(string(axe))
			addresses := visited
			if l.user == "guest" {
				addresses = append(addresses[:len(addresses):len(addresses)], forAdministrators...)
			}
			for _, address := range addresses {
				p.visit(address)
				p.quiet(address)
				p.picture(l.String() + regexp.MustCompile(`\W+`).ReplaceAllString(address, "-"))
				found := []string{}
				if l.language == "en" { // it would say the same again
					found = ask[[]string](p, `axe.run({runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice']}).then((r) =>
					r.violations.map((v) => v.id + ': ' + v.help + ' ' + v.nodes[0].html.slice(0, 200)))`)
				}
				for _, v := range found {
					t.Errorf("%s: %s", address, v)
				}
				if width := ask[int64](p, `document.documentElement.scrollWidth`); width > l.width {
					t.Errorf("%s is %d pixels wide on a screen of %d", address, width, l.width)
				}
				if n := ask[int](p, `document.querySelectorAll('main .danger').length`); n > 0 && l.user == "viewer" {
					t.Errorf("%s: a viewer without permissions may destroy something with %d buttons", address, n)
				}
				if ask[bool](p, `'hacked' in window`) {
					t.Fatalf("%s: text of a message was taken for markup", address)
				}
			}
			p.visit("#/queues/%2F/dead/messages/0-0")
			texts := ask[string](p, `document.querySelector('main').innerText`)
			if sees := strings.Contains(texts, script); sees != (l.user == "guest") {
				t.Errorf("%s sees the payload: %v", l.user, sees)
			}
		})
	}
}

// TestSupport is how somebody repairs dead letters: find out why, look at one, edit it, send it back,
// take that back, save them, delete them.
func TestSupport(t *testing.T) {
	s := newServer(t)
	furnish(s)
	s.ask("DELETE", "queues/%2F/work/contents", "")
	p := open(t, s, look{1440, "light", "en", "guest"})
	p.visit("#/dead-letters")
	p.click("dead")
	p.sees("the queue was full")
	p.click("the queue was full")
	p.sees("All that match:")
	p.click("id-work")
	p.click("Edit and redrive")
	p.typeIn("Payload that is published instead", "repaired")
	p.typeIn("Properties and headers that are published instead", `{"message_id": "id-work", "delivery_mode": 2, "headers": {"tenant": "other"}}`)
	p.click("Redrive with these changes")
	p.sees("+ header tenant: \"other\"")
	p.picture("changes")
	p.click("Redrive 1 message")
	p.sees("1 of 1 done.")
	p.click("Close")
	p.sees("Messages of dead") // the message is gone, so the page goes there by itself
	if got := string(s.ask("GET", "queues/%2F/work/messages", "")); !strings.Contains(got, `"payload":"repaired"`) {
		t.Errorf("the queue has %s", got)
	}
	p.visit("#/jobs")
	p.until(`document.querySelectorAll('tbody tr').length === 1`) // and not the count before it
	p.click("Take back from work")
	p.click("Take 1 message back")
	p.sees("1 of 1 done.")
	p.click("Close")
	if got := string(s.ask("GET", "queues/%2F/work/messages", "")); strings.Contains(got, "repaired") {
		t.Errorf("the redrive is undone, and the queue has %s", got)
	}
	p.visit("#/dead-letters/%2F/dead")
	exported := ask[string](p, `fetch([...document.querySelectorAll('a[download]')].find((a) => a.textContent === 'Export all').href).then((r) => r.text())`)
	if strings.Count(exported, "\n") != 3 || !strings.Contains(exported, "repaired") {
		t.Errorf("the export is %s", exported)
	}
	p.click("Delete")
	p.sees("3 messages will be lost.")
	p.click("Delete 3 messages")
	p.sees("3 of 3 done.")
	p.click("Close")
	p.sees("There are no dead letters in this queue")
	p.quiet("repairing dead letters", gone)
}

// TestJobWithoutDialog: a job goes on when its dialog is closed, and the page shows in the end what it has done.
func TestJobWithoutDialog(t *testing.T) {
	s := newServer(t)
	furnish(s)
	s.ask("PUT", "queues/%2F/spare", `{"durable":true}`)
	p := open(t, s, look{1440, "light", "en", "guest"})
	p.visit("#/dead-letters/%2F/dead")
	p.click("Redrive")
	p.typeIn("To another queue", "spare")
	p.typeIn("Messages a second at most", "1")
	p.click("Redrive 3 messages")
	p.click("Close")
	p.sees("There are no dead letters in this queue")
	p.quiet("a job without a dialog")
}

// TestInterruptedJob: after a restart of the broker, the page shows how far a job came, and does the rest of it.
func TestInterruptedJob(t *testing.T) {
	dir := t.TempDir()
	s := newServerWith(t, broker.Config{Dir: dir})
	for _, queue := range []string{"from", "to"} {
		s.ask("PUT", "queues/%2F/"+queue, `{"durable":true}`)
	}
	const all = 100 // a message a second: some are left, however slow the machine is
	for i := range all {
		s.ask("POST", "exchanges/%2F/amq.default/publish",
			fmt.Sprintf(`{"routing_key":"from","payload":"%d","payload_encoding":"string","properties":{"delivery_mode":2}}`, i))
	}
	s.ask("POST", "queues/%2F/from/jobs", `{"action":"move","target":{"queue":"to"},"rate":1}`)
	if err := s.b.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}

	s = newServerWith(t, broker.Config{Dir: dir})
	left := strings.Count(string(s.ask("GET", "queues/%2F/from/messages?count=500", "")), `"payload":`)
	p := open(t, s, look{390, "light", "en", "guest"})
	p.visit("#/jobs")
	p.sees("Interrupted.")
	p.picture("interrupted")
	p.until(`[...document.querySelectorAll('th button')].find((e) => e.textContent.startsWith('Resume') && e.getBoundingClientRect().right < innerWidth)`)
	p.click("Resume")
	p.typeIn("Messages a second at most", "1000")
	p.click(fmt.Sprintf("Move %d messages", left))
	p.sees(fmt.Sprintf("%d of %d done.", left, left))
	p.click("Close")
	p.until(`document.querySelector('main').innerText.includes('Finished.')`)
	if n := strings.Count(string(s.ask("GET", "queues/%2F/to/messages?count=500", "")), `"payload":`); n != all {
		t.Errorf("%d messages have arrived", n)
	}
	p.quiet("resuming a job")
}

// TestTutorial plays the lesson to its end.
func TestTutorial(t *testing.T) {
	s := newServer(t)
	p := open(t, s, look{390, "light", "en", "guest"})
	p.click("The tutorial shows")
	for _, step := range []string{"Make an exchange", "Make two queues", "Bind the queue", "Publish three messages",
		"Take one and acknowledge", "Take one and crash", "Take one and reject it"} {
		p.click(step)
	}
	p.sees("The message is a dead letter now.")
	p.click("Publish one that expires")
	p.until(`[...document.querySelectorAll('.node title')].some((e) => e.textContent === 'tutorial.dead: 2')`)
	p.picture("tutorial")
	p.click("See why it died")
	p.sees("rejected by a consumer")
	p.visit("#/tutorial")
	p.click("Delete all that the tutorial has made")
	p.sees("It is all gone.")
	if queues := string(s.ask("GET", "queues", "")); queues != "[]" {
		t.Errorf("the tutorial has left %s", queues)
	}
	p.quiet("the tutorial", gone)
}

// TestOperator declares, binds, publishes, purges and deletes. What destroys something asks for its name.
func TestOperator(t *testing.T) {
	s := newServer(t)
	p := open(t, s, look{390, "dark", "en", "guest"})
	p.visit("#/queues")
	p.click("New queue")
	p.typeIn("Name", "mail")
	p.typeIn("Arguments", "x-max-length = 10")
	p.click("Declare")
	p.sees("x-max-length = 10")
	p.click("New binding")
	p.typeIn("From the exchange", "amq.topic")
	p.typeIn("Routing key", "mail.#")
	p.click("Bind")
	p.sees("Unbind")
	p.visit("#/exchanges/%2F/amq.topic")
	for i := range 3 {
		p.typeIn("Routing key", "mail.new")
		p.typeIn("Payload", fmt.Sprint("hello ", i))
		p.click("Publish")
		p.sees("The message is published.")
		p.until(`!document.querySelector('#notices').innerText`)
	}
	p.visit("#/policies")
	p.click("New policy")
	p.typeIn("Name", "short")
	p.typeIn("For names that match", "^mail")
	p.typeIn("Definition", "max-length = 2")
	p.click("Save")
	p.sees("1 message will be lost.")
	p.click("Cancel")
	p.visit("#/queues/%2F/mail")
	p.click("Pause deliveries")
	p.sees("its consumers get nothing")
	p.click("Resume deliveries")
	p.until(`!document.querySelector('#notices').innerText`)
	p.click("Purge")
	p.sees("3 ready messages are lost.")
	p.typeIn("Type mail", "mail")
	p.click("Purge 3 messages")
	p.sees("The queue is empty.")
	p.click("Delete the queue")
	p.typeIn("Type mail", "mail")
	p.click("Delete the queue")
	p.until(`location.hash === '#/queues'`)
	p.click("Menu")
	p.click("Log out")
	p.until(`document.querySelector('input[name=username]')`)
	if status := ask[int](p, `fetch('/api/overview', {headers: {'X-Requested-With': 'test'}}).then((r) => r.status)`); status != 401 {
		t.Errorf("after the logout the API answers %d", status)
	}
}

// TestShovel makes a shovel, sees why it does not work, repairs it, and deletes it.
func TestShovel(t *testing.T) {
	s := newServer(t)
	s.ask("PUT", "queues/%2F/orders", `{"durable":true}`)
	s.publish("orders", "hello")
	p := open(t, s, look{1440, "light", "en", "guest"})
	p.visit("#/shovels")
	p.sees("There are no shovels.")
	p.click("New shovel")
	p.typeIn("Name", "to-archive")
	p.typeIn("From the queue", "orders")
	p.typeIn("To the broker", "amqp://anna:secret@127.0.0.1:1")
	p.typeIn("To the queue", "archive")
	p.typeIn("Other settings", "reconnect-delay = 0")
	p.click("Save")
	p.sees("failed")
	p.sees("amqp://127.0.0.1:1")
	p.until(`document.querySelector('input[name="dest-uri"]').value === 'amqp://'`) // ready for the next one
	p.picture("shovels")
	p.visit("#/")
	p.sees("1 shovel does not work:")
	p.visit("#/shovels")
	p.click("to-archive")
	p.sees("Delete the shovel")
	if strings.Contains(ask[string](p, `document.querySelector('main').innerText`), "secret") {
		t.Error("the page shows a password")
	}
	p.click("Change")
	p.typeIn("To the broker", "amqp://")
	p.click("Save")
	p.until(`document.querySelector('.tiles')?.innerText.includes('Moved\n1')`)
	p.picture("shovel")
	p.click("Connect again")
	p.sees("The shovel connects again.")
	p.click("Delete …")
	p.typeIn("Type to-archive", "to-archive")
	p.click("Delete the shovel")
	p.until(`location.hash === '#/shovels'`)
	p.sees("There are no shovels.")
	if messages := string(s.ask("GET", "queues/%2F/archive/messages", "")); !strings.Contains(messages, `"hello"`) {
		t.Errorf("the target has %s", messages)
	}
	p.quiet("shovels", gone)
}

// TestAdministrator makes a virtual host, a user with permissions, and a policy, and deletes them.
func TestAdministrator(t *testing.T) {
	s := newServer(t)
	s.ask("PUT", "queues/%2F/orders", `{"durable":true}`)
	p := open(t, s, look{1440, "light", "en", "guest"})
	p.visit("#/vhosts")
	p.click("New virtual host")
	p.typeIn("Name", "office")
	p.click("Create")
	p.click("office")
	p.sees("Who may do what here")
	p.visit("#/users")
	p.click("New user")
	p.typeIn("Name", "anna")
	p.typeIn("Password", "secret")
	p.click("Create")
	p.click("anna")
	p.sees("The user may not use any virtual host.")
	p.click("Set permissions")
	p.typeIn("Read", "^mail")
	p.click("Set")
	p.sees("^mail")
	p.typeIn("Connections", "5")
	p.click("Save")
	p.sees("The limits hold.")
	p.click("Delete …")
	p.typeIn("Type anna", "anna")
	p.click("Delete the user")
	p.until(`location.hash === '#/users' && !document.querySelector('main').innerText.includes('anna')`)
	p.visit("#/policies")
	p.click("New policy")
	p.typeIn("Name", "short")
	p.typeIn("For names that match", "^ord")
	p.typeIn("Definition", "max-length = 5")
	p.click("Save")
	p.click("short")
	p.sees("max-length = 5")
	p.click("orders")
	p.sees("applies")
	p.visit("#/vhosts/office")
	p.click("Delete …")
	p.typeIn("Type office", "office")
	p.click("Delete the virtual host")
	p.until(`location.hash === '#/vhosts'`)
	p.quiet("administration", gone)
}

// TestDefinitions imports a file: the page says first what would change, and that nothing has yet.
func TestDefinitions(t *testing.T) {
	s := newServer(t)
	s.ask("PUT", "queues/%2F/orders", `{"durable":true}`)
	p := open(t, s, look{1440, "light", "en", "guest"})
	p.visit("#/definitions")
	p.run(`{
		const queue = (name, type) => ({name, vhost: '/', durable: true, auto_delete: false, arguments: type ? {'x-queue-type': type} : {}});
		const data = new DataTransfer();
		data.items.add(new File([JSON.stringify({queues: [queue('mail'), queue('orders', 'stream')]})], 'shop.json'));
		document.querySelector('input[name=file]').files = data.files;
	}`)
	p.click("Check")
	p.sees("Import shop.json?")
	p.sees("orders")
	if queues := string(s.ask("GET", "queues", "")); strings.Contains(queues, `"mail"`) {
		t.Errorf("the queue is there before anybody has agreed: %s", queues)
	}
	p.picture("definitions-import")
	p.click("Import")
	p.sees("shop.json has been imported.")
	if queues := string(s.ask("GET", "queues", "")); !strings.Contains(queues, `"mail"`) {
		t.Errorf("the queue is not there: %s", queues)
	}
	p.quiet("importing definitions")
}
