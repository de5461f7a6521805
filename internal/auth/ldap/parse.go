package ldap

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/warrenmq/warren/internal/platform/erlterm"
	"github.com/warrenmq/warren/internal/platform/pattern"
)

// parser makes queries of Erlang terms. It refuses what it could not evaluate later.
type parser struct {
	groupBase string
	usesKey   bool // a query so far refers to the routing key
}

func parseTerm(text string) (erlterm.Term, error) {
	return erlterm.ParseValue(strings.TrimSuffix(strings.TrimSpace(text), "."))
}

func (p *parser) parse(text string) (query, error) {
	t, err := parseTerm(text)
	if err != nil {
		return nil, err
	}
	return p.query(t)
}

func (p *parser) parseTags(text string) (all []tagQuery, err error) {
	list, err := parseTerm(text)
	if err != nil {
		return nil, err
	}
	if list.Kind != erlterm.List {
		return nil, unexpected(list, "a list such as [{administrator, Query}]")
	}
	for _, t := range list.Items {
		tag, rest, ok := t.Tagged()
		if !ok || len(rest) != 1 {
			return nil, unexpected(t, "{Tag, Query}")
		}
		q, err := p.query(rest[0])
		if err != nil {
			return nil, err
		}
		all = append(all, tagQuery{tag, q})
	}
	return all, nil
}

func unexpected(t erlterm.Term, want string) error {
	return fmt.Errorf("%.100s is not %s", t.String(), want)
}

func isText(t erlterm.Term) bool { return t.Kind == erlterm.String || t.Kind == erlterm.Binary }

func (p *parser) query(t erlterm.Term) (query, error) {
	name, args, _ := t.Tagged()
	one, list := len(args) == 1, len(args) == 1 && args[0].Kind == erlterm.List
	switch {
	case name == "constant" && one && (args[0].IsAtom("true") || args[0].IsAtom("false")):
		value := args[0].IsAtom("true")
		return func(*conn, *variables) (bool, error) { return value, nil }, nil
	case name == "exists" && one:
		entry, err := p.template(args[0])
		return exists(entry), err
	case name == "in_group" && (one || len(args) == 2), name == "in_group_nested" && len(args) >= 1 && len(args) <= 3:
		return p.group(name == "in_group_nested", args)
	case name == "for" && list:
		return p.branches(args[0].Items)
	case name == "not" && one:
		q, err := p.query(args[0])
		return not(q), err
	case name == "and" && list:
		all, err := p.queries(args[0].Items)
		return and(all), err
	case name == "or" && list:
		all, err := p.queries(args[0].Items)
		return or(all), err
	case (name == "equals" || name == "match") && len(args) == 2:
		left, err := p.operand(args[0], false)
		if err != nil {
			return nil, err
		}
		right, err := p.operand(args[1], name == "match")
		if name == "match" {
			return compare(left, right, quoteMeta, matches), err
		}
		return compare(left, right, verbatim, equal), err
	}
	return nil, unexpected(t, "a query: constant, exists, in_group, in_group_nested, for, 'not', 'and', 'or', equals or match, with its arguments")
}

func (p *parser) queries(terms []erlterm.Term) (all []query, err error) {
	for _, t := range terms {
		q, err := p.query(t)
		if err != nil {
			return nil, err
		}
		all = append(all, q)
	}
	return all, nil
}

func (p *parser) template(t erlterm.Term) (template, error) {
	if !isText(t) {
		return nil, unexpected(t, "a string")
	}
	p.usesKey = p.usesKey || strings.Contains(t.Text, "${routing_key}")
	return parseTemplate(t.Text, allVariables())
}

func attributeName(t erlterm.Term) (string, error) {
	if !isText(t) || !isAttribute(t.Text) {
		return "", unexpected(t, "the name of an attribute, as a string")
	}
	return t.Text, nil
}

// group reads DN, and optionally the attribute of members and the scope.
func (p *parser) group(nested bool, args []erlterm.Term) (query, error) {
	group, err := p.template(args[0])
	attribute, scope := "member", goldap.ScopeWholeSubtree
	if err == nil && len(args) > 1 {
		attribute, err = attributeName(args[1])
	}
	if err != nil || !nested {
		return inGroup(group, attribute), err
	}
	if len(args) == 3 && !args[2].IsAtom("subtree") {
		if !slices.ContainsFunc([]string{"singlelevel", "single_level", "onelevel", "one_level"}, args[2].IsAtom) {
			return nil, unexpected(args[2], "subtree or single_level")
		}
		scope = goldap.ScopeSingleLevel
	}
	if p.groupBase == "" {
		return nil, errors.New("in_group_nested needs group_lookup_base or dn_lookup_base")
	}
	return inGroupNested(group, attribute, p.groupBase, scope), nil
}

// branches reads the cases of for. In RabbitMQ a value of the wrong type never matches, so to take
// it would allow what is refused there.
func (p *parser) branches(terms []erlterm.Term) (query, error) {
	var all []branch
	for _, t := range terms {
		variable, rest, _ := t.Tagged()
		if len(rest) != 2 || !slices.Contains(allVariables(), variable) {
			return nil, unexpected(t, "{Variable, Value, Query}")
		}
		value, fits, want := rest[0], rest[0].Kind == erlterm.Binary, `a binary, such as <<"text">>`
		switch variable {
		case "permission":
			fits, want = slices.ContainsFunc([]string{"configure", "write", "read"}, value.IsAtom), "configure, write or read"
		case "resource":
			fits, want = slices.ContainsFunc([]string{"exchange", "queue", "topic"}, value.IsAtom), "exchange, queue or topic"
		case "user_dn":
			fits, want = value.Kind == erlterm.String, "a string"
		case "routing_key":
			p.usesKey = true
		}
		if !fits {
			return nil, unexpected(value, want)
		}
		q, err := p.query(rest[1])
		if err != nil {
			return nil, err
		}
		all = append(all, branch{variable, value.Text, q})
	}
	return choose(all), nil
}

func (p *parser) operand(t erlterm.Term, isExpression bool) (operand, error) {
	switch name, args, _ := t.Tagged(); {
	case name == "attribute" && len(args) == 2:
		entry, err := p.template(args[0])
		if err != nil {
			return nil, err
		}
		attribute, err := attributeName(args[1])
		return attributeOf(entry, attribute), err
	case name == "string" && len(args) == 1:
		t = args[0]
	}
	value, err := p.template(t)
	if err == nil && isExpression {
		sample := slices.Clone(value)
		for i := 1; i < len(sample); i += 2 {
			sample[i] = "x"
		}
		if _, err := pattern.Compile(strings.Join(sample, "")); err != nil {
			return nil, fmt.Errorf("%.100s: %w", t.String(), err)
		}
	}
	return text(value), err
}
