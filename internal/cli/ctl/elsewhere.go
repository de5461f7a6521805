package ctl

import "strings"

// Elsewhere returns the verbs of RabbitMQ's tools that warren ctl does not have. For each it
// says what to do instead, or why there is nothing to do.
func Elsewhere() map[string]string {
	all := map[string]string{}
	for _, group := range []struct{ why, verbs string }{
		{"the service manager starts and stops the broker: systemctl stop, or SIGTERM to warren serve", "shutdown stop"},
		{"stop the broker and delete its data directory", "reset force_reset"},

		{"warren cluster add brings a node into a cluster", "join_cluster"},
		{"warren cluster recover begins a cluster anew with the last node that has data", "force_boot force_standalone_khepri_boot"},
		{"warren cluster status shows the state of every node", `discover_peers metadata_store_status stream_status coordinator_status
			check_if_new_quorum_queue_replicas_have_finished_initial_sync`},
		{"one node leads the cluster for all queues: warren cluster transfer lets another one lead", "transfer_leadership"},
		{"every node of a cluster has all queues and streams: warren cluster add and remove change the nodes", "grow_to_count add_replica delete_replica"},
		{"nothing to do: the broker takes care of it by itself", "force_checkpoint reclaim_quorum_memory restart_stream set_channel_interceptor_priorities"},
		{"nothing to do: it has no effect in RabbitMQ either", "rename_cluster_node update_cluster_nodes hipe_compile"},
		{"all nodes of a cluster are alike", "change_cluster_node_type"},
		{"mirrored queues ended with RabbitMQ 3.13; in a cluster, every queue is on all nodes", `remove_classic_queue_mirroring_from_policies
			list_policies_with_classic_queue_mirroring list_operator_policies_with_classic_queue_mirroring sync_queue cancel_sync_queue
			check_if_cluster_has_classic_queue_mirroring_policy check_if_node_is_mirror_sync_critical await_online_synchronized_mirror`},

		{"there is no Erlang here; report collects what the broker knows about itself", `eval eval_file exec maybe_stuck observer remote_shell
			runtime_thread_stats erlang_version list_channel_interceptors`},
		{"there is no Erlang cookie here: tools need a user and a password, with --url or --api", "erlang_cookie_hash erlang_cookie_sources"},
		{"the operating system's tools show it, such as ps, ip and getent; environment prints the broker's configuration",
			"command_line_arguments os_env resolver_info resolve_hostname list_network_interfaces"},
		{"export_definitions prints everything that is defined", "schema_info"},

		{"passwords are in the configuration as hashes, which warren hash-password makes; nothing else there is encrypted",
			"decode decrypt_conf_value encode encrypt_conf_value list_ciphers list_hashes"},
		{"openssl s_client shows what a listener offers", "certificates cipher_suites tls_versions"},
		{"the broker trusts the authorities in the file of tls.client_ca, and reads it again when it changes", "list_trust_store_certificates refresh_trust_store"},
		{"the broker fetches the keys from the token provider, and again when a token names an unknown key", "add_signing_key add_uaa_key"},
		{"answers of the HTTP server are forgotten after auth_cache.cache_ttl, by default 15 seconds", "clear_auth_backend_cache"},
		{"the log has each refused login with the client's address", "enable_auth_attempt_source_tracking disable_auth_attempt_source_tracking"},

		{"the broker always watches the disk; set_disk_free_limit 0 blocks publishers only when hardly any space is left",
			"activate_free_disk_space_monitoring deactivate_free_disk_space_monitoring"},
		{"warren get --requeue shows the first message", "peek"},
		{"the metric rabbitmq_message_size_bytes has them", "message_size_stats"},
		{"use is_running, which has the opposite status", "is_booting"},
		{"list_bindings shows the share of each queue, which is the routing key of its binding", "consistent_hash_exchange_ring_state"},

		{"there is no federation here; a shovel moves messages between brokers: set_parameter shovel, and shovel_status", "federation_status restart_federation_link"},
		{"clients speak AMQP 0-9-1 or STOMP here, also those of streams: see list_connections and list_consumers", `list_mqtt_connections list_web_mqtt_connections
			list_amqp10_connections list_stream_connections list_stream_consumers list_stream_publishers
			list_stream_consumer_groups list_stream_group_consumers activate_stream_consumer decommission_mqtt_node`},
		{"there are no super streams here; an exchange of type x-consistent-hash distributes messages over streams", "add_super_stream delete_super_stream"},
		{"GET /api/queues/VHOST/STREAM has the positions of named consumers, as consumer_positions", "list_stream_tracking"},
		{"consume with a new name (x-stream-consumer), which begins at x-stream-offset", "reset_offset"},
		{"set_policy with max-age or max-length-bytes limits streams", "set_stream_retention_policy"},
		{"warren completion makes the shell complete commands", "autocomplete"},
	} {
		for _, verb := range strings.Fields(group.verbs) {
			all[verb] = group.why
		}
	}
	return all
}
