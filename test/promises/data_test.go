package promises

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
)

// format is a version of something on the disk, and the first commit that wrote it.
type format struct {
	name, commit string
	// What that commit keeps there, besides queues, exchanges and bindings.
	users, streams bool
}

func TestDataDirectories(t *testing.T) {
	t.Parallel()
	for _, f := range []format{
		{name: "data-1", commit: firstRelease},
		{name: "data-2", commit: "ee6a57b5", users: true, streams: true},
		{name: "data-3", commit: latestRelease, users: true, streams: true},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			dir := f.open(t, func(old program, dir string) { f.write(t, old, dir, dir+"/data", func() {}) })
			data := dir + "/data"
			today.succeed(t, "check", data)
			f.verify(t, today, dir, data)
			if history != "" { // until upgrade-format, there is a way back
				f.verify(t, builtFrom(latestRelease), dir, data)
			}
			today.succeed(t, "upgrade-format", data)
			f.verify(t, today, dir, data)
		})
	}
}

func TestBackups(t *testing.T) {
	t.Parallel()
	for _, f := range []format{
		{name: "backup-1", commit: "81705f39", users: true},
		{name: "backup-2", commit: latestRelease, users: true, streams: true},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			dir := f.open(t, func(old program, dir string) {
				data := t.TempDir() + "/data"
				f.write(t, old, dir, data, func() { old.succeed(t, "backup", data, dir+"/repository") })
			})
			today.succeed(t, "restore", dir+"/repository", dir+"/restored")
			f.verify(t, today, dir, dir+"/restored")
			// The old repository takes new backups, too.
			today.succeed(t, "backup", dir+"/restored", dir+"/repository")
			today.succeed(t, "restore", dir+"/repository", dir+"/again")
			f.verify(t, today, dir, dir+"/again")
		})
	}
}

func TestClusterDirectories(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("the nodes have stored an address that is this machine's only on Linux")
	}
	for i, f := range []format{
		{name: "cluster-1", commit: "63ee9921", users: true, streams: true},
		{name: "cluster-2", commit: latestRelease, users: true, streams: true},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			start := clusterAt(t, 21510+10*i)
			dir := f.open(t, func(old program, dir string) {
				for life := range 2 {
					nodes := start(old, dir)
					clitest.Eventually(t, func() bool {
						status, _, _ := nodes[0].request("GET", "/api/aliveness-test/%2F", "")
						return status == 200
					}, func() string { return "no leader" })
					f.fill(t, nodes[0], dir, life)
					for _, node := range nodes {
						node.end([]error{nil, errCrash}[life])
					}
				}
			})
			nodes := start(today, dir)
			var err error
			retry(time.Now().Add(2*time.Minute), func() bool { // there is no leader yet, and it may change
				err = f.compare(nodes[0], dir)
				return err == nil
			})
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

// clusterAt returns what starts three nodes on the ports after this one. Nodes store their addresses, so these are
// fixed: at an address that no other test uses, and below the ports that the system hands out. The port itself is a
// lock, for which another run of this test waits.
func clusterAt(t *testing.T, port int) func(p program, dir string) []*server {
	const host = "127.151.8.1"
	var lock net.Listener
	var err error
	clitest.Eventually(t, func() bool {
		lock, err = net.Listen("tcp", fmt.Sprintf("%s:%d", host, port))
		return err == nil
	}, func() string { return err.Error() })
	t.Cleanup(func() { lock.Close() })
	list := fmt.Sprintf("a=%[1]s:%[2]d,b=%[1]s:%[3]d,c=%[1]s:%[4]d", host, port+1, port+2, port+3)
	return func(p program, dir string) (nodes []*server) {
		for _, name := range []string{"a", "b", "c"} {
			nodes = append(nodes, p.serve(t, "--data", dir+"/"+name, "--cluster", list, "--cluster-node", name, "--vhost", "shop", "--loopback-user", ""))
		}
		return nodes
	}
}

// open unpacks the fixture. If run.sh asks for it, write makes a missing one with the program of that time.
func (f format) open(t *testing.T, write func(old program, dir string)) string {
	path := filepath.Join("testdata", "stored", f.name+".zip")
	if toRecord(path) {
		dir := t.TempDir()
		write(builtFrom(f.commit), dir)
		check(os.WriteFile(path, pack(dir), 0o644))
	}
	dir := t.TempDir()
	unpack(path, dir)
	return dir
}

// pack makes a zip file of a folder. A broker reserves hundreds of megabytes with zeros, so those at the end of a
// file are left out, and the comment of its entry has its size.
func pack(dir string) []byte {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	check(fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content := must(os.ReadFile(filepath.Join(dir, name)))
		file := must(w.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Comment: strconv.Itoa(len(content))}))
		_, err = file.Write(bytes.TrimRight(content, "\x00"))
		return err
	}))
	check(w.Close())
	return packed.Bytes()
}

