package ctl

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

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
	names := c.args[1:]
	switch action := c.arg(0); action {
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

func (c *call) listPlugins() error {
	pattern, err := regexp.Compile(c.arg(1))
	if err != nil {
		return c.usage("%q is not a regular expression: %v", c.arg(1), err)
	}
	names := slices.AppendSeq(definitions.BuiltInPlugins(), maps.Keys(definitions.UnneededPlugins()))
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
