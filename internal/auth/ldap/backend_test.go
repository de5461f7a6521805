package ldap

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// fakeServer serves each connection with a function, and closes it afterwards.
func fakeServer(t *testing.T, serve func(net.Conn)) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				serve(c)
			}()
		}
	}()
	return l.Addr().String()
}

// TestBrokenServersAdmitNobody, and never see a password if StartTLS is required.
func TestBrokenServersAdmitNobody(t *testing.T) {
	const success = "\x30\x0c\x02\x01\x01\x61\x07\x0a\x01\x00\x04\x00\x04\x00" // of the first request, a bind
	for name, answer := range map[string]string{
		"silence": "", "a web server": "HTTP/1.1 400 Bad Request\r\n\r\n", "an empty message": "\x30\x00", "only an id": "\x30\x03\x02\x01\x01",
		"no result": "\x30\x05\x02\x01\x01\x61\x00", "a huge length": "\x30\x84\x7f\xff\xff\xf0", "half a success": success[:9],
		"busy": strings.Replace(success, "\x0a\x01\x00", "\x0a\x01\x33", 1), "a success, then silence": success,
	} {
		for _, startTLS := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				at := fakeServer(t, func(c net.Conn) {
					first := make([]byte, 4096)
					_, _ = c.Read(first)
					_, _ = io.WriteString(c, answer)
					if rest, _ := io.ReadAll(c); startTLS && bytes.Contains(append(first, rest...), []byte("secret")) {
						panic("a password was sent without TLS") // the test may have ended
					}
				})
				b := open(t, Config{Servers: []string{at}, StartTLS: startTLS, Timeout: 200 * time.Millisecond, TagQueries: `[{administrator, {'not', ` + admins + `}}]`})
				if _, err := login(t, b, "anna"); outcome(err) != "no answer" || strings.Contains(err.Error(), "secret") {
					t.Error(err)
				}
			})
		}
	}
}

func TestRefusedAtTheStart(t *testing.T) {
	for want, c := range map[string]Config{
		"is not a query":           {VhostQuery: `{in_grup, "cn=a"}`},
		"{constant,yes} is not":    {TopicQuery: `{'or', [{constant, yes}]}`},
		"queries.resource_access":  {ResourceQuery: `{constant, true`},
		`no variable "host"`:       {VhostQuery: `{exists, "ou=${host}"}`},
		"is not a binary":          {VhostQuery: `{for, [{vhost, "a", {constant, true}}]}`},
		"configure, write or read": {ResourceQuery: `{for, [{permission, delete, {constant, true}}]}`},
		"the name of an attribute": {VhostQuery: `{in_group, "cn=a", "member=*)("}`},
		"needs group_lookup_base":  {VhostQuery: `{in_group_nested, "cn=a"}`},
		`"(": `:                    {VhostQuery: `{match, "a", "("}`},
		"is not {Tag, Query}":      {TagQueries: `[administrator]`},
		"all users would be":       {UserDNPattern: "cn=admin"},
		"needs dn_lookup_base":     {LookupAttribute: "uid"},
		"a user_dn and a password": {OtherBind: Bind{DN: "cn=a"}},
		"exclude each other":       {LDAPS: true, StartTLS: true},
	} {
		c.Servers = []string{"unused:389"}
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// FuzzQueries: a text gives a query or an error.
func FuzzQueries(f *testing.F) {
	f.Add(`{for, [{name, <<"a">>, {'not', {match, {attribute, "${user_dn}", "a"}, "^${name}"}}}]}`)
	f.Add(`[{a, {'or', [{in_group_nested, "cn=${vhost}", "member", subtree}, {exists, "a"}]}}]`)
	f.Fuzz(func(t *testing.T, text string) {
		p := parser{groupBase: "dc=test"}
		if q, err := p.parse(text); q == nil && err == nil {
			t.Error("neither a query nor an error")
		}
		_, _ = p.parseTags(text)
	})
}
