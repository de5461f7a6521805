package config

import "strings"

// erlangKey returns the key that rabbitmq.conf has for an application or a term, or "" if it is
// the key of what contains the term, followed by the term's name.
func erlangKey(path string) string {
	const names = `
rabbitmq_management management
rabbitmq_management_agent management_agent
rabbitmq_prometheus prometheus
rabbitmq_web_dispatch http_dispatch
rabbitmq_event_exchange event_exchange
rabbitmq_trust_store trust_store
rabbitmq_auth_backend_cache auth_cache
rabbitmq_auth_backend_http auth_http
rabbitmq_auth_backend_ldap auth_ldap
rabbitmq_auth_backend_oauth2 auth_oauth2
rabbitmq_stomp stomp
rabbitmq_stomp.tcp_listeners stomp.listeners.tcp
rabbitmq_stomp.ssl_listeners stomp.listeners.ssl
rabbitmq_stomp.default_user.login stomp.default_user
rabbitmq_stomp.default_user.passcode stomp.default_pass
rabbitmq_web_stomp web_stomp
rabbitmq_web_stomp.tcp_config web_stomp.tcp
rabbitmq_web_stomp.ssl_config web_stomp.ssl
rabbitmq_web_stomp.cowboy_ws_opts web_stomp.ws_opts
rabbitmq_web_stomp.strict_transport_security web_stomp.hsts.policy
rabbit.tcp_listeners listeners.tcp
rabbit.ssl_listeners listeners.ssl
rabbit.num_tcp_acceptors num_acceptors.tcp
rabbit.num_ssl_acceptors num_acceptors.ssl
rabbit.product_name product.name
rabbit.product_version product.version
rabbit.permit_deprecated_features deprecated_features.permit
rabbit.classic_queue_default_version classic_queue.default_version
rabbit.classic_queues_enabled queue_types.classic.enabled
rabbit.quorum_queues_enabled queue_types.quorum.enabled
rabbit.stream_queues_enabled queue_types.stream.enabled
rabbit.local_random_exchange_enabled exchange_types.local_random.enabled
rabbit.definitions.local_path definitions.local.path
rabbit.definitions.url definitions.https.url
rabbit.definitions.hashing_algorithm definitions.hashing.algorithm
rabbit.definitions.ssl_options definitions.tls
rabbit.log.console.enabled log.console
rabbit.log.file.file log.file
rabbit.log.categories log
rabbitmq_management.tcp_config management.tcp
rabbitmq_management.tcp_config.cowboy_opts management.tcp
rabbitmq_management.ssl_config management.ssl
rabbitmq_management.ssl_config.cowboy_opts management.ssl
rabbitmq_management.ssl_config.ssl_opts management.ssl
rabbitmq_management.listener.cowboy_opts management.listener.server
rabbitmq_management.max_http_body_size management.http.max_body_size
rabbitmq_management.cors_allow_origins management.cors.allow_origins
rabbitmq_management.cors_max_age management.cors.max_age
rabbitmq_management.content_security_policy management.csp.policy
rabbitmq_management.strict_transport_security management.hsts.policy
rabbitmq_management.disable_management_stats management.disable_stats
rabbitmq_prometheus.tcp_config prometheus.tcp
rabbitmq_prometheus.tcp_config.cowboy_opts prometheus.tcp
rabbitmq_prometheus.ssl_config prometheus.ssl
rabbitmq_prometheus.ssl_config.cowboy_opts prometheus.ssl
rabbitmq_prometheus.ssl_config.ssl_opts prometheus.ssl
rabbitmq_auth_backend_http.ssl_hostname_verification auth_http.ssl_options.hostname_verification
rabbitmq_auth_backend_http.ssl_options.server_name_indication auth_http.ssl_options.sni
rabbitmq_auth_backend_ldap.ssl_hostname_verification auth_ldap.ssl_options.hostname_verification
rabbitmq_auth_backend_ldap.ssl_options.server_name_indication auth_ldap.ssl_options.sni
rabbitmq_auth_backend_ldap.pool_size auth_ldap.connection_pool_size
rabbitmq_auth_backend_ldap.vhost_access_query auth_ldap.queries.vhost_access
rabbitmq_auth_backend_ldap.resource_access_query auth_ldap.queries.resource_access
rabbitmq_auth_backend_ldap.topic_access_query auth_ldap.queries.topic_access
rabbitmq_auth_backend_ldap.tag_queries auth_ldap.queries.tags
rabbitmq_auth_backend_oauth2.extra_scopes_source auth_oauth2.additional_scopes_key
rabbitmq_auth_backend_oauth2.key_config auth_oauth2
rabbitmq_auth_backend_oauth2.key_config.peer_verification auth_oauth2.https.peer_verification
rabbitmq_auth_backend_oauth2.key_config.verify auth_oauth2.https.verify
rabbitmq_auth_backend_oauth2.key_config.cacertfile auth_oauth2.https.cacertfile
rabbitmq_auth_backend_oauth2.key_config.depth auth_oauth2.https.depth
rabbitmq_auth_backend_oauth2.key_config.hostname_verification auth_oauth2.https.hostname_verification
rabbitmq_auth_backend_oauth2.key_config.crl_check auth_oauth2.https.crl_check
rabbitmq_auth_backend_oauth2.key_config.fail_if_no_peer_cert auth_oauth2.https.fail_if_no_peer_cert
`
	if strings.ContainsAny(path, " \n") {
		return ""
	}
	_, rest, _ := strings.Cut(names, "\n"+path+" ")
	key, _, _ := strings.Cut(rest, "\n")
	return key
}

