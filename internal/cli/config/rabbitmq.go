package config

import (
	"path/filepath"
	"strings"
)

// rabbitFile recognizes other kinds of RabbitMQ files, and says what to do with them. It
// returns "" for any other text.
func rabbitFile(name, text string) string {
	const settings = "'warren serve --print-config' prints a TOML file with every setting"
	switch start := firstLine(text); {
	case strings.HasPrefix(start, "{") && (strings.Contains(text, `"rabbit_version"`) || strings.Contains(text, `"rabbitmq_version"`) || strings.Contains(text, `"exchanges"`)):
		return "this is a definitions file of RabbitMQ, which holds no settings; name it with --definitions-file; " + settings
	case strings.HasPrefix(start, "RABBITMQ_"), strings.HasPrefix(start, "NODENAME"), filepath.Base(name) == "rabbitmq-env.conf":
		return "these are environment variables of RabbitMQ, which hold few settings; name the folder that has it with --config, or the file with RABBITMQ_CONF_ENV_FILE; " + settings
	}
	return ""
}

// firstLine returns the first line that is neither empty nor a comment.
func firstLine(text string) string {
	for l := range strings.Lines(strings.TrimPrefix(text, byteOrderMark)) {
		if l = strings.TrimSpace(l); l != "" && l[0] != '%' && l[0] != '#' {
			return l
		}
	}
	return ""
}

// isErlang tells a list of Erlang tuples from the [table] of a TOML file.
func isErlang(text string) bool {
	rest, list := strings.CutPrefix(firstLine(text), "[")
	rest = strings.TrimSpace(rest)
	return list && (rest == "" || rest[0] == '{' || rest[0] == '%' || strings.HasPrefix(rest, "]."))
}
