package config

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// rabbitBackend is one of auth_backends.N, or the backend behind RabbitMQ's cache.
type rabbitBackend struct{ authn, authz string }

// set applies a backend's name to both parts, or to the part that is named authn or
// authz.
func (b *rabbitBackend) set(part, value string) error {
	switch part {
	case "":
		b.authn, b.authz = value, value
	case "authn":
		b.authn = value
	case "authz":
		b.authz = value
	default:
		return fmt.Errorf("%.40q is neither authn nor authz", part)
	}
	return nil
}

func rabbitAuth() []rabbitSetting {
	return slices.Concat(rabbitLDAP(), rabbitBackendTLS("auth_http.ssl_options.", "auth_http"), []rabbitSetting{
		{key: "auth_backends.*", set: func(r *rabbitConf, rest, value string) error {
			number, part, _ := strings.Cut(rest, ".")
			n, err := strconv.Atoi(number)
			if err != nil {
				return fmt.Errorf("%.40q is not a number", number)
			}
			b := r.backends[n]
			if err := b.set(part, value); err != nil {
				return err
			}
			r.backends[n] = b
			return nil
		}},
		{key: "auth_cache.cached_backend", set: func(r *rabbitConf, _, value string) error { return r.cached.set("", value) }},
		{key: "auth_cache.cached_backend.*", set: func(r *rabbitConf, part, value string) error { return r.cached.set(part, value) }},
		{key: "auth_cache.cache_ttl", set: milliseconds("auth_cache.cache_ttl"), ours: true},
		{key: "auth_cache.cache_refusals", set: to("auth_cache.cache_refusals"), ours: true},
		{key: "auth_cache.*", why: "there is one cache, which is bounded"},
		{key: "auth_http.user_path", set: to("auth_http.user_path"), ours: true}, {key: "auth_http.vhost_path", set: to("auth_http.vhost_path"), ours: true},
		{key: "auth_http.resource_path", set: to("auth_http.resource_path"), ours: true}, {key: "auth_http.topic_path", set: to("auth_http.topic_path"), ours: true},
		{key: "auth_http.http_method", set: to("auth_http.http_method"), ours: true},
		{key: "auth_http.request_timeout", set: milliseconds("auth_http.request_timeout"), ours: true},
		{key: "auth_http.connection_timeout", set: milliseconds("auth_http.connection_timeout"), ours: true},
		{key: "auth_http.ssl_options.certfile", set: to("auth_http.cert")}, {key: "auth_http.ssl_options.keyfile", set: to("auth_http.key")},
		{key: "auth_http.authorization_failure_disclosure", why: "clients are never told the server's reason for a refusal"},
		{key: "auth_http.*", refuse: "the HTTP backend has no such setting; remove it"},
	})
}

// milliseconds makes the function for a setting that RabbitMQ gives in whole
// milliseconds.
func milliseconds(key string) func(*rabbitConf, string, string) error {
	return func(r *rabbitConf, _, value string) error {
		if _, err := parseInt(value, 0, math.MaxInt64/int64(time.Millisecond)); err != nil {
			return err
		}
		return r.put(key, value+"ms")
	}
}

// putBackends applies the backends in their order. One that does not exist here stops the
// start: without it, the default user could log in.
func (r *rabbitConf) putBackends() error {
	var all []string
	for _, n := range slices.Sorted(maps.Keys(r.backends)) {
		b := r.backends[n]
		login, permissions := r.backend(b.authn, r.cached.authn), r.backend(cmp.Or(b.authz, b.authn), r.cached.authz)
		if !slices.Contains(authBackendNames(), login) || !slices.Contains(authBackendNames(), permissions) {
			r.c.refuse(r.file, fmt.Sprintf("auth_backends.%d", n), "warren has no such backend; use "+inSentence(authBackendNames()))
			continue
		}
		all = append(all, login+"/"+permissions)
	}
	if len(all) == 0 {
		return nil
	}
	return r.put("auth_backends", all...)
}

// backend converts the name of a RabbitMQ backend to ours. Here all backends are cached,
// so "cache" becomes the backend behind the cache.
func (r *rabbitConf) backend(name, cached string) string {
	name = strings.TrimPrefix(name, "rabbit_auth_backend_")
	if name == "cache" {
		name = strings.TrimPrefix(cmp.Or(cached, "internal"), "rabbit_auth_backend_")
	}
	if name == "oauth" {
		name = "oauth2"
	}
	return name
}
