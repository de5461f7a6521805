package suggest

import (
	"os/exec"
	"strings"
	"testing"
	"unicode"
)

func TestCommandNamesBrokerAndVirtualHost(t *testing.T) {
	known, guessed := Broker{URL: "amqp://app@mq:5673"}, BehindAPI("http://[::1]:8080", "a b", false, 0)
	for got, want := range map[string]string{
		known.Command("/", "delete queue", []string{"orders"}):            "warren delete queue orders --url amqp://app@mq:5673/%2F",
		known.Command("a/b", "dlq purge", []string{"-x"}, "--all"):        "warren dlq purge --all --url amqp://app@mq:5673/a%2Fb -- -x",
		guessed.Command("shop", "declare queue", []string{"it's"}):        `warren declare queue 'it'\''s' --url 'amqp://a%20b@[::1]:5672/shop' --check-api 'http://[::1]:8080'`,
		guessed.Command("shop", "ctl explain_queue", []string{"payment"}): "warren ctl explain_queue payment --url 'amqp://a%20b@[::1]:5672/shop' --api 'http://[::1]:8080'",
	} {
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestShellReadsBackWhatIsQuoted(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("there is no bash")
	}
	for _, name := range []string{"", "plain", "two words", "it's", "$(id)", "`id`", "a;b", "*", "~", "=ls", "!!", "订单", "\x1b]0;x\a", "a\nb", "\xff'\\1", "\u202e"} {
		quoted := Quote(name)
		if strings.ContainsFunc(quoted, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("%q is written as %q, which a terminal does not just show", name, quoted)
		}
		out, err := exec.Command(bash, "-c", "printf '[%s]' "+quoted).Output()
		if err != nil || string(out) != "["+name+"]" {
			t.Errorf("%q is written as %s, and read as %q, %v", name, quoted, out, err)
		}
	}
}
