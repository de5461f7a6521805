package config

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestSchemaIsRabbitMQs compares the list of keys with the schema files in the folder of plugins
// that WARREN_RABBITMQ_SCHEMAS names. With WARREN_RECORD=1 it writes the list.
func TestSchemaIsRabbitMQs(t *testing.T) {
	dir := os.Getenv("WARREN_RABBITMQ_SCHEMAS")
	if dir == "" {
		t.Skip("WARREN_RABBITMQ_SCHEMAS does not name RabbitMQ's folder of plugins")
	}
	find := func(pattern, name string) [][]string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(pattern).FindAllStringSubmatch(regexp.MustCompile(`(?m)^\s*%.*`).ReplaceAllString(string(text), ""), -1)
	}
	const mapping = `\{\s*(?:mapping|alias),\s*"([^"]+)"`
	files, _ := filepath.Glob(filepath.Join(dir, "*/priv/schema/*.schema"))
	var keys []string
	for _, file := range files {
		for _, m := range find(mapping, file) {
			keys = append(keys, m[1])
		}
		for _, include := range find(`(?s)\{include_partial,\s*\{(\w+),\s*"(\w+)"\},\s*\[\{prefix,\s*"([^"]+)"\}(.*?)\]\}\.`, file) {
			partial, _ := filepath.Glob(filepath.Join(dir, include[1]+"-*/priv/schema", include[2]+".partial"))
			if len(partial) != 1 {
				t.Fatalf("%s includes %s, which is in %v", file, include[2], partial)
			}
			for _, m := range find(mapping, partial[0]) {
				keys = append(keys, include[3]+"."+m[1])
			}
			if strings.Contains(include[4], "disable_with") {
				keys = append(keys, include[3])
			}
		}
	}
	slices.Sort(keys)
	if keys = slices.Compact(keys); len(keys) < 900 {
		t.Fatalf("%s has only %d keys", dir, len(keys))
	}
	if os.Getenv("WARREN_RECORD") != "" {
		if err := os.WriteFile("rabbitschema.txt", []byte(strings.Join(keys, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	listed := strings.Fields(rabbitSchema)
	for _, key := range slices.Concat(keys, listed) {
		if slices.Contains(keys, key) != slices.Contains(listed, key) {
			t.Errorf("%s is in only one of RabbitMQ's schema and rabbitschema.txt", key)
		}
	}
}

// TestEveryKeyHasAClass also makes sure that a key which sounds like a restriction is without
// meaning only for a reason that is listed here.
func TestEveryKeyHasAClass(t *testing.T) {
	guarding := regexp.MustCompile(`ssl|tls|auth|pass|secret|verify|cert|crl|cipher|user|permi|restrict|limit|max|allow|disable|require|polic|prevent|\.ip$`)
	harmless := regexp.MustCompile(`^(` + strings.Join([]string{
		// There is no such listener, client or file.
		`(web_)?mqtt\.|stream\.|amqp1_?0|(session|link)_max|cluster_formation\.|distribution\.|tracing\.|log\.|definitions\.(tls|https)\.`,
		`anonymous_login_pass|ssl_allow_poodle_attack|ssl_options\.crl_sources`,
		// These tune, and admit nobody.
		`raft\.|quorum_queue\.|mnesia_|mirroring_|shovel\.|credentials_obfuscation\.|initial_frame_max|num_acceptors|ssl_handshake_timeout`,
		`management(_agent)?\.(disable_(stats|metrics)|sample_retention)|management\.cors\.`,
		`.*\.(max_keepalive|backlog|compress|\w+_timeout|honor_\w+_order|dh|dhfile|log_alert|log_level|bypass_pem_cache)$`,
		`(web_)?stomp\.num_acceptors|web_stomp\.cowboy_opts\.`,
		// The broker is as strict as any value of these, or they only say how the page finds the provider.
		`auth_cache\.cache_module|auth_http\.authorization_failure_disclosure|auth_ldap\.(log|ssl_options|connection_pool_size)$`,
		`auth_\w+\.(ssl_options|https)\.(client_renegotiation|secure_renegotiate|reuse_sessions|fail_if_no_peer_cert|hostname_verification)$`,
		`auth_oauth2\.(require_exp|resource_server_type|\w+_endpoint)$|management\.oauth_(enabled|provider_url|response_type|initiated_logon_type|metadata_url)$`,
	}, "|") + `)`)
	known := rabbitSettings()
	for pattern := range strings.FieldsSeq(rabbitSchema + formerKeys) {
		key := regexp.MustCompile(`\$\w+`).ReplaceAllString(pattern, "1")
		switch s := findRabbit(known, key); {
		case s == nil:
			t.Errorf("%s has no class", pattern)
		case s.why != "" && guarding.MatchString(key) && !harmless.MatchString(key):
			t.Errorf("%s may restrict something, and is ignored: %s", pattern, s.why)
		}
	}
}