// idleTerm says why a term has no meaning here, for terms that rabbitmq.conf lacks or spells in
// another way. None of them restricts access. For all others it returns "".
func idleTerm(path string) (why string) {
	for _, group := range []struct{ why, paths string }{
		{noErlang, `kernel mnesia os_mon sysmon_handler ra aten osiris khepri rabbit_common rabbit.tcp_listen_options
			rabbit.credit_flow_default_credit rabbit.msg_store_credit_disc_bound rabbit.msg_store_io_batch_size
			rabbit.msg_store_file_size_limit rabbit.msg_store_index_module rabbit.msg_store_shutdown_timeout
			rabbit.queue_index_max_journal_entries rabbit.backing_queue_module rabbit.fhc_read_buffering
			rabbit.fhc_write_buffering rabbit.lazy_queue_explicit_gc_run_operation_threshold
			rabbit.queue_explicit_gc_run_operation_threshold rabbit.writer_gc_threshold rabbit.channel_tick_interval
			rabbit.channel_operation_timeout rabbit.mirroring_flow_control rabbit.disk_monitor_failure_retries
			rabbit.disk_monitor_failure_retry_interval rabbit.quorum_commands_soft_limit rabbit.forced_feature_flags_on_init
			rabbit.khepri_default_timeout rabbit.khepri_snapshot_interval rabbit.config_entry_decoder
			rabbit.mnesia_table_loading_timeout rabbit.halt_on_upgrade_failure
			rabbitmq_management.sample_retention_policies rabbitmq_management.management_db_cache_multiplier
			rabbitmq_management.process_stats_gc_timeout rabbitmq_management.stats_event_max_backlog
			rabbitmq_management_agent.force_fine_statistics rabbitmq_management_agent.rates_mode
			rabbitmq_auth_backend_cache.cache_module_args rabbitmq_shovel.defaults
			rabbitmq_stomp.tcp_listen_options rabbitmq_stomp.num_tcp_acceptors rabbitmq_stomp.num_ssl_acceptors rabbitmq_stomp.trailing_lf
			rabbitmq_web_stomp.num_tcp_acceptors rabbitmq_web_stomp.num_ssl_acceptors rabbitmq_web_stomp.cowboy_opts rabbitmq_web_stomp.sockjs_opts`},
		{"the log goes to standard error, or to --log-file, and log.level says how much", `lager sasl syslog rabbit.log_levels rabbit.log_root
			rabbit.log.syslog rabbit.log.exchange rabbit.log.journald rabbit.log.console.formatter rabbit.log.file.formatter
			rabbit.log.file.date rabbit.log.file.size rabbit.log.file.count`},
		{"warren has clusters of its own", `rabbit.cluster_nodes rabbit.cluster_formation rabbit.cluster_partition_handling
			rabbit.quorum_cluster_size autocluster rabbitmq_peer_discovery_aws rabbitmq_peer_discovery_consul
			rabbitmq_peer_discovery_etcd rabbitmq_peer_discovery_k8s`},
		{"warren does not speak this protocol", "rabbitmq_mqtt rabbitmq_web_mqtt rabbitmq_amqp1_0 rabbitmq_stream"},
		{"warren has no such plugin", "rabbitmq_federation rabbitmq_tracing rabbitmq_top"},
		{"warren announces properties of its own", "rabbit.server_properties"},
	} {
		for root := range strings.FieldsSeq(group.paths) {
			if isUnder(path, root) {
				return group.why
			}
		}
	}
	return ""
}
