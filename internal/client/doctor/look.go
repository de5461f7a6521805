package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/mgmt/checks"
)

// The checks are in a package of their own, which the broker uses too.
type (
	Look    = checks.Look
	Options = checks.Options
	Report  = checks.Report
)

// LookAt reads the state of a virtual host, or of all that the user may see if vhost is
// empty.
func LookAt(ctx context.Context, c *mgmtclient.Client, vhost string) (*Look, error) {
	l := &Look{}
	who, err := c.Whoami(ctx)
	if err != nil {
		return nil, err
	}
	l.Monitors = who.Monitors()
	if l.Overview, err = c.Overview(ctx); err != nil {
		return nil, err
	}
	if l.Overview.DisableStats {
		return nil, fmt.Errorf("%s has its statistics switched off (management.disable_stats), so there is nothing to check: switch them on", c.Address())
	}
	if l.Queues, err = c.Queues(ctx, vhost); err != nil {
		return nil, err
	}
	if l.Exchanges, err = c.Exchanges(ctx, vhost); err != nil {
		return nil, err
	}
	if l.Bindings, err = c.Bindings(ctx, vhost); err != nil {
		return nil, err
	}
	if l.Consumers, err = c.Consumers(ctx, vhost); err != nil {
		return nil, err
	}
	if l.Channels, err = c.Channels(ctx); err != nil {
		return nil, err
	}
	if vhost != "" {
		l.Channels = slices.DeleteFunc(l.Channels, func(ch mgmtclient.Channel) bool { return ch.VHost != vhost })
	}
	return l, nil
}

// Examine compares two looks. second may be nil if there was only one.
func Examine(first, second *Look, o Options) *Report {
	return checks.Examine(first, second, withNetworks(first, o))
}

// withNetworks adds the delay networks that package reliable declares on this server.
func withNetworks(l *Look, o Options) Options {
	o.Networks = nil
	for _, n := range networksFor(l.Overview.Product, l.Overview.Version) {
		o.Networks = append(o.Networks, n.Network)
	}
	return o
}
