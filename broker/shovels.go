package broker

import (
	"context"
	"crypto/rand"
	"reflect"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/mgmt"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
	"github.com/warrenmq/warren/internal/platform/clock"
)

// WithShovels returns a Config like c for a broker that runs the shovels in its parameters. It is for "warren serve";
// programs outside this module cannot use it, because shovel.Host is internal.
func WithShovels(c Config, start func(shovel.Host) shovel.Shovels) Config {
	c.startShovels = start
	return c
}

// InProcess returns a Config like c for a broker whose management API can show and change p. Like WithShovels, it is
// for "warren serve".
func InProcess(c Config, p mgmt.Process) Config {
	c.process = p
	return c
}

// startShovels lets the shovels begin. They log in as a user of their own, whose password nobody else knows.
func (b *Broker) startShovels(c *Config) {
	if c.startShovels == nil {
		return
	}
	var now Clock = clock.Machine{}
	if c.Clock != nil {
		now = c.Clock
	}
	const user = "none" // as RabbitMQ calls it
	password := rand.Text()
	b.users.Admit(password, auth.Identity{User: rights.User{Name: user, Grants: everything{}}})
	started := make(chan struct{})
	defer close(started)
	remove := func(e catalog.Entry) error {
		<-started // b.shovels is set
		return b.removeShovel(e)
	}
	b.shovels = c.startShovels(shovel.Host{
		Catalog: b.engine.Catalog, Remove: remove, Dial: b.Dial, User: user, Password: password, Hold: b.engine.HoldForShovels,
		ActAs: auth.ActAs, InMemory: c.Dir == "", HasClient: b.hasClient, Node: nodeName(), Logger: b.logger, Now: now.Now,
	})
}

// hasClient reports whether a client of this broker has a property with this text.
func (b *Broker) hasClient(property, text string) bool {
	for _, c := range b.engine.Connections() {
		if v, _ := c.Status().Properties.Get(property); v == text {
			return true
		}
	}
	return false
}

// removeShovel deletes a shovel that has finished.
func (b *Broker) removeShovel(e catalog.Entry) error {
	if now, ok := b.engine.Catalog().Get(e.Key); !ok || !reflect.DeepEqual(now, e.Value) {
		return nil
	}
	return settings{b}.ChangeCatalog(catalog.Change{Entry: catalog.Entry{Key: e.Key}, Delete: true})
}

// settings changes the catalogue, and tells the shovels.
type settings struct{ b *Broker }

// Catalog implements mgmt.Settings.
func (s settings) Catalog() *catalog.Catalog { return s.b.engine.Catalog() }

// ChangeCatalog implements mgmt.Settings.
func (s settings) ChangeCatalog(changes ...catalog.Change) error {
	err := s.b.engine.ChangeCatalog(changes...)
	s.b.shovelsChanged()
	return err
}

func (b *Broker) shovelsChanged() {
	if b.shovels != nil {
		b.shovels.Changed()
	}
}

// closeShovels ends the shovels while they can still acknowledge messages.
func (b *Broker) closeShovels(ctx context.Context) {
	if b.shovels != nil {
		b.shovels.Close(ctx)
	}
}

// everything grants all permissions.
type everything struct{}

// In implements rights.Grants.
func (everything) In(string, rights.Waits) rights.Access { return everything{} }

// Allows implements rights.Access.
func (everything) Allows(rights.Permission, exchange.DestKind, string) bool { return true }

// AllowsTopic implements rights.Access.
func (everything) AllowsTopic(rights.Permission, string, string) bool { return true }

// Impersonates implements rights.Access.
func (everything) Impersonates() bool { return true }
