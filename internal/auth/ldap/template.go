package ldap

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"
)

// variables are what a pattern or a query can refer to. A login has only the first two.
type variables struct {
	username, userDN           string
	vhost                      string
	resource, name, permission string
	routingKey                 string
}

func userVariables() []string { return []string{"username", "ad_domain", "ad_user"} }

func allVariables() []string {
	return append(userVariables(), "user_dn", "vhost", "resource", "name", "permission", "routing_key", "variable_map.username", "variable_map.vhost")
}

// get returns a variable, and whether this kind of question has it.
func (v *variables) get(name string) (string, bool) {
	topic := v.resource == "topic"
	switch name {
	case "username":
		return v.username, true
	case "user_dn":
		return v.userDN, true
	case "ad_domain", "ad_user":
		domain, user, _ := strings.Cut(v.username, `\`)
		ok := domain != "" && user != "" && !strings.Contains(user, `\`)
		if name == "ad_domain" {
			return domain, ok
		}
		return user, ok
	case "vhost":
		return v.vhost, v.vhost != ""
	case "resource":
		return v.resource, v.resource != ""
	case "name":
		return v.name, v.resource != ""
	case "permission":
		return v.permission, v.resource != ""
	case "routing_key":
		return v.routingKey, topic
	case "variable_map.username":
		return v.username, topic
	case "variable_map.vhost":
		return v.vhost, topic
	}
	return "", false
}

// template is a text with ${variables}. Its elements are text and a variable's name in turn, and
// it begins and ends with text.
type template []string

func parseTemplate(text string, known []string) (t template, err error) {
	for {
		before, rest, open := strings.Cut(text, "${")
		if !open {
			return append(t, text), nil
		}
		name, after, closed := strings.Cut(rest, "}")
		if !closed || !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no variable %.40q here, but %s", name, strings.Join(known, ", "))
		}
		t, text = append(t, before, name), after
	}
}

func parseUserTemplate(text string) (template, error) {
	t, err := parseTemplate(text, userVariables())
	if err == nil && len(t) == 1 {
		return nil, errors.New("without ${username} all users would be the same")
	}
	return t, err
}

func verbatim(_, value string) string { return value }

// fill replaces the variables. It reports false if the question lacks one.
func (t template) fill(v *variables, escape func(name, value string) string) (string, bool) {
	var b strings.Builder
	for i, part := range t {
		if i%2 == 1 {
			value, ok := v.get(part)
			if !ok {
				return "", false
			}
			part = escape(part, value)
		}
		b.WriteString(part)
	}
	return b.String(), true
}

// dn fills in a DN. A template without an equals sign has no place for a value: it stands for a
// whole DN, or for a name of Active Directory such as user@domain.
func (t template) dn(v *variables) (string, bool) {
	if !slices.ContainsFunc(t, func(part string) bool { return strings.Contains(part, "=") }) {
		return t.fill(v, verbatim)
	}
	return t.fill(v, func(name, value string) string {
		if name == "user_dn" {
			return value
		}
		return goldap.EscapeDN(value)
	})
}
