package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
)

// to passes the value unchanged to one of our settings.
func to(key string) func(*rabbitConf, string, string) error {
	return func(r *rabbitConf, _, value string) error { return r.put(key, value) }
}

// toTruth is to for true and false.
func toTruth(key string) setRabbit {
	return func(r *rabbitConf, _, value string) error {
		on := false
		if err := setTruth(&on, value); err != nil {
			return err
		}
		return r.put(key, strconv.FormatBool(on))
	}
}

// only accepts the one value that describes what warren does anyway.
func only(ours string, otherwise error) setRabbit {
	return func(_ *rabbitConf, _, value string) error {
		if ours == "true" || ours == "false" {
			if err := setTruth(new(bool), value); err != nil {
				return err
			}
		}
		if strings.EqualFold(value, ours) {
			return nil
		}
		return otherwise
	}
}

// none is for keys whose only value, none, empties a list that is empty by default.
func none(_ *rabbitConf, _, value string) error {
	if value != "none" {
		return errors.New("want none")
	}
	return nil
}

const toStderr = "the log goes to standard error, or to --log-file"

// rabbitSettings returns the classes of all keys.
func rabbitSettings() []rabbitSetting {
	return slices.Concat(rabbitListeners(), rabbitCertificateLogin(), rabbitHTTPListeners(), rabbitSTOMPKeys(),
		rabbitUsers(), rabbitAuth(), rabbitOAuth2(), rabbitHTTPRules(), rabbitLimits(), rabbitLogs(), rabbitRefused(), rabbitIgnored())
}

func rabbitListeners() []rabbitSetting {
	return append(rabbitTLSOptions("ssl_options", func(r *rabbitConf) *rabbitTLS { return &r.amqp }), []rabbitSetting{
		{key: "ssl_options", set: none},
		{key: "listeners.tcp", set: func(r *rabbitConf, _, value string) error { return r.noListeners(value, &r.noTCP) }},
		{key: "listeners.ssl", set: func(r *rabbitConf, _, value string) error { return r.noListeners(value, &r.noTLS) }},
		{key: "listeners.tcp.*", set: func(r *rabbitConf, _, value string) error { return addListener(&r.tcp, value) }},
		{key: "listeners.ssl.*", set: func(r *rabbitConf, _, value string) error { return addListener(&r.tls, value) }},
		{key: "proxy_protocol", set: toTruth("proxy_protocol"), ours: true},
	}...)
}

func rabbitUsers() []rabbitSetting {
	field := func(f func(*rabbitUser) *string) func(*rabbitConf, string, string) error {
		return func(r *rabbitConf, _, value string) error {
			if *f(&r.user) = value; value == "" {
				return errors.New("the value is empty") // which must not mean guest
			}
			return nil
		}
	}
	pattern := func(f func(*rabbitUser) *string) setRabbit {
		return func(r *rabbitConf, _, value string) error { *f(&r.user) = cmp.Or(value, "^$"); return nil }
	}
	definitions := func(r *rabbitConf, _, value string) error {
		r.user.unlessDefinitions = true
		return r.put("definitions.file", value)
	}
	return []rabbitSetting{
		{key: "default_queue_type", set: to("default_queue_type"), ours: true},
		{key: "default_user", set: field(func(u *rabbitUser) *string { return &u.name })},
		{key: "default_pass", set: field(func(u *rabbitUser) *string { return &u.password })},
		{key: "default_vhost", set: field(func(u *rabbitUser) *string { return &u.vhost })},
		{key: "default_permissions.configure", set: pattern(func(u *rabbitUser) *string { return &u.configure })},
		{key: "default_permissions.write", set: pattern(func(u *rabbitUser) *string { return &u.write })},
		{key: "default_permissions.read", set: pattern(func(u *rabbitUser) *string { return &u.read })},
		{key: "default_user_tags.*", set: func(r *rabbitConf, tag, value string) error {
			on := false
			if err := setTruth(&on, value); err != nil {
				return err
			}
			if r.user.tags == nil {
				r.user.tags = []string{}
			}
			if on {
				r.user.tags = append(r.user.tags, tag)
			}
			return nil
		}},
		{key: "loopback_users", set: func(r *rabbitConf, _, value string) error {
			if value != "none" {
				return errors.New("want none, or loopback_users.NAME = true")
			}
			r.loopback = []string{}
			return nil
		}, ours: true},
		{key: "loopback_users.*", set: func(r *rabbitConf, name, value string) error {
			on := false
			if err := setTruth(&on, value); err != nil {
				return err
			}
			r.loopback = slices.DeleteFunc(append([]string{}, r.loopback...), func(n string) bool { return n == name })
			if on {
				r.loopback = append(r.loopback, name)
			}
			return nil
		}},
		{key: "load_definitions", set: definitions}, {key: "management.load_definitions", set: definitions},
		{key: "definitions.local.path", set: definitions},
		{key: "definitions.import_backend", set: func(_ *rabbitConf, _, value string) error {
			if value != "local_filesystem" {
				return fmt.Errorf("definitions come from a file here: local_filesystem")
			}
			return nil
		}},
		{key: "definitions.skip_if_unchanged", why: "warren always does so"},
		{key: "definitions.*", why: "definitions come from a file here", ours: true},
	}
}

