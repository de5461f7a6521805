package config

import (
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

const (
	ownCluster   = "warren has clusters of its own"
	noProtocol   = "warren does not speak this protocol"
	noPlugin     = "warren has no such plugin"
	ownStorage   = "warren has storage of its own"
	toStderr     = "the log goes to standard error, or to --log-file"
	ownSockets   = "warren does this by itself"
	ownCiphers   = "warren uses what Go's standard library considers safe"
	noBackends   = "users are those of the broker"
	inManagement = "metrics are at /metrics of the management API, and at prometheus.tcp.port if that is set, without TLS"
)

// rabbitSettings returns the classes of all keys.
func rabbitSettings() []rabbitSetting {
	return slices.Concat(rabbitListeners(), rabbitUsers(), rabbitAuth(), rabbitOAuth2(), rabbitLimits(), rabbitLogs(), rabbitIgnored())
}

func rabbitListeners() []rabbitSetting {
	field := func(f func(*rabbitConf) *string) func(*rabbitConf, string, string) error {
		return func(r *rabbitConf, _, value string) error { *f(r) = value; return nil }
	}
	truth := func(f func(*rabbitConf) *bool) func(*rabbitConf, string, string) error {
		return func(r *rabbitConf, _, value string) error { return setTruth(f(r), value) }
	}
	return []rabbitSetting{
		{key: "listeners.tcp", set: func(r *rabbitConf, _, value string) error { return r.noListeners(value, &r.noTCP) }},
		{key: "listeners.ssl", set: func(r *rabbitConf, _, value string) error { return r.noListeners(value, &r.noTLS) }},
		{key: "listeners.tcp.*", set: func(r *rabbitConf, _, value string) error { return addListener(&r.tcp, value) }},
		{key: "listeners.ssl.*", set: func(r *rabbitConf, _, value string) error { return addListener(&r.tls, value) }},
		{key: "proxy_protocol", set: to("proxy_protocol"), ours: true},
		{key: "ssl_options.certfile", set: field(func(r *rabbitConf) *string { return &r.amqp.cert })},
		{key: "ssl_options.keyfile", set: field(func(r *rabbitConf) *string { return &r.amqp.key })},
		{key: "ssl_options.cacertfile", set: field(func(r *rabbitConf) *string { return &r.amqp.ca })},
		{key: "ssl_options.verify", set: field(func(r *rabbitConf) *string { return &r.amqp.verify })},
		{key: "ssl_options.fail_if_no_peer_cert", set: truth(func(r *rabbitConf) *bool { return &r.amqp.required })},
		{key: "ssl_options.versions.*", set: func(r *rabbitConf, _, value string) error { r.versions = append(r.versions, value); return nil }},
		{key: "ssl_options.password", why: "warren reads keys without a password only"},
		{key: "ssl_options.*", why: ownCiphers},
		{key: "ssl_cert_login_from", set: func(r *rabbitConf, _, value string) error {
			if value == "subject_alt_name" {
				value = "subject_alternative_name"
			}
			return r.put("tls.login_from", value)
		}},
		{key: "management.tcp.port", set: field(func(r *rabbitConf) *string { return &r.http.port })},
		{key: "management.tcp.ip", set: field(func(r *rabbitConf) *string { return &r.http.ip })},
		{key: "management.listener.port", set: field(func(r *rabbitConf) *string { return &r.http.port })},
		{key: "management.listener.ip", set: field(func(r *rabbitConf) *string { return &r.http.ip })},
		{key: "prometheus.tcp.port", set: field(func(r *rabbitConf) *string { return &r.prometheus.port })},
		{key: "prometheus.tcp.ip", set: field(func(r *rabbitConf) *string { return &r.prometheus.ip })},
		{key: "management.ssl.port", set: field(func(r *rabbitConf) *string { return &r.https.port })},
		{key: "management.ssl.ip", set: field(func(r *rabbitConf) *string { return &r.https.ip })},
		{key: "management.ssl.certfile", set: field(func(r *rabbitConf) *string { return &r.https.cert })},
		{key: "management.ssl.keyfile", set: field(func(r *rabbitConf) *string { return &r.https.key })},
		{key: "management.ssl.cacertfile", set: field(func(r *rabbitConf) *string { return &r.https.ca })},
		{key: "management.ssl.verify", set: field(func(r *rabbitConf) *string { return &r.https.verify })},
		{key: "management.ssl.fail_if_no_peer_cert", set: truth(func(r *rabbitConf) *bool { return &r.https.required })},
		{key: "management.ssl.*", why: ownCiphers},
	}
}

func rabbitUsers() []rabbitSetting {
	field := func(f func(*rabbitUser) *string) func(*rabbitConf, string, string) error {
		return func(r *rabbitConf, _, value string) error { *f(&r.user) = value; return nil }
	}
	definitions := func(r *rabbitConf, _, value string) error { return r.put("definitions.file", value) }
	return []rabbitSetting{
		{key: "default_queue_type", set: to("default_queue_type"), ours: true},
		{key: "default_user", set: field(func(u *rabbitUser) *string { return &u.name })},
		{key: "default_pass", set: field(func(u *rabbitUser) *string { return &u.password })},
		{key: "default_vhost", set: field(func(u *rabbitUser) *string { return &u.vhost })},
		{key: "default_permissions.configure", set: field(func(u *rabbitUser) *string { return &u.configure })},
		{key: "default_permissions.write", set: field(func(u *rabbitUser) *string { return &u.write })},
		{key: "default_permissions.read", set: field(func(u *rabbitUser) *string { return &u.read })},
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
		{key: "max_message_size", set: to("limits.max_message_size"), ours: true},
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
	level := func(r *rabbitConf, _, value string) error {
		switch value {
		case "notice":
			value = "info"
		case "critical", "alert", "emergency", "none":
			value = "error"
		}
		return r.put("log.level", value)
	}
	return []rabbitSetting{
		{key: "log.console.level", set: level}, {key: "log.file.level", set: level}, {key: "log.default.level", set: level},
		{key: "log.level", set: level, ours: true},
		{key: "log.console.formatter", set: func(r *rabbitConf, _, value string) error {
			if value != "json" {
				value = "text"
			}
			return r.put("log.format", value)
		}},
		{key: "log.console", why: toStderr}, {key: "log.file", why: toStderr}, {key: "log.*", why: toStderr, ours: true},
	}
}

// rabbitIgnored returns common settings that have no meaning here.
func rabbitIgnored() (all []rabbitSetting) {
	for _, group := range []struct{ why, keys string }{
		{ownCluster, "cluster_formation.* cluster_partition_handling cluster_partition_handling.* cluster_name cluster_keepalive_interval cluster_tags.* node_tags.* net_ticktime distribution.* queue_master_locator queue_leader_locator mirroring_sync_batch_size mirroring_sync_max_throughput delegate_count"},
		{noProtocol, "mqtt.* stomp.* web_mqtt.* web_stomp.* amqp1_0.* stream.* web_dispatch.* session_max_per_connection link_max_per_session"},
		{noPlugin, "shovel.* federation.* trust_store.* management_agent.* message_interceptors.* channel_interceptor.*"},
		{inManagement, "prometheus.*"},
		{noBackends, "auth_mechanisms.* anonymous_login_user anonymous_login_pass credential_validator.* password_hashing_module default_users.* ssl_cert_login_san_type ssl_cert_login_san_index"},
		{ownStorage, "raft.* mnesia_table_loading_retry_timeout mnesia_table_loading_retry_limit metadata_store.* msg_store_file_size_limit queue_index_embed_msgs_below classic_queue.* quorum_queue.* message_store_shutdown_timeout vhost_restart_strategy"},
		{ownSockets, "num_acceptors.* tcp_listen_options.* socket_writer.* reverse_dns_lookups listeners.* ssl_handshake_timeout initial_frame_max vm_memory_high_watermark_paging_ratio vm_memory_calculation_strategy memory_monitor_interval total_memory_available_override_value background_gc_enabled background_gc_target_interval collect_statistics collect_statistics_interval credit_flow_default_credit erlang.* sysmon_handler.* hipe_compile default_worker_pool_size ranch_connection_max"},
		{"warren has no such setting for the management API", "management.*"},
		{"set it with definitions", "default_policies.* default_limits.* runtime_parameters.*"},
		{"warren has no such limit", "channel_max_per_node consumer_max_per_channel channel_tx_message_max vhost_max cluster_queue_limit cluster_exchange_limit"},
	} {
		for key := range strings.FieldsSeq(group.keys) {
			all = append(all, rabbitSetting{key: key, why: group.why})
		}
	}
	return all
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
