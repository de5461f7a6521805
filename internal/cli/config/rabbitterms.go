package config

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/platform/erlterm"
)

const noErlang = "it tunes Erlang or the inside of RabbitMQ"

// parseErlangList reads a file that holds a list. One with nothing but comments is empty.
func parseErlangList(name, text string) ([]erlterm.Term, error) {
	t, err := erlterm.Parse(text)
	if syntax := new(erlterm.SyntaxError); errors.As(err, &syntax) {
		return nil, fmt.Errorf("%s:%d: %s%s", name, syntax.Line, syntax.Reason, encodingHint(firstLine(text)))
	}
	if t.Kind != erlterm.List && t.Kind != 0 {
		return nil, fmt.Errorf("%s:%d: want a list in [ ]", name, t.Line)
	}
	return t.Items, err
}

// readTerms turns the files of the form [{application, [{key, value}]}] into entries.
func (f *rabbitFiles) readTerms() error {
	for _, file := range f.erlang {
		place := func(t erlterm.Term) string { return fmt.Sprintf("%s:%d", file.name, t.Line) }
		apps, err := parseErlangList(file.name, file.text)
		if err != nil {
			return err
		}
		for _, t := range apps {
			app, settings, ok := erlangPair(t)
			if !ok || settings.Kind != erlterm.List {
				return fmt.Errorf("%s: want {application, [settings]}", place(t))
			}
			for _, t := range settings.Items {
				key, value, ok := erlangPair(t)
				if !ok {
					return fmt.Errorf("%s: %s: want {key, value}", place(t), app)
				}
				f.putTerm(place, app, key, value)
			}
		}
	}
	return nil
}

// erlangPair takes {name, value} apart. It returns the name as a word of a key.
func erlangPair(t erlterm.Term) (name string, value erlterm.Term, ok bool) {
	if t.Kind != erlterm.Tuple || len(t.Items) != 2 || !t.Items[0].Scalar() {
		return "", t, false
	}
	return keyWord(t.Items[0].Text), t.Items[1], true
}

func keyWord(name string) string { return oneLine(strings.ReplaceAll(name, ".", "\x00")) }

// isUnder reports whether key is root, or one of the keys that begin with it.
func isUnder(key, root string) bool {
	rest, ok := strings.CutPrefix(key, root)
	return ok && (rest == "" || rest[0] == '.')
}

// termKey returns the key of rabbitmq.conf for a setting of an application.
func termKey(app, name string) string {
	key := cmp.Or(erlangKey(app+"."+name), cmp.Or(erlangKey(app), app)+"."+name)
	if app == "rabbit" {
		key = strings.TrimPrefix(key, "rabbit.")
	}
	return key
}

// putTerm adds one setting of an application. As in RabbitMQ, it replaces all that was said
// about this setting before: ssl_options in two files are not merged.
func (f *rabbitFiles) putTerm(place func(erlterm.Term) string, app, name string, value erlterm.Term) {
	w := termWriter{f: f, place: place}
	path, key := app+"."+name, termKey(app, name)
	w.write(path, key, value)
	roots := []string{key}
	switch path {
	case "rabbit.log":
		roots = nil // little of it is taken
	case "rabbitmq_auth_backend_oauth2.key_config":
		roots = []string{key + ".signing_keys", key + ".default_key", key + ".jwks_url", key + ".algorithms", key + ".https"}
	}
	f.entries = slices.DeleteFunc(f.entries, func(e rabbitEntry) bool {
		replaced := slices.ContainsFunc(roots, func(root string) bool { return isUnder(e.key, root) })
		if replaced {
			f.note(e.place, strings.ReplaceAll(e.key, "\x00", "."), place(value)+" replaces it")
		}
		return replaced
	})
	f.entries = append(f.entries, w.entries...)
}

// termWriter spells a term as entries of rabbitmq.conf, so that it has the class of its key. In
// its methods, path is the term's name in Erlang, and key the one in rabbitmq.conf.
type termWriter struct {
	f       *rabbitFiles
	place   func(erlterm.Term) string
	entries []rabbitEntry
}

func (w *termWriter) put(key string, t erlterm.Term, value string) {
	w.entries = append(w.entries, rabbitEntry{w.place(t), key, oneLine(value)})
}

func (w *termWriter) refuse(path string, t erlterm.Term, why string) {
	w.f.c.refuse(w.place(t), strings.ReplaceAll(path, "\x00", "."), why)
}