func rabbitLimits() []rabbitSetting {
	size := func(key string) func(*rabbitConf, string, string) error {
		return func(r *rabbitConf, _, value string) error { return r.put(key, rabbitSize(value)) }
	}
	unlimited := func(key, most string) func(*rabbitConf, string, string) error {
		return func(r *rabbitConf, _, value string) error {
			if value == "0" || value == "infinity" {
				value = most
			}
			return r.put(key, value)
		}
	}
	return []rabbitSetting{
		{key: "heartbeat", set: to("limits.heartbeat"), ours: true},
		{key: "frame_max", set: unlimited("limits.frame_max", strconv.Itoa(16<<20)), ours: true},
		{key: "channel_max", set: unlimited("limits.channel_max", "65535"), ours: true},
		{key: "max_channels_per_connection", set: unlimited("limits.channel_max", "65535")},
		{key: "connection_max", set: unlimited("limits.max_connections", "0")},
		{key: "max_connections", set: unlimited("limits.max_connections", "0"), ours: true},
		{key: "max_message_size", set: size("limits.max_message_size"), ours: true},
		{key: "handshake_timeout", set: milliseconds("limits.handshake_timeout"), ours: true},
		{key: "vm_memory_high_watermark.absolute", set: size("limits.memory_limit")},
		{key: "vm_memory_high_watermark.relative", set: func(r *rabbitConf, _, value string) error {
			share, err := strconv.ParseFloat(value, 64)
			if err != nil || !(share > 0 && share <= 1) {
				return fmt.Errorf("%q is not a share of the memory between 0 and 1", value)
			}
			if strings.Contains(r.c.origin["limits.memory_limit"], "absolute") {
				return nil // the absolute limit takes precedence
			}
			return r.put("limits.memory_limit", strconv.Itoa(max(1, int(math.Round(share*100))))+"%")
		}},
		{key: "disk_free_limit.absolute", set: size("limits.disk_free_limit")},
		{key: "disk_free_limit.relative", set: func(r *rabbitConf, _, value string) error {
			share, err := strconv.ParseFloat(value, 64)
			if err != nil || !(share >= 0 && share <= 1000) {
				return fmt.Errorf("%q is not a multiple of the memory", value)
			}
			if strings.Contains(r.c.origin["limits.disk_free_limit"], "absolute") {
				return nil
			}
			return r.put("limits.disk_free_limit", strconv.FormatInt(int64(share*float64(UsableMemoryBytes())), 10))
		}},
		{key: "product.name", set: to("compatibility.product")}, {key: "product.version", set: to("compatibility.version")},
		{key: "consumer_timeout", set: milliseconds("limits.consumer_timeout")},
	}
}

func rabbitLogs() []rabbitSetting {
	// There is one log. It is closest to RabbitMQ's console, so that level takes precedence.
	level := func(rank int) setRabbit {
		return func(r *rabbitConf, _, value string) error {
			switch value {
			case "notice":
				value = "info"
			case "critical", "alert", "emergency", "none":
				value = "error"
			}
			if rank < r.levelRank {
				_, err := parseLevel(value)
				return err
			}
			r.levelRank = rank
			return r.put("log.level", value)
		}
	}
	return []rabbitSetting{
		{key: "log.console.level", set: level(3)}, {key: "log.default.level", set: level(2)}, {key: "log.file.level", set: level(1)},
		{key: "log.level", set: level(2), ours: true},
		{key: "log.console.formatter", set: func(r *rabbitConf, _, value string) error {
			if err := oneOf(value, "plaintext", "json"); err != nil {
				return err
			}
			return r.put("log.format", strings.TrimPrefix(value, "plain"))
		}},
		{key: "log.console", why: toStderr}, {key: "log.file", why: toStderr}, {key: "log.*", why: "there is one log, with one level and format; it goes to standard error, or to --log-file", ours: true},
	}
}

func setTruth(field *bool, value string) error {
	if value = strings.ToLower(value); value != "true" && value != "false" {
		return fmt.Errorf("%q is neither true nor false", value)
	}
	*field = value == "true"
	return nil
}

// rabbitSize gives a size the units of RabbitMQ, where k, M and G are powers of 1024.
func rabbitSize(value string) string {
	if n := len(value); n > 1 && strings.ContainsRune("kKMGT", rune(value[n-1])) {
		return value + "iB"
	}
	if strings.HasSuffix(value, "i") {
		return value + "B"
	}
	return value
}

// addListener reads PORT or ADDRESS:PORT. An IPv6 address needs no brackets.
func addListener(all *[]string, value string) error {
	host, port := "", value
	if i := strings.LastIndexByte(value, ':'); i >= 0 {
		host, port = strings.Trim(value[:i], "[]"), value[i+1:]
	}
	address := net.JoinHostPort(host, port)
	if err := parseListen(address); err != nil {
		return err
	}
	*all = append(*all, address)
	return nil
}
