package config

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/platform/erlterm"
)

// readPlugins names the enabled plugins that the broker lacks. It closes the ports of those that
// are not enabled, unless a setting asks for them: RabbitMQ does not open them either. Those for
// STOMP open their ports.
func (f *rabbitFiles) readPlugins() error {
	place, plugins, err := f.enabledPlugins()
	if place == "" || err != nil {
		return err
	}
	management, metrics := false, false
	implied := map[string]string{} // values of settings, by key
	for _, name := range plugins {
		management = management || strings.HasSuffix(name, "_management") || name == "rabbitmq_top" || name == "rabbitmq_tracing"
		metrics = metrics || strings.HasSuffix(name, "_prometheus")
		maps.Copy(implied, pluginListeners(name))
		switch {
		case name == "rabbitmq_stomp", name == "rabbitmq_web_stomp":
		case name == "rabbitmq_trust_store":
			f.c.refuse(place, name, "warren has no list of trusted certificates; let clients in by a CA of their own, with ssl_options.cacertfile")
		case slices.Contains(authBackendNames(), strings.TrimPrefix(name, "rabbitmq_auth_backend_")):
		case !slices.Contains(definitions.BuiltInPlugins(), name):
			f.note(place, name, cmp.Or(definitions.UnneededPlugins()[name], "warren has no such plugin"))
		}
	}
	if !management {
		implied["management"] = off
	}
	if !metrics {
		// The port of the management API would show the names of all queues without a login.
		implied["metrics"], implied["metrics_apart"] = off, "true"
	}
	for _, s := range Settings() {
		if value, ok := implied[s.Key]; ok && !f.c.Named(s.Key) {
			if err := f.c.apply(s, []string{value}, place); err != nil {
				return err
			}
		}
	}
	return nil
}

// ChangePlugins rewrites enabled_plugins, as rabbitmq-plugins does. Without that file, change gets the
// plugins of RabbitMQ's image.
func ChangePlugins(src Sources, change func(enabled []string) []string) error {
	f := newRabbitFiles(&Config{}, src)
	if err := f.readEnvFile(); err != nil {
		return err
	}
	place, plugins, err := f.enabledPlugins()
	switch {
	case err != nil:
		return err
	case place == "":
		plugins = []string{"rabbitmq_management", "rabbitmq_prometheus"}
	}
	changed := slices.Compact(slices.Sorted(slices.Values(change(slices.Clone(plugins)))))
	if slices.Sort(plugins); slices.Equal(changed, plugins) {
		return nil
	}
	if place == rabbitPrefix+"ENABLED_PLUGINS" {
		return fmt.Errorf("%s says which plugins are enabled: change that", place)
	}
	name := cmp.Or(f.variable("ENABLED_PLUGINS_FILE"), filepath.Join(f.dir, "enabled_plugins"))
	return os.WriteFile(name, []byte("["+strings.Join(changed, ",")+"].\n"), 0o644) // in place, because it is often a mount
}

// enabledPlugins returns an empty place if nothing says which plugins are enabled.
func (f *rabbitFiles) enabledPlugins() (place string, plugins []string, err error) {
	if list := f.variable("ENABLED_PLUGINS"); list != "" {
		return rabbitPrefix + "ENABLED_PLUGINS", strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(`, "`, r) }), nil
	}
	name := f.find("ENABLED_PLUGINS_FILE", "enabled_plugins")
	if name == "" {
		return "", nil, nil
	}
	text, err := f.text(name)
	if err != nil {
		return "", nil, err
	}
	list, err := parseErlangList(name, withNewlines(text))
	if err != nil {
		return "", nil, err
	}
	for _, t := range list {
		if t.Kind != erlterm.Atom {
			return "", nil, fmt.Errorf("%s:%d: want the name of a plugin, such as rabbitmq_management", name, t.Line)
		}
		plugins = append(plugins, t.Text)
	}
	return name, plugins, nil
}
