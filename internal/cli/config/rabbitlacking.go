package config

import (
	"math"
	"strings"
)

// rabbitRefused returns the keys that restrict or protect something in a way that warren cannot.
// Most have a value that asks for nothing, and that one is accepted.
func rabbitRefused() []rabbitSetting {
	const (
		noValidator = "warren does not check how strong a password is: check that where passwords are made"
		noLimit     = refusal("warren has no such limit: use the limits of virtual hosts and users, or max_connections")
		alone       = "warren does not join RabbitMQ's clusters, and the nodes would be separate brokers: set up a cluster of its own with --cluster-nodes"
	)
	all := []rabbitSetting{
		{key: "credential_validator.validation_backend", set: only("rabbit_credential_validator_accept_everything", refusal(noValidator))},
		{key: "credential_validator.*", refuse: noValidator},
		{key: "password_hashing_module", set: only("rabbit_password_hashing_sha256",
			refusal("warren hashes new passwords with SHA-256, and checks imported hashes of any kind: remove this line"))},
		{key: "anonymous_login_user", set: only("none", noEffect("warren has no anonymous logins"))},
		{key: "default_users.*", refuse: "warren does not add users to new virtual hosts: put them into a definitions file"},
		{key: "default_policies.*", refuse: "warren does not add policies to new virtual hosts: set an operator policy in each"},
		{key: "default_limits.*", refuse: "warren does not add limits to new virtual hosts: set the limits of each"},
		{key: "runtime_parameters.limits.*", set: only("infinity", noLimit)},
		{key: "trust_store.*", refuse: "warren has no list of trusted client certificates: trust their authority with ssl_options.cacertfile"},
		{key: "amqp_client.ssl_options", set: none},
		{key: "amqp_client.ssl_options.*", refuse: "a shovel takes its options for TLS from its URI: add cacertfile, certfile and keyfile there"},
		{key: "prevent_startup_if_node_was_reset", set: only("false", refusal("warren starts on an empty data directory: check for the directory's files before the start"))},
		{key: "queue_types.*", set: only("true", refusal("warren cannot turn a type of queue off: limit who may declare with permissions"))},
		{key: "exchange_types.*", set: only("true", refusal("warren cannot turn a type of exchange off: limit who may declare with permissions"))},
		{key: "event_exchange.vhost", set: only("/", refusal("the events are in the virtual host /, for all who may read amq.rabbitmq.event there: check their permissions"))},
		{key: "event_exchange.protocol", set: only("amqp_0_9_1", noEffect("events have the format of AMQP 0-9-1"))},
		{key: "deprecated_features.permit.*", set: func(_ *rabbitConf, feature, value string) error {
			permit := false
			switch err := setTruth(&permit, value); {
			case err != nil:
				return err
			case feature != "global_qos" && feature != "transient_nonexcl_queues":
				return noEffect("warren has no switch for this feature")
			case !permit:
				return refusal("warren always permits this feature: remove this line")
			}
			return nil
		}},
		{key: "cluster_formation.classic_config.nodes.*", set: func(r *rabbitConf, _, _ string) error {
			if r.nodes++; r.nodes > 1 {
				return refusal(alone)
			}
			return noEffect(ownCluster)
		}},
		{key: "cluster_formation.target_cluster_size_hint", set: func(_ *rabbitConf, _, value string) error {
			if n, err := parseInt(value, 0, math.MaxInt32); err != nil || n <= 1 {
				return err
			}
			return refusal(alone)
		}},
	}
	for key := range strings.FieldsSeq("channel_max_per_node consumer_max_per_channel channel_tx_message_max vhost_max cluster_queue_limit cluster_exchange_limit ranch_connection_max") {
		all = append(all, rabbitSetting{key: key, set: only("infinity", noLimit)})
	}
	return all
}

const ownCluster = "warren has clusters of its own"

// rabbitIgnored returns the keys that have no meaning here. Those of a protocol that warren does
// not speak restrict nothing, because there is no such listener.
func rabbitIgnored() (all []rabbitSetting) {
	for _, group := range []struct{ why, keys string }{
		{ownCluster, `cluster_formation.* cluster_partition_handling cluster_partition_handling.* cluster_keepalive_interval net_ticktime
			distribution.* queue_master_locator queue_leader_locator mirroring_sync_batch_size mirroring_sync_max_throughput delegate_count
			aws.* stream.replication.*`},
		{"warren does not take names and tags from this file", "cluster_name cluster_tags.* node_tags.*"},
		{"warren does not speak this protocol", `mqtt.* web_mqtt.* amqp1_0.* amqp10_client.* stream.*
			session_max_per_connection link_max_per_session`},
		{"warren has no such plugin", "federation.* tracing.* message_interceptors.* channel_interceptor.*"},
		{"warren's shovels have no such setting", "shovel.*"},
		{"warren has no anonymous logins", "anonymous_login_pass"},
		{"warren has storage of its own, all of it in its data directory", `raft.* mnesia_table_loading_retry_timeout
			mnesia_table_loading_retry_limit metadata_store.* msg_store_file_size_limit queue_index_embed_msgs_below classic_queue.* quorum_queue.*
			message_store_shutdown_timeout vhost_restart_strategy stream.data_dir stream.read_ahead stream.read_ahead_limit`},
		{"warren does this by itself", `num_acceptors.* tcp_listen_options tcp_listen_options.* socket_writer.* listeners.startup_delay initial_frame_max
			vm_memory_high_watermark_paging_ratio vm_memory_calculation_strategy memory_monitor_interval total_memory_available_override_value
			credit_flow_default_credit consumer_disconnected_timeout`},
		{"this is about Erlang's runtime", `background_gc_enabled background_gc_target_interval erlang.* sysmon_handler.* hipe_compile
			default_worker_pool_size credentials_obfuscation.* ssl_options.bypass_pem_cache ssl_options.log_level`},
		{"warren shows addresses, not host names", "reverse_dns_lookups"},
		{"handshake_timeout bounds the handshake of TLS, too", "ssl_handshake_timeout"},
		{"warren does not speak SSL 3", "ssl_allow_poodle_attack"},
		{"only crl_check would use it", "ssl_options.crl_sources.*"},
		{"warren has no message of the day", "motd_file"},
		{"warren's statistics have no such setting", `collect_statistics collect_statistics_interval management_agent.* management.delegate_count
			management.db_cache_multiplier management.disable_stats management.enable_queue_totals management.rates_mode
			management.sample_retention_policies.* prometheus.filter_aggregated_queue_metrics_pattern`},
		{"metrics for each object are at /metrics/per-object", "prometheus.return_per_object_metrics"},
		{"warren writes no access log", "management.http_log_dir http_dispatch.access_log_dir"},
	} {
		for key := range strings.FieldsSeq(group.keys) {
			all = append(all, rabbitSetting{key: key, why: group.why})
		}
	}
	return all
}
