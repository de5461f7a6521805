package suggest

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Broker is where suggested commands go.
type Broker struct {
	// URL is the AMQP address with the user, and without password and virtual host: amqp://guest@localhost:5672.
	URL string
	// API is the address of the management API, without password. It is empty if it is not known.
	API string
	// Guessed says that URL may lead to another broker than API. Commands then check that first.
	Guessed bool
	// Flags are what else a connection needs, such as certificates.
	Flags []string
}

// Command returns a command of warren, such as verb "dlq redrive", for a virtual host. A flag's value that may be a
// user's text belongs in the same word as its flag: "--from-queue=" + name.
func (b Broker) Command(vhost, verb string, names []string, flags ...string) string {
	flags = append(slices.Clone(flags), "--url", b.URL+"/"+url.PathEscape(vhost))
	switch {
	case strings.HasPrefix(verb, "ctl ") && b.API != "":
		flags = append(flags, "--api", b.API)
	case b.Guessed:
		flags = append(flags, "--check-api", b.API)
	}
	flags = append(flags, b.Flags...)
	words := slices.Concat(names, flags)
	if slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, "-") }) {
		words = slices.Concat(flags, []string{"--"}, names)
	}
	for i, w := range words {
		words[i] = Quote(w)
	}
	return "warren " + verb + " " + strings.Join(words, " ")
}

// Quote makes one word of s for a shell. Characters that a terminal would act on are written as escapes, in the form
// $'…' of POSIX.1-2024, which bash and zsh read.
func Quote(s string) string {
	special := func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-/:,+=@%", r)
	}
	switch {
	case s != "" && s[0] != '=' && !strings.ContainsFunc(s, special): // zsh expands =word
		return s
	case utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			fmt.Fprintf(&b, `\%03o`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return "$'" + b.String() + "'"
}

// BehindAPI guesses the broker of a management API: it is on the same host. port is its port for AMQP, 0 for the usual one.
func BehindAPI(api, user string, secure bool, port int) Broker {
	u, host := url.URL{Scheme: "amqp", User: url.User(user)}, ""
	if parsed, err := url.Parse(api); err == nil {
		host = parsed.Hostname()
	}
	usual := 5672
	if secure {
		u.Scheme, usual = "amqps", 5671
	}
	u.Host = net.JoinHostPort(host, strconv.Itoa(cmp.Or(port, usual)))
	return Broker{URL: u.String(), API: api, Guessed: true}
}
