package ldap

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/warrenmq/warren/internal/platform/pattern"
)

// errUndecided is the result of a query that names an entry or a variable that is not there, or
// that has no case for the question. It is not true, and neither is its negation; only another
// branch of an 'or' can still allow. Any other error ends the whole query.
var errUndecided = errors.New("undecided")

// maxGroups limits the groups that one search for nested groups visits.
const maxGroups = 10_000

// query decides one question.
type query func(*conn, *variables) (bool, error)

// operand gives the texts that equals or match compare. escape is for the values of variables.
type operand func(c *conn, v *variables, escape func(name, value string) string) ([]string, error)

type tagQuery struct {
	tag   string
	query query
}

// decide runs a whole query.
func decide(q query, c *conn, v *variables) (bool, error) {
	yes, err := q(c, v)
	if errors.Is(err, errUndecided) {
		return false, nil
	}
	return yes && err == nil, err
}

func not(q query) query {
	return func(c *conn, v *variables) (bool, error) {
		yes, err := q(c, v)
		return !yes && err == nil, err
	}
}

func and(all []query) query {
	return func(c *conn, v *variables) (bool, error) {
		for _, q := range all {
			if yes, err := q(c, v); !yes || err != nil {
				return false, err
			}
		}
		return true, nil
	}
}

func or(all []query) query {
	return func(c *conn, v *variables) (_ bool, undecided error) {
		for _, q := range all {
			switch yes, err := q(c, v); {
			case errors.Is(err, errUndecided):
				undecided = err
			case yes || err != nil:
				return yes, err
			}
		}
		return false, undecided
	}
}

// branch is one case of a query for.
type branch struct {
	variable, value string
	query           query
}

func choose(all []branch) query {
	return func(c *conn, v *variables) (bool, error) {
		for _, b := range all {
			value, ok := v.get(b.variable)
			if !ok {
				break
			}
			if value == b.value {
				return b.query(c, v)
			}
		}
		return false, errUndecided
	}
}

// read returns the entry that a template names, if it passes the filter.
func read(c *conn, v *variables, entry template, filter, attribute string) ([]*goldap.Entry, error) {
	dn, ok := entry.dn(v)
	if !ok || dn == "" { // the empty DN is the server's own entry, which is always there
		return nil, errUndecided
	}
	return c.search(dn, goldap.ScopeBaseObject, filter, attribute)
}

func exists(entry template) query {
	return func(c *conn, v *variables) (bool, error) {
		found, err := read(c, v, entry, anyEntry, noAttributes)
		return len(found) > 0, err
	}
}

func inGroup(group template, attribute string) query {
	return func(c *conn, v *variables) (bool, error) {
		found, err := read(c, v, group, equality(attribute, v.userDN), noAttributes)
		return len(found) > 0, err
	}
}

// inGroupNested goes from the user up through the groups, and visits each once: they can form cycles.
func inGroupNested(group template, attribute, base string, scope int) query {
	return func(c *conn, v *variables) (bool, error) {
		name, ok := group.dn(v)
		target, err := goldap.ParseDN(name)
		if !ok || err != nil {
			return false, errUndecided
		}
		members, seen := []string{v.userDN}, map[string]bool{}
		for i := 0; i < len(members); i++ {
			groups, err := c.search(base, scope, equality(attribute, members[i]), noAttributes)
			if err != nil {
				return false, err
			}
			for _, g := range groups {
				if dn, err := goldap.ParseDN(g.DN); err == nil && dn.EqualFold(target) {
					return true, nil
				}
				if !seen[g.DN] {
					seen[g.DN], members = true, append(members, g.DN)
				}
			}
			if len(members) > maxGroups {
				return false, fmt.Errorf("a user is in more than %d groups", maxGroups)
			}
		}
		return false, nil
	}
}

func text(t template) operand {
	return func(_ *conn, v *variables, escape func(name, value string) string) ([]string, error) {
		value, ok := t.fill(v, escape)
		if !ok {
			return nil, errUndecided
		}
		return []string{value}, nil
	}
}

// attributeOf gives no values if the entry or the attribute is not there.
func attributeOf(entry template, attribute string) operand {
	return func(c *conn, v *variables, _ func(name, value string) string) ([]string, error) {
		found, err := read(c, v, entry, anyEntry, attribute)
		if len(found) > 0 {
			return found[0].GetEqualFoldAttributeValues(attribute), nil
		}
		if errors.Is(err, errUndecided) {
			err = nil
		}
		return nil, err
	}
}

// compare evaluates two operands. escape is for the second.
func compare(left, right operand, escape func(name, value string) string, holds func(a, b []string) (bool, error)) query {
	return func(c *conn, v *variables) (bool, error) {
		a, err := left(c, v, verbatim)
		if err != nil {
			return false, err
		}
		b, err := right(c, v, escape)
		if err != nil || len(a) == 0 || len(b) == 0 {
			return false, err
		}
		return holds(a, b)
	}
}

// equal reports whether a single value is among the other side's, or both have the same values.
func equal(a, b []string) (bool, error) {
	return len(a) == 1 && slices.Contains(b, a[0]) || len(b) == 1 && slices.Contains(a, b[0]) || slices.Equal(a, b), nil
}

func quoteMeta(_, value string) string { return regexp.QuoteMeta(value) }

// matches reports whether a value matches an expression. As in RabbitMQ, only one side may have several.
func matches(values, expressions []string) (_ bool, undecided error) {
	if len(values) > 1 && len(expressions) > 1 {
		return false, nil
	}
	for _, e := range expressions {
		p, err := pattern.Compile(e)
		if err != nil {
			undecided = errUndecided
			continue
		}
		for _, value := range values {
			if found, err := p.Find(value); err != nil {
				undecided = errUndecided
			} else if found {
				return true, nil
			}
		}
	}
	return false, undecided
}
