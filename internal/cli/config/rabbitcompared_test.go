package config

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestEveryHonouredRestrictionIsCompared: a key that is honoured is in a file on which test/restrictions
// compares both brokers, unless there is a reason for it here.
func TestEveryHonouredRestrictionIsCompared(t *testing.T) {
	exempt := regexp.MustCompile(`^(` + strings.Join([]string{
		// They admit nobody.
		`log\..*|product\..*|default_queue_type|heartbeat|frame_max|channel_max|max_channels_per_connection|max_message_size`,
		`vm_memory_high_watermark\..*|disk_free_limit\..*|auth_ldap\.connection_pool_size`,
		// Their only effect is when something happens, or how long a client waits.
		`(handshake|consumer)_timeout|auth_(http|ldap)\.\w*timeout|auth_cache\.cache_(ttl|refusals)|(management|prometheus)\.\w+\.max_connections`,
		// They say what the page sends to the provider.
		`management\.oauth_(client_secret|scopes|\w+_endpoint_params\..*)`,
		// A value that asks for anything is refused, or has no effect.
		`.*\.(crl_check|client_renegotiation|secure_renegotiate)|(ssl_options|\w+\.ssl|.*\.ssl_opts)\.password`,
		`ssl_options|amqp_client\.ssl_options|auth_ldap\.servers|management\.(listener\.ssl_opts|cors\.allow_origins)|prometheus\.path`,
		`management\.(http\..*|definitions\..*|restrictions\..*|require_auth_for_api_reference)`,
		`credential_validator\..*|password_hashing_module|anonymous_login_user|runtime_parameters\..*|prevent_startup_if_node_was_reset`,
		`(queue|exchange)_types\..*|event_exchange\..*|deprecated_features\..*|cluster_formation\..*`,
		`channel_max_per_node|consumer_max_per_channel|channel_tx_message_max|vhost_max|cluster_(queue|exchange)_limit|ranch_connection_max`,
		// It is load_definitions by its old name. RabbitMQ 4.3.6 hangs at its start with it.
		`management\.load_definitions`,
		// STOMP: they admit nobody, or only bound sizes, times and numbers.
		`stomp\.(default_(nack_requeue|topic_exchange)|hide_server_info|login_timeout|max_frame_size\w*)`,
		`web_stomp\.(ws_frame|ws_opts\.(compress|max_frame_size)|hsts\.policy|max_connections)`,
		// They say "none", or give an address in another way than the file does.
		`stomp\.listeners\.(tcp|ssl)|web_stomp\.(allow_origins|port|(tcp|ssl)\.listener)`,
	}, "|") + `)$`)
	files, _ := filepath.Glob("../../../test/restrictions/testdata/*.conf")
	var compared []string
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range regexp.MustCompile(`(?m)^([a-z]\S*) = `).FindAllStringSubmatch(string(text), -1) {
			compared = append(compared, line[1])
		}
	}
	known, honoured := rabbitSettings(), 0
	for pattern := range strings.FieldsSeq(rabbitSchema) {
		key := regexp.MustCompile(`\$\w+`).ReplaceAllString(pattern, "1")
		if s := findRabbit(known, key); s == nil || s.set == nil || exempt.MatchString(key) {
			continue
		}
		honoured++
		words := strings.Split(pattern, ".")
		if one := (schema{words[0]: {words}}); !slices.ContainsFunc(compared, one.has) {
			t.Errorf("%s is honoured, and in no file of test/restrictions", pattern)
		}
	}
	if t.Logf("%d keys", honoured); honoured < 100 {
		t.Errorf("only %d keys are looked at", honoured)
	}
}
