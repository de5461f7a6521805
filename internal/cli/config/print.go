package config

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker"
)

// hidden is printed instead of every secret.
const hidden = "***"

// Print writes the effective configuration as a TOML file that Load can read. A comment
// after each value says where it comes from. Password hashes are written as ***, which
// Load refuses, so that a copied file cannot let anyone in by accident.
func (c *Config) Print(w io.Writer) error {
	var b bytes.Buffer
	section := ""
	for _, s := range Settings() {
		if s.get == nil {
			continue
		}
		value := s.get(c)
		if value == nil {
			continue
		}
		table, key, nested := strings.Cut(s.Key, ".")
		if !nested {
			table, key = "", s.Key
		}
		if table != section {
			section = table
			fmt.Fprintf(&b, "\n[%s]\n", table)
		}
		from := cmp.Or(c.origin[s.Key], "default")
		fmt.Fprintf(&b, "%-44s # %s\n", key+" = "+tomlValue(value), from)
	}
	for _, u := range c.Users {
		secret := hidden
		if u.Password == "" && u.Hash == "" {
			secret = "" // the user logs in with a certificate
		}
		fmt.Fprintf(&b, "\n[[users]]\nname = %s\npassword_hash = %s\n", tomlString(u.Name), tomlString(secret))
		if len(u.Vhosts) > 0 {
			fmt.Fprintf(&b, "vhosts = %s\n", tomlValue(u.Vhosts))
		}
		if p := u.Permissions; p != (broker.Permissions{}) {
			fmt.Fprintf(&b, "configure = %s\nwrite = %s\nread = %s\n", tomlString(p.Configure), tomlString(p.Write), tomlString(p.Read))
		}
		if u.Tags != nil {
			fmt.Fprintf(&b, "tags = %s\n", tomlValue(u.Tags))
		}
	}
	for i, s := range c.Ignored {
		if i == 0 {
			b.WriteString("\n# These settings have no effect here:\n")
		}
		fmt.Fprintf(&b, "# %s: %s (%s)\n", s.Place, s.Key, s.Reason)
	}
	_, err := w.Write(b.Bytes())
	return err
}

func tomlValue(v any) string {
	switch v := v.(type) {
	case int64:
		return strconv.FormatInt(v, 10)
	case bool:
		return strconv.FormatBool(v)
	case []string:
		quoted := make([]string, len(v))
		for i, s := range v {
			quoted[i] = tomlString(s)
		}
		return "[" + strings.Join(quoted, ", ") + "]"
	default:
		return tomlString(fmt.Sprint(v))
	}
}

// tomlString writes a basic string. Control characters become \u and four hexadecimal
// digits, everything else stays as it is.
func tomlString(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r < 0x20 || r == 0x7f:
			fmt.Fprintf(&b, `\u%04X`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}
