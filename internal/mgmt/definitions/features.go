package definitions

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Features describes what is in use on a RabbitMQ and does not appear in a definitions
// file.
type Features struct {
	Nodes     int
	Plugins   []string
	Listeners []string       // protocols, as named by the management API
	Clients   map[string]int // connections by protocol
}

// Kinds of remarks about features.
const (
	plugin   = "plugin"
	protocol = "protocol"
	cluster  = "cluster"
)

// Missing returns the features that this broker does not have, and what that means for
// their users.
func Missing(f Features) (remarks []Remark) {
	add := func(kind, name, why string) {
		remarks = append(remarks, Remark{Kind: kind, Name: name, Outcome: NotHere, Why: why})
	}
	if f.Nodes > 1 {
		add(cluster, fmt.Sprint(f.Nodes, " nodes"), "the nodes do not come along: a cluster of this broker has its own configuration")
	}
	for _, name := range slices.Sorted(slices.Values(f.Plugins)) {
		if why, ok := MissingPlugin(name); ok {
			add(plugin, name, why)
		} else if p, ok := ProtocolPlugins()[name]; ok {
			remarks = append(remarks, Remark{Kind: plugin, Name: name, Outcome: Ignored, Why: p.HowToEnable(name)})
		}
	}
	for _, name := range slices.Sorted(slices.Values(f.Listeners)) {
		if !spoken(name) {
			add(protocol, name, "no listener here speaks it")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.Clients)) {
		if name != "AMQP 0-9-1" && name != "AMQP 0-9" && !strings.HasPrefix(name, "Direct ") && !strings.Contains(name, "STOMP") {
			add(protocol, name, fmt.Sprintf("%d clients are connected with it and cannot be here", f.Clients[name]))
		}
	}
	return remarks
}

// spoken reports whether this broker has a counterpart for a listener of RabbitMQ, or needs
// none because the listener is only for RabbitMQ's own nodes and tools.
func spoken(listener string) bool {
	return slices.Contains([]string{"amqp", "amqp/ssl", "http", "https", "clustering", "http/prometheus", "https/prometheus",
		"stomp", "stomp/ssl", "http/web-stomp", "https/web-stomp"}, listener)
}

// BuiltInPlugins returns the plugins of RabbitMQ whose functions are part of this broker.
func BuiltInPlugins() []string {
	return []string{
		"rabbitmq_management", "rabbitmq_management_agent", "rabbitmq_web_dispatch", "rabbitmq_prometheus", "rabbitmq_top", "rabbitmq_event_exchange",
		"rabbitmq_auth_mechanism_ssl", "rabbitmq_auth_backend_http", "rabbitmq_auth_backend_oauth2", "rabbitmq_auth_backend_cache", "rabbitmq_shovel",
		"rabbitmq_shovel_management", "rabbitmq_consistent_hash_exchange", "rabbitmq_random_exchange", "rabbitmq_recent_history_exchange",
		"rabbitmq_delayed_message_exchange", "rabbitmq_message_deduplication", "rabbitmq_auth_backend_ldap",
	}
}

// ProtocolPlugin is a plugin of RabbitMQ whose protocol is part of this broker, and off until it has a listener.
type ProtocolPlugin struct {
	Listeners []string // their protocols, as the management API names them
	variable  string
}

// ProtocolPlugins returns them by name.
func ProtocolPlugins() map[string]ProtocolPlugin {
	return map[string]ProtocolPlugin{
		"rabbitmq_stomp":     {[]string{"stomp", "stomp/ssl"}, "WARREN_STOMP_LISTEN=:61613"},
		"rabbitmq_web_stomp": {[]string{"http/web-stomp", "https/web-stomp"}, "WARREN_WEB_STOMP_LISTEN=:15674"},
	}
}

// HowToEnable says so for the plugin of that name.
func (p ProtocolPlugin) HowToEnable(name string) string {
	return "its protocol is built in: to open its port, start the broker with " + p.variable + ", or with " + name + " in the file enabled_plugins"
}

// UnneededPlugins returns the plugins of RabbitMQ that nobody misses here, although there is nothing like
// them, each with the reason.
func UnneededPlugins() map[string]string {
	all := map[string]string{"rabbitmq_aws": "only other plugins of RabbitMQ use it"}
	for _, name := range []string{"aws", "common", "consul", "dns", "etcd", "k8s"} {
		all["rabbitmq_peer_discovery_"+name] = discovery
	}
	return all
}

const discovery = "the nodes of a cluster are in its configuration"

// MissingPlugin reports whether a plugin of RabbitMQ has no counterpart here, and what that
// means for its users.
func MissingPlugin(name string) (why string, missing bool) {
	// The last ones are libraries, which RabbitMQ lists among the plugins.
	if slices.Contains(BuiltInPlugins(), name) || slices.Contains([]string{"amqp_client", "cowboy", "cowlib", "oauth2_client", "prometheus"}, name) {
		return "", false
	}
	if _, ok := ProtocolPlugins()[name]; ok {
		return "", false
	}
	name = strings.TrimPrefix(name, "rabbitmq_")
	switch name {
	case "sharding":
		return "no queues are made for shards; exchanges of type x-modulus-hash work", true
	case "jms_topic_exchange", "rtopic_exchange":
		return "its exchange types do not exist here; exchanges of them are kept and route nothing", true
	case "shovel_prometheus", "federation", "federation_management", "federation_prometheus":
		return "there are shovels here, but no federation; the parameters are kept", true
	case "mqtt", "web_mqtt", "web_mqtt_examples", "stream", "stream_management", "amqp1_0":
		return "its protocol is not spoken here", true
	case "web_stomp_examples":
		return "there are no example pages; STOMP over WebSocket works", true
	case "trust_store":
		return "put the certificates of the authorities that you trust into the file of tls.client_ca; the broker reads it again when it changes", true
	case "tracing":
		return "it writes no files; warren ctl trace_on copies messages to the exchange amq.rabbitmq.trace", true
	}
	if strings.HasPrefix(name, "peer_discovery_") {
		return discovery, true
	}
	return "there is no such plugin here", true
}
