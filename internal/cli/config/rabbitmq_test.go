package config

import (
	"strings"
	"testing"
)

// What is no settings of RabbitMQ's is called by its name.
func TestRabbitMQsOtherFiles(t *testing.T) {
	const print = "'warren serve --print-config' prints a TOML file with every setting"
	for _, x := range []struct{ name, file, text, want string }{
		{"environment", "rabbitmq-env.conf", "NODENAME=rabbit@host\n", "these are environment variables of RabbitMQ, which hold few settings; name the folder that has it with --config, or the file with RABBITMQ_CONF_ENV_FILE; " + print},
		{"definitions", "d.json", `{"rabbit_version": "3.10.8", "users": []}`, "this is a definitions file of RabbitMQ, which holds no settings; name it with --definitions-file; " + print},
	} {
		_, err := Load(Sources{File: x.file, Read: func(string) ([]byte, error) { return []byte(x.text), nil }})
		if want := x.file + ": " + x.want; err == nil || err.Error() != want {
			t.Errorf("%s:\n got %v\nwant %s", x.name, err, want)
		}
	}
	for text, want := range map[string]string{ // slips in a file of ours
		"heartbeat = 30":          "w.toml: unknown key heartbeat, did you mean limits.heartbeat?",
		"[limits]\nheartbeet = 1": "w.toml: unknown key limits.heartbeet, did you mean limits.heartbeat?",
		"[log]\nlevell = 'info'":  "w.toml: unknown key log.levell, did you mean log.level?",
		"listen = [":              "w.toml:1: …",
	} {
		_, err := Load(Sources{File: "w.toml", Read: func(string) ([]byte, error) { return []byte(text), nil }})
		if prefix, cut := strings.CutSuffix(want, "…"); err == nil || err.Error() != want && (!cut || !strings.HasPrefix(err.Error(), prefix)) {
			t.Errorf("%q:\n got %v\nwant %s", text, err, want)
		}
	}
}

func TestMemoryLimitTooSmall(t *testing.T) {
	for value, want := range map[string]string{
		"1MiB": "--memory-limit: 1MiB is out of range, it must be at least 2MiB", "2097151": "--memory-limit: 2097151 is out of range, it must be at least 2MiB", "2MiB": "", "1%": "",
	} {
		_, err := Load(Sources{Flags: map[string][]string{"memory-limit": {value}}})
		if got := ""; err != nil && err.Error() != want || err == nil && want != got {
			t.Errorf("%s: %v, want %q", value, err, want)
		}
	}
}