func (w *termWriter) write(path, key string, t erlterm.Term) {
	if (path == "rabbit.tcp_listen_options" || path == "rabbitmq_stomp.tcp_listen_options" || path == "kernel.inet_default_listen_options") && slices.ContainsFunc(t.Items, narrowsListener) {
		w.refuse(path, t, "warren takes no address or device from here; put the address into each listener, as in listeners.tcp.default = 127.0.0.1:5672")
		return
	}
	if why := idleTerm(path); why != "" {
		w.f.note(w.place(t), strings.ReplaceAll(path, "\x00", "."), why)
		return
	}
	if name, _, ok := t.Tagged(); ok && name == "encrypted" {
		w.put(key, t, "encrypted:term")
		return
	}
	if !w.writeList(path, key, t) && !w.writeValue(path, key, t) && !w.writePlain(path, key, t) {
		w.refuse(path, t, "warren does not understand this term; write the setting as rabbitmq.conf has it")
	}
}

// narrowsListener reports whether an option of a socket limits where clients can come from.
func narrowsListener(option erlterm.Term) bool {
	name, _, _ := erlangPair(option)
	return slices.Contains([]string{"ip", "ifaddr", "bind_to_device", "netns"}, name)
}

// writePlain writes the forms that most settings have: a value, an address, a list of values, or
// a list or map of named ones.
func (w *termWriter) writePlain(path, key string, t erlterm.Term) bool {
	if text, ok := erlangText(t); ok {
		w.put(key, t, text)
		return true
	}
	if t.Kind == erlterm.Tuple {
		return false
	}
	switch {
	case len(t.Items) > 0:
	case key == "prometheus.tcp", key == "web_stomp.tcp", key == "web_stomp.ssl":
		w.put(key+".listener", t, "none")
	case slices.Contains([]string{"listeners.tcp", "listeners.ssl", "stomp.listeners.tcp", "stomp.listeners.ssl", "web_stomp.allow_origins", "management.cors.allow_origins", "auth_ldap.servers"}, key):
		w.put(key, t, "none")
	default:
		w.put(key, t, "") // in Erlang, [] and "" are the same
	}
	for i, item := range t.Items {
		name, value, named := erlangPair(item)
		if !named {
			name = strconv.Itoa(i + 1)
		}
		w.write(path+"."+name, cmp.Or(erlangKey(path+"."+name), key+"."+name), value)
	}
	return true
}

// writeList writes the lists whose items have a form of their own.
func (w *termWriter) writeList(path, key string, t erlterm.Term) bool {
	if t.Kind != erlterm.List && t.Kind != erlterm.Map {
		return false
	}
	var item func(number string, t erlterm.Term) bool
	switch key {
	case "listeners.tcp", "listeners.ssl", "stomp.listeners.tcp", "stomp.listeners.ssl":
		if len(t.Items) == 0 {
			return false
		}
		item = func(n string, t erlterm.Term) bool {
			address, ok := erlangListener(t)
			w.put(key+"."+n, t, address)
			return ok
		}
	case "loopback_users", "default_user_tags":
		if key == "loopback_users" {
			w.put(key, t, "none")
		} else if !slices.ContainsFunc(t.Items, func(t erlterm.Term) bool { return t.Text == "administrator" }) {
			w.put(key+".administrator", t, "false")
		}
		item = func(_ string, t erlterm.Term) bool { w.put(key+"."+keyWord(t.Text), t, "true"); return t.Scalar() }
	case "auth_backends", "http_dispatch.auth_backends":
		if len(t.Items) == 0 {
			return false
		}
		item = func(n string, t erlterm.Term) bool { return w.writeBackend(key+"."+n, t) }
	case "auth_oauth2.signing_keys":
		item = func(_ string, t erlterm.Term) bool {
			id, value, _ := erlangPair(t)
			form, file, ok := erlangPair(value)
			w.put(key+"."+id, t, file.Text)
			return ok && form == "pem_file"
		}
	case "auth_oauth2.scope_aliases":
		item = func(n string, t erlterm.Term) bool {
			alias, scopes, ok := erlangPair(t)
			words := []string{scopes.Text}
			for _, scope := range scopes.Items {
				words, ok = append(words, scope.Text), ok && scope.Scalar()
			}
			w.put(key+"."+n+".alias", t, strings.ReplaceAll(alias, "\x00", "."))
			w.put(key+"."+n+".scope", t, strings.TrimSpace(strings.Join(words, " ")))
			return ok
		}
	default:
		return false
	}
	for i, t := range t.Items {
		if before := len(w.entries); !item(strconv.Itoa(i+1), t) {
			w.entries = w.entries[:before]
			w.refuse(path, t, "warren does not understand this item; write the setting as rabbitmq.conf has it")
		}
	}
	return true
}

