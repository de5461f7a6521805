package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

var headerName = regexp.MustCompile(`^[A-Za-z0-9-]+$`)

// ruleSettings restrict logins and the management API. They are top-level keys, which come before
// the tables of the file.
func ruleSettings() []Setting {
	mechanisms := listSetting("auth_mechanisms", "NAME", "way in which AMQP clients may log in: PLAIN, AMQPLAIN (passwords) or EXTERNAL (certificates); all if none is named; repeat for more",
		func(c *Config) *[]string { return &c.Mechanisms }, func(v string) error { return oneOf(v, "PLAIN", "AMQPLAIN", "EXTERNAL") })
	mechanisms.Flag = "auth-mechanism"

	prefix := setting("management_path_prefix", "PATH", "path before those of the management API and the web page, such as /mq")
	prefix.set = func(c *Config, values []string) error {
		c.HTTP.PathPrefix = strings.TrimSuffix("/"+strings.Trim(values[0], "/"), "/")
		return nil
	}
	prefix.get = func(c *Config) any { return c.HTTP.PathPrefix }

	return []Setting{
		mechanisms, prefix, headersSetting(),
		boolSetting("management_no_passwords", "the management API refuses logins with a name and a password", func(c *Config) *bool { return &c.HTTP.NoPasswords }),
		boolSetting("management_no_page_passwords", "the web page refuses them, if it offers a login with a provider", func(c *Config) *bool { return &c.HTTP.NoPagePasswords }),
		span("management_session_age", "time after which a login on the web page ends; 0 for 12 hours, which is the most", 0, 12*time.Hour,
			func(c *Config) *time.Duration { return &c.HTTP.SessionAge }),
		boolSetting("metrics_login", "/metrics needs a user with the tag monitoring", func(c *Config) *bool { return &c.HTTP.MetricsLogin }),
		boolSetting("metrics_apart", "/metrics is only at the addresses for metrics, not at that of the management API", func(c *Config) *bool { return &c.HTTP.MetricsApart }),
	}
}

func headersSetting() Setting {
	s := setting("management_headers", "NAME:VALUE", "header to add to every answer of the management API; repeat for more")
	s.Flag, s.List = "management-header", true
	s.set = func(c *Config, values []string) error {
		c.HTTP.Headers = nil
		for _, v := range values {
			name, value, ok := strings.Cut(v, ":")
			if !ok || !headerName.MatchString(name) || strings.ContainsAny(value, "\r\n\x00") {
				return fmt.Errorf("%.60q is not a header such as X-Frame-Options:DENY", v)
			}
			if c.HTTP.Headers == nil {
				c.HTTP.Headers = map[string]string{}
			}
			c.HTTP.Headers[name] = strings.TrimSpace(value)
		}
		return nil
	}
	s.get = func(c *Config) any {
		var all []string
		for _, name := range slices.Sorted(maps.Keys(c.HTTP.Headers)) {
			all = append(all, name+":"+c.HTTP.Headers[name])
		}
		return all
	}
	return s
}

// oneOf checks an enumerated value.
func oneOf(value string, choices ...string) error {
	if slices.Contains(choices, value) {
		return nil
	}
	return fmt.Errorf("%.60q is none of %s", value, inSentence(choices))
}