func unpack(path, dir string) {
	r := must(zip.OpenReader(path))
	defer r.Close()
	check(os.CopyFS(dir, r))
	for _, file := range r.File {
		check(os.Truncate(filepath.Join(dir, file.Name), int64(must(strconv.Atoi(file.Comment)))))
	}
}

// write runs a broker twice. The first ends with a shutdown and the second with a crash, so that the directory has
// a checkpoint and a log behind it. filled is called while each of them runs.
func (f format) write(t *testing.T, old program, dir, data string, filled func()) {
	for life, end := range []error{nil, errCrash} {
		b := old.serve(t, "--data", data, "--vhost", "shop")
		if life == 0 {
			lengthenLog(t, b)
		}
		f.fill(t, b, dir, life)
		filled()
		b.end(end)
	}
}

// lengthenLog writes more than 16 MiB to the log. With less, a shutdown makes no checkpoint.
func lengthenLog(t *testing.T, b *server) {
	ch, hangUp := b.channel("")
	defer hangUp()
	must(ch.QueueDeclare("ballast", true, false, false, false, nil))
	for range 90 {
		publish(t, ch, "", "ballast", amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, 200<<10)})
	}
	must(ch.QueueDelete("ballast", false, false, false))
}

// storedQueue gets the messages 0 to 11, of which the first three are acknowledged.
type storedQueue struct {
	name      string
	args      amqp.Table
	bodyBytes int
}

func (f format) queues() []storedQueue {
	all := []storedQueue{
		{"classic", amqp.Table{"x-max-length": int32(1000), "x-dead-letter-exchange": "audit"}, 20},
		{"quorum", amqp.Table{"x-queue-type": "quorum"}, 20},
		{"levels", amqp.Table{"x-max-priority": int32(3)}, 20},
		{"large", nil, 300 << 10}, // bodies in files of their own
	}
	if f.streams {
		all = append(all, storedQueue{"stream", amqp.Table{"x-queue-type": "stream"}, 20})
	}
	return all
}

// message has every property, and headers of many types.
func message(queue string, i, bodyBytes int) amqp.Publishing {
	id := fmt.Sprint(queue, "-", i)
	m := amqp.Publishing{
		DeliveryMode: amqp.Persistent, MessageId: id, ContentType: "text/plain", ContentEncoding: "identity", CorrelationId: "request",
		ReplyTo: "answers", Type: "order", AppId: "shop", Timestamp: time.Unix(1_700_000_000, 0),
		Headers: amqp.Table{"text": "zwölf", "small": int32(i), "large": int64(1) << 60, "share": 0.5, "flag": true, "bytes": []byte{0, 255},
			"list": []any{"a", int32(1)}, "table": amqp.Table{"inner": "b"}},
		Body: bytes.Repeat([]byte(id+" "), bodyBytes)[:bodyBytes],
	}
	if queue == "levels" {
		m.Priority = uint8(i % 2)
		if i < 3 {
			m.Priority = 2
		}
	}
	return m
}

// fill does the work of a broker's first or second life in the virtual host shop, and saves its definitions in dir.
func (f format) fill(t *testing.T, b *server, dir string, life int) {
	ch, hangUp := b.channel("shop")
	defer hangUp()
	check(ch.ExchangeDeclare("events", "topic", true, false, false, false, nil))
	check(ch.ExchangeDeclare("audit", "headers", true, false, false, true, nil))
	check(ch.ExchangeBind("audit", fmt.Sprint("life.", life), "events", false, amqp.Table{"why": "audit"}))
	for _, q := range f.queues() {
		must(ch.QueueDeclare(q.name, true, false, false, false, q.args))
		check(ch.QueueBind(q.name, q.name, "events", false, nil))
		for i := 6 * life; i < 6*life+6; i++ {
			if slices.Contains([]int{3, 4, 8}, i) && q.name != "stream" { // the next confirm shows that the ack is stored
				d, _, err := ch.Get(q.name, false)
				check(err)
				check(d.Ack(false))
			}
			publish(t, ch, "events", q.name, message(q.name, i, q.bodyBytes))
		}
	}
	if f.users {
		name := []string{"anna", "till"}[life]
		b.ask("PUT", "/api/vhosts/"+name, `{"description":"of her own","tags":"a,b"}`)
		b.ask("PUT", "/api/users/"+name, `{"password":"secret","tags":"monitoring"}`)
		b.ask("PUT", "/api/permissions/shop/"+name, `{"configure":"^a","write":"^b","read":".*"}`)
		b.ask("PUT", "/api/topic-permissions/shop/"+name, `{"exchange":"events","write":"^c","read":"^d"}`)
		b.ask("PUT", "/api/policies/shop/"+name, `{"pattern":"^`+name+`","apply-to":"queues","priority":3,"definition":{"max-length":7}}`)
		b.ask("PUT", "/api/global-parameters/"+name, `{"value":{"a":[1]}}`)
	}
	check(os.WriteFile(dir+"/definitions.json", []byte(b.ask("GET", "/api/definitions", "")), 0o644))
}