// writeValue writes the other settings that have a form of their own.
func (w *termWriter) writeValue(path, key string, t erlterm.Term) bool {
	tag, value, tagged := erlangPair(t)
	empty := t.Kind == erlterm.List && len(t.Items) == 0
	switch {
	case strings.HasPrefix(key, "auth_ldap.queries."):
		w.put(key, t, t.String())
	case (key == "auth_ldap.dn_lookup_bind" || key == "auth_ldap.other_bind") && tagged:
		w.put(key+".user_dn", t, t.Items[0].Text)
		w.write(path+".password", key+".password", value)
	case key == "auth_cache.cached_backend":
		return w.writeBackend(key, t)
	case key == "default_permissions" && len(t.Items) == 3:
		for i, name := range []string{".configure", ".write", ".read"} {
			w.write(path+name, key+name, t.Items[i])
		}
	case key == "consumer_timeout" && (t.IsAtom("undefined") || t.IsAtom("false")):
		w.put(key, t, "0")
	case (key == "vm_memory_high_watermark" || key == "disk_free_limit") && tagged:
		w.write(path+"."+tag, key+"."+strings.TrimPrefix(tag, "mem_"), value)
	case key == "vm_memory_high_watermark" && t.Scalar():
		w.put(key+".relative", t, t.Text)
	case key == "disk_free_limit" && t.Scalar():
		w.put(key+".absolute", t, t.Text)
	case path == "ssl.versions" || path == "ssl.protocol_version":
		if !slices.ContainsFunc(append([]erlterm.Term{t}, t.Items...), func(v erlterm.Term) bool { return v.IsAtom("tlsv1.2") }) {
			w.refuse(path, t, "set ssl_options.versions and management.ssl.versions in rabbitmq.conf")
			break
		}
		w.f.note(w.place(t), path, "warren speaks no TLS before 1.2")
	case path == "rabbitmq_shovel.shovels":
		if !empty {
			w.refuse(path, t, "warren has no static shovels; declare them as parameters in a definitions file")
		}
	case path == "rabbit.trace_vhosts":
		if !empty {
			w.refuse(path, t, "turn tracing on with warren ctl trace_on")
		}
	case path == "rabbit.default_consumer_prefetch":
		if !tagged || value.Text != "0" {
			w.refuse(path, t, "warren has no default for the prefetch count; let consumers call basic.qos")
		}
	case empty && (strings.HasPrefix(path, "rabbit.log") || strings.HasSuffix(path, "_opts") || strings.HasSuffix(path, "ssl_options")):
		// It says nothing. The example file of RabbitMQ has such lists, with all items in comments.
	default:
		return false
	}
	return true
}

// writeBackend writes a backend, or {one for logins, one for permissions}.
func (w *termWriter) writeBackend(key string, t erlterm.Term) bool {
	if t.Kind == erlterm.Atom {
		w.put(key, t, t.Text)
		return true
	}
	login, permissions, ok := erlangPair(t)
	if permissions.Kind == erlterm.List && len(permissions.Items) == 1 {
		permissions = permissions.Items[0]
	}
	if !ok || permissions.Kind != erlterm.Atom {
		return false
	}
	w.put(key+".authn", t, login)
	w.put(key+".authz", t, permissions.Text)
	return true
}

// erlangListener reads PORT, {ADDRESS, PORT} or {ADDRESS, PORT, FAMILY}.
func erlangListener(t erlterm.Term) (address string, ok bool) {
	if t.Kind != erlterm.Tuple || len(t.Items) < 2 || len(t.Items) > 3 {
		return t.Text, t.Kind == erlterm.Number
	}
	host, ok := erlangText(t.Items[0])
	if host == "auto" {
		host = ""
	}
	return host + ":" + t.Items[1].Text, ok && t.Items[1].Kind == erlterm.Number
}

// erlangText returns the text of a single value, or of an IP address such as {127,0,0,1}.
func erlangText(t erlterm.Term) (text string, ok bool) {
	if t.Kind != erlterm.Tuple || len(t.Items) != 4 && len(t.Items) != 8 {
		return t.Text, t.Scalar()
	}
	var raw []byte
	for _, part := range t.Items {
		n, err := strconv.ParseUint(part.Text, 10, 2*len(t.Items))
		switch {
		case err != nil:
			return "", false
		case len(t.Items) == 4:
			raw = append(raw, byte(n))
		default:
			raw = binary.BigEndian.AppendUint16(raw, uint16(n))
		}
	}
	ip, ok := netip.AddrFromSlice(raw)
	return ip.String(), ok
}
