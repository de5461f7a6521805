package oauth2

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// scopes returns the token's scopes that are for this broker, without their prefix.
func (b *Backend) scopes(claims map[string]any) (all []string, err error) {
	found := words(claims["scope"])
	for _, path := range append([]string{"authorization.permissions.scopes"}, b.c.ScopeClaims...) { // the first is Keycloak's
		found = b.collect(found, claims, strings.Split(path, "."))
	}
	for _, s := range slices.Clone(found) {
		found = append(found, b.c.ScopeAliases[s]...)
	}
	for _, s := range found {
		if s, ours := strings.CutPrefix(s, b.c.ScopePrefix); ours {
			all = append(all, s)
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) > maxScopes {
		return nil, fmt.Errorf("the token has more than %d scopes", maxScopes)
	}
	return all, nil
}

// collect follows a path into a claim, and into each element of lists on the way. At its
// end there may also be an object with the resource server as a key; the scopes below
// that key have no prefix.
func (b *Backend) collect(found []string, claim any, path []string) []string {
	if list, ok := claim.([]any); ok && len(path) > 0 {
		for _, x := range list {
			found = b.collect(found, x, path)
		}
		return found
	}
	object, isObject := claim.(map[string]any)
	switch {
	case len(path) == 0 && isObject:
		prefix := b.c.ResourceServer + "."
		if b.c.NoScopePrefix {
			prefix = ""
		}
		for _, s := range words(object[b.c.ResourceServer]) {
			found = append(found, prefix+s)
		}
	case len(path) == 0:
		found = append(found, words(claim)...)
	case isObject:
		found = b.collect(found, object[path[0]], path[1:])
	}
	return found
}

// scope is a permission: read:VHOST/NAME or read:VHOST/NAME/KEY. Each part is a pattern.
type scope struct {
	what             rights.Permission
	vhost, name, key string
	keyed            bool // without a key, the scope allows nothing at topic exchanges that check keys
}

func parseScope(text string) (s scope, ok bool) {
	what, rest, _ := strings.Cut(text, ":")
	s.what = rights.Permission(what)
	if s.what != rights.Read && s.what != rights.Write && s.what != rights.Configure {
		return s, false
	}
	parts := strings.Split(rest, "/")
	if len(parts) != 2 && len(parts) != 3 {
		return s, false
	}
	s.vhost, s.name = parts[0], parts[1]
	if s.keyed = len(parts) == 3; s.keyed {
		s.key = parts[2]
	}
	return s, true
}

// grants are the permissions that a token gives.
type grants struct {
	claims       map[string]any
	scopes       []scope
	impersonator bool
}

// In implements rights.Grants. It never waits.
func (g *grants) In(vhost string, _ rights.Waits) rights.Access {
	a := &access{impersonator: g.impersonator}
	for _, s := range g.scopes {
		if p, ok := g.pattern(s.vhost, vhost); !ok || !p.matches(vhost) {
			continue
		}
		name, ok := g.pattern(s.name, vhost)
		key, keyOK := g.pattern(s.key, vhost)
		if ok && keyOK {
			a.allowed = append(a.allowed, allowed{s.what, name, key, s.keyed})
		}
	}
	if len(a.allowed) == 0 {
		return nil
	}
	return a
}

type allowed struct {
	what      rights.Permission
	name, key pattern
	keyed     bool
}

// access is what a token allows in one virtual host.
type access struct {
	allowed      []allowed
	impersonator bool
}

// Allows implements rights.Access.
func (a *access) Allows(what rights.Permission, _ exchange.DestKind, name string) bool {
	return slices.ContainsFunc(a.allowed, func(x allowed) bool { return x.what == what && x.name.matches(name) })
}

// AllowsTopic implements rights.Access.
func (a *access) AllowsTopic(what rights.Permission, name, key string) bool {
	return slices.ContainsFunc(a.allowed, func(x allowed) bool {
		return x.keyed && x.what == what && x.name.matches(name) && x.key.matches(key)
	})
}

// Impersonates implements rights.Access.
func (a *access) Impersonates() bool { return a.impersonator }

// pattern is the texts between the stars of a part of a scope.
type pattern []string

// pattern parses a part of a scope. A star stands for any text, and %2A for a literal
// star. {vhost} stands for the virtual host, and {sub} or any other name for that claim
// of the token.
func (g *grants) pattern(text, vhost string) (p pattern, ok bool) {
	for part := range strings.SplitSeq(text, "*") {
		part, ok = g.fill(part, vhost)
		if !ok {
			return nil, false
		}
		p = append(p, part)
	}
	return p, true
}

// fill replaces the names in braces with their values, and decodes the rest.
func (g *grants) fill(text, vhost string) (string, bool) {
	var b strings.Builder
	for {
		before, rest, open := strings.Cut(text, "{")
		plain, err := url.QueryUnescape(before)
		if err != nil {
			return "", false
		}
		b.WriteString(plain)
		if !open {
			return b.String(), true
		}
		name, after, closed := strings.Cut(rest, "}")
		if !closed {
			return "", false
		}
		value, ok := g.claims[name].(string)
		if name == "vhost" {
			value, ok = vhost, true
		}
		if !ok {
			return "", false
		}
		b.WriteString(value)
		text = after
	}
}

func (p pattern) matches(text string) bool {
	text, ok := strings.CutPrefix(text, p[0])
	if !ok || len(p) == 1 {
		return ok && text == ""
	}
	last := len(p) - 1
	for _, part := range p[1:last] {
		i := strings.Index(text, part)
		if i < 0 {
			return false
		}
		text = text[i+len(part):]
	}
	return strings.HasSuffix(text, p[last])
}