// verify lets a program run on a data directory, compares all that it has, and makes it write a little.
func (f format) verify(t *testing.T, p program, dir, data string) {
	t.Helper()
	b := p.serve(t, "--data", data, "--vhost", "shop")
	if err := f.compare(b, dir); err != nil {
		t.Fatalf("%s: %v", cmp.Or(p, "today's code"), err)
	}
	ch, hangUp := b.channel("shop")
	must(ch.QueueDeclare("later", true, false, false, false, nil))
	publish(t, ch, "", "later", message("later", 0, 20))
	hangUp()
	b.stop()
}

// compare finds the first difference between what a broker has and what fill has left. It acknowledges nothing.
func (f format) compare(b *server, dir string) error {
	status, answer, err := b.request("GET", "/api/definitions", "")
	if err != nil || status != 200 {
		return fmt.Errorf("definitions: %d %s %v", status, answer, err)
	}
	var old, now map[string]any
	check(json.Unmarshal(must(os.ReadFile(dir+"/definitions.json")), &old))
	check(json.Unmarshal([]byte(answer), &now))
	kinds := []string{"queues", "exchanges", "bindings"}
	if f.users {
		kinds = append(kinds, "vhosts", "users", "permissions", "topic_permissions", "policies", "global_parameters")
	}
	for _, kind := range kinds {
		for _, entry := range old[kind].([]any) {
			if !slices.ContainsFunc(now[kind].([]any), func(e any) bool { return includes(e, entry) }) {
				return fmt.Errorf("%s: %v is not in %v", kind, entry, now[kind])
			}
		}
	}
	conn, err := amqp.Dial(b.url() + "shop")
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Qos(100, 0, false)
	}
	for _, q := range f.queues() {
		if err == nil {
			err = q.compare(ch)
		}
	}
	return err
}

func (q storedQueue) compare(ch *amqp.Channel) error {
	want, args := []int{3, 4, 5, 6, 7, 8, 9, 10, 11}, amqp.Table{}
	switch q.name {
	case "levels":
		want = []int{3, 5, 7, 9, 11, 4, 6, 8, 10}
	case "stream":
		want, args["x-stream-offset"] = append([]int{0, 1, 2}, want...), "first"
	}
	if state, err := ch.QueueDeclarePassive(q.name, true, false, false, false, nil); err != nil || state.Messages != len(want) {
		return fmt.Errorf("queue %s has %d messages, want %d (%v)", q.name, state.Messages, len(want), err)
	}
	deliveries, err := ch.Consume(q.name, "", false, false, false, false, args)
	if err != nil {
		return err
	}
	for _, i := range want {
		if err := isMessage(<-deliveries, message(q.name, i, q.bodyBytes)); err != nil {
			return err
		}
	}
	return nil
}

// isMessage compares all but the headers that the broker or the toolkit adds.
func isMessage(d amqp.Delivery, want amqp.Publishing) error {
	got := amqp.Publishing{DeliveryMode: d.DeliveryMode, MessageId: d.MessageId, ContentType: d.ContentType, ContentEncoding: d.ContentEncoding,
		CorrelationId: d.CorrelationId, ReplyTo: d.ReplyTo, Type: d.Type, AppId: d.AppId, Timestamp: time.Unix(d.Timestamp.Unix(), 0),
		Priority: d.Priority, Headers: amqp.Table{}, Body: d.Body}
	for name, value := range d.Headers {
		if !strings.HasPrefix(name, "x-") && !strings.HasPrefix(name, "wrn-") {
			got.Headers[name] = value
		}
	}
	if !reflect.DeepEqual(got, want) {
		return fmt.Errorf("got  %.600s\nwant %.600s", fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want))
	}
	return nil
}

// includes reports whether two JSON values are equal, except that the objects of the first may have more members.
func includes(now, old any) bool {
	oldObject, isObject := old.(map[string]any)
	nowObject, _ := now.(map[string]any)
	if !isObject || nowObject == nil {
		return reflect.DeepEqual(now, old)
	}
	for name, value := range oldObject {
		if !includes(nowObject[name], value) {
			return false
		}
	}
	return true
}

func awaitMessages(t *testing.T, ch *amqp.Channel, queue string, n int) {
	t.Helper()
	clitest.Eventually(t, func() bool { return must(ch.QueueDeclarePassive(queue, true, false, false, false, nil)).Messages == n },
		func() string { return fmt.Sprintf("%s does not get %d messages", queue, n) })
}
