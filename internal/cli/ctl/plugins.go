package ctl

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"

	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/cli/local"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	brokerstatus "github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
)

func pluginFlags() []flag {
	return []flag{
		{name: "minimal", short: "m", isSwitch: true, usage: "list: names only"},
		{name: "enabled", short: "E", isSwitch: true, usage: "without effect: all plugins that are here are enabled"},
		{name: "implicitly-enabled", short: "e", isSwitch: true, usage: "without effect"},
		{name: "verbose", short: "v", isSwitch: true, usage: "without effect"},
		{name: "all", isSwitch: true, usage: "disable: all plugins"},
		{name: "online", isSwitch: true, usage: "without effect"},
		{name: "offline", isSwitch: true, usage: "without effect"},
	}
}

// plugins answers the commands of rabbitmq-plugins, so that scripts that enable plugins go
// on working. What some plugins of RabbitMQ do is part of this broker. They count as
// enabled, so that Ansible sees nothing to change. So do plugins that nobody needs here.
func plugins(c *call) error {
	action, names := c.arg(0), c.args[1:]
	if slices.Contains([]string{"enable", "set", "disable"}, action) && local.InImage() && !local.Usual().BrokerRuns(c.ctx()) {
		return c.preparePlugins(action, names)
	}
	switch action {
	case "list":
		return c.listPlugins()
	case "enable", "set", "is_enabled":
		var failed []error
		unneeded := definitions.UnneededPlugins()
		for _, name := range names {
			if why := unneeded[name]; why != "" {
				if err := c.say("%s is not needed here: %s", name, why); err != nil {
					return err
				}
			} else if why, missing := definitions.MissingPlugin(name); missing {
				failed = append(failed, fmt.Errorf("plugin %s is not here: %s", name, why))
			} else if p, ok := definitions.ProtocolPlugins()[name]; ok && !c.listensFor(p) {
				failed = append(failed, fmt.Errorf("plugin %s is not enabled: %s", name, p.HowToEnable(name)))
			}
		}
		if err := errors.Join(failed...); err != nil {
			return err
		}
		if slices.ContainsFunc(names, func(name string) bool { return unneeded[name] == "" }) {
			return c.say("what these plugins do is part of the broker")
		}
		return nil
	case "disable":
		for name, p := range definitions.ProtocolPlugins() {
			if slices.Contains(names, name) && c.listensFor(p) {
				return fmt.Errorf("plugin %s stays enabled: to close its port, restart the broker without its listener", name)
			}
		}
		return c.say("nothing was changed: what the plugins here do is part of the broker")
	case "directories":
		return c.say("there are no folders for plugins: what they do is part of the broker")
	case "help":
		return c.cmd.Help()
	case "version":
		return c.line(brokerstatus.DefaultVersion)
	default:
		return c.usage("ACTION is list, is_enabled, enable, disable or set, not %q", action)
	}
}

// preparePlugins is for the command of a container that enables plugins and then starts the broker. The
// broker opens ports by that list, and names what it lacks.
func (c *call) preparePlugins(action string, names []string) error {
	for _, name := range names {
		if !regexp.MustCompile(`^[a-z]\w*$`).MatchString(name) {
			return c.usage("%q is not the name of a plugin", name)
		}
	}
	// Most plugins work whether or not they are in the list. Leaving them out spares a user who cannot write it.
	counting := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, missing := definitions.MissingPlugin(name)
		return !missing && !regexp.MustCompile(`_(management|top|prometheus|stomp)$`).MatchString(name)
	})
	err := config.ChangePlugins(config.Sources{Getenv: os.LookupEnv, RabbitDir: local.RabbitFiles}, func(enabled []string) []string {
		switch {
		case action == "enable":
			return append(enabled, counting...)
		case action == "set" || c.is("all"):
			return counting
		}
		return slices.DeleteFunc(enabled, func(name string) bool {
			needsManagement := regexp.MustCompile(`_(management|top|tracing)$`).MatchString(name)
			return slices.Contains(names, name) || needsManagement && slices.Contains(names, "rabbitmq_management")
		})
	})
	if err != nil {
		return fmt.Errorf("the list of plugins cannot be changed: %w", err)
	}
	return c.say("the broker reads the list of plugins when it starts, and names those that it lacks")
}

// listensFor reports whether a broker answers, and has a listener of the plugin's protocol.
func (c *call) listensFor(p definitions.ProtocolPlugin) bool {
	if c.api == nil && c.connect() != nil {
		return false
	}
	all, _ := c.listeners()
	return slices.ContainsFunc(all, func(l mgmtclient.Object) bool { return slices.Contains(p.Listeners, l.Text("protocol")) })
}

func (c *call) listPlugins() error {
	pattern, err := regexp.Compile(c.arg(1))
	if err != nil {
		return c.usage("%q is not a regular expression: %v", c.arg(1), err)
	}
	names := slices.AppendSeq(definitions.BuiltInPlugins(), maps.Keys(definitions.UnneededPlugins()))
	for name, p := range definitions.ProtocolPlugins() {
		if pattern.MatchString(name) && c.listensFor(p) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if !pattern.MatchString(name) {
			continue
		}
		if !c.is("minimal") {
			name = "[E*] " + name
		}
		if err := c.line(name); err != nil {
			return err
		}
	}
	return nil
}
