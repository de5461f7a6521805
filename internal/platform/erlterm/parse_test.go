package erlterm

import (
	"errors"
	"strings"
	"testing"
)

func spellings() map[string]string {
	return map[string]string{
		"\ufeff%% a comment\r\n[ {rabbit, [] } % more\n].\r\n": "[{rabbit,[]}]",
		`{'tlsv1.2', 'plain', rabbit@host, 'PLAIN', ''}.`:      `{'tlsv1.2',plain,rabbit@host,'PLAIN',''}`,
		`["a%b" "c", "\"\\\n\101\x41\x{e9}\s\."].`:             `["a%bc","\"\\\x0aAAé ."]`,
		`[<<>>, <<"gäst"/utf8>>, << "a", 98, $c >>].`:          `[<<"">>,<<"gäst">>,<<"abc">>]`,
		`[5672, -1, +2, 1_000, 16#ff, $a, 0.4, 1.0e3].`:        `[5672,-1,2,1000,255,97,0.4,1000.0]`,
		`#{<<"id">> => {pem_file, "k"}, a => #{}}.`:            `#{<<"id">> => {pem_file,"k"},a => #{}}`,
		"1.": "1",
	}
}

func TestEverySpellingOfATermIsRead(t *testing.T) {
	for text, want := range spellings() {
		if got, err := Parse(text); err != nil || got.String() != want {
			t.Errorf("%s:\n got %s, %v\nwant %s", text, got, err, want)
		}
	}
	if got, err := Parse("% nothing\n"); err != nil || got.Kind != 0 {
		t.Errorf("a file of comments: %v, %v", got, err)
	}
	if got, err := ParseValue("[\n\"a\nb\",\n c]"); err != nil || got.Items[1].Line != 4 {
		t.Errorf("the line of a term: %+v, %v", got, err)
	}
}

func TestAnErrorNamesTheLineAndNoValue(t *testing.T) {
	for text, want := range map[string]string{
		"[a]":                           "line 1: want a full stop after the term",
		"[a].\n[b].":                    "line 2: want nothing after the first term",
		"[a,\n].":                       "line 2: want a term: an atom, a number, text in quotes, a list or a tuple",
		"[Secret].":                     "line 1: want a term: an atom, a number, text in quotes, a list or a tuple",
		"[\n{a, b}\n{c}].":              "line 3: want a comma or ]",
		"[\n\"secret\n].":               "line 2: the quote is not closed",
		"[a,":                           "line 1: the text ends within a term",
		"\"caf\xe9\".":                  "line 1: this is not UTF-8",
		"<<256>>.":                      "line 1: want text or a byte from 0 to 255",
		"#{a}.":                         "line 1: want => after the key of a map",
		"\"\"\"\na\n\"\"\".":            "line 1: want a string in one pair of quotes, not in three",
		"99999999999999999999.":         "line 1: the number is out of range, or has a digit that its base lacks",
		strings.Repeat("[", 100):        "line 1: more than 64 levels of brackets",
		strings.Repeat(" ", MaxBytes+1): "line 1: the text is longer than 1 MiB",
	} {
		if _, err := Parse(text); err == nil || err.Error() != want {
			t.Errorf("%.40q:\n got %v\nwant %s", text, err, want)
		}
	}
}

// FuzzParse: any text is a syntax error, or a term that reads the same after it is printed.
func FuzzParse(f *testing.F) {
	for text := range spellings() {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		term, err := ParseValue(text)
		if err != nil {
			if syntax := new(SyntaxError); !errors.As(err, &syntax) {
				t.Fatal(err)
			}
			return
		}
		printed := term.String()
		if again, err := ParseValue(printed); len(printed) <= MaxBytes && (err != nil || again.String() != printed) {
			t.Errorf("%s became %s, %v", printed, again, err)
		}
	})
}
