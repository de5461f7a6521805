package broker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// PutUser adds a user, or replaces the one with the same name. With a data directory the change is
// durable when PutUser returns. The user's connections stay open, except those to virtual hosts
// that the user can no longer open. If u is invalid, the error says why.
func (b *Broker) PutUser(u User) error {
	entries, err := u.entries(nil)
	if err != nil {
		return err
	}
	changes := []catalog.Change{{Entry: entries[0]}}
	for _, e := range b.engine.Catalog().Of(catalog.Permissions) {
		if e.Name == u.Name { // those that are still in u.VHosts are added again below
			changes = append(changes, catalog.Change{Entry: e, Delete: true})
		}
	}
	for _, e := range entries[1:] {
		changes = append(changes, catalog.Change{Entry: e})
	}
	return b.change(changes...)
}

// DeleteUser deletes a user and closes its connections. It returns nil if there is no such user. A
// user that is in Config.Users stays deleted after a restart, until its entry there is edited.
func (b *Broker) DeleteUser(name string) error {
	return b.change(catalog.Change{Entry: catalog.Entry{Key: catalog.Key{Kind: catalog.Users, Name: name}}, Delete: true})
}

// AddVHost adds a virtual host. It returns nil if the virtual host exists already.
func (b *Broker) AddVHost(name string) error {
	e := catalog.VHost{DefaultQueueType: b.defaultQueueType}.Entry(name)
	if _, ok := b.engine.Catalog().Get(e.Key); ok {
		return nil
	}
	return b.change(catalog.Change{Entry: e})
}

// DeleteVHost deletes a virtual host with everything in it, and closes its connections. It returns
// nil if there is no such virtual host.
func (b *Broker) DeleteVHost(name string) error {
	return b.change(catalog.Change{Entry: catalog.VHost{}.Entry(name), Delete: true})
}

func (b *Broker) change(changes ...catalog.Change) error {
	if err := b.engine.ChangeCatalog(changes...); err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	return nil
}

// rightsChanged closes the connections of deleted users and to deleted virtual hosts, and those of
// users who can no longer open the virtual host that they are connected to.
func (b *Broker) rightsChanged(changed, gone []catalog.Key) {
	b.server.CloseConnections(func(vhost, user string) (reason string) {
		for _, k := range gone {
			switch {
			case k.Kind == catalog.VHosts && k.Name == vhost, k.Kind == catalog.Users && k.Name == user:
				return k.String() + " is deleted" // RabbitMQ's text
			}
		}
		if slices.ContainsFunc(changed, func(k catalog.Key) bool { return rights.Concerns(k, vhost, user) }) {
			if err := b.users.CheckVhost(rights.User{Name: user}, vhost); err != nil {
				return err.Text
			}
		}
		return ""
	})
}

// entries returns the catalogue entries for the user and its permissions. last looks up what the
// configuration contained at the previous start; it is nil if u is not from the configuration. An
// unchanged password keeps its hash, so that the entry does not count as edited.
func (u *User) entries(last engine.LastConfigured) ([]catalog.Entry, error) {
	user, err := u.hashed(last)
	if err == nil {
		err = auth.CheckTags(u.Tags...)
	}
	switch {
	case u.Tags != nil:
		user.Tags = u.Tags
	case len(u.VHosts) == 0:
		user.Tags = []string{auth.Administrator}
	default:
		user.Tags = []string{auth.Management}
	}
	user.AllVHosts = len(u.VHosts) == 0
	entries := []catalog.Entry{user.Entry(u.Name)}
	if user.AllVHosts && u.Permissions != (Permissions{}) && err == nil {
		err = errors.New("Permissions are for VHosts, and there are none")
	}
	may := catalog.Permission(u.Permissions)
	if may == (catalog.Permission{}) {
		may = catalog.Permission{Configure: ".*", Write: ".*", Read: ".*"}
	}
	known := catalog.New()
	if err == nil {
		err = known.Put(entries[0])
	}
	for _, v := range u.VHosts {
		entries = append(entries, may.Entry(v, u.Name))
		if err == nil {
			err = errors.Join(known.Put(catalog.VHost{}.Entry(v)), known.Put(may.Entry(v, u.Name)))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("broker: user %q: %w", u.Name, err)
	}
	return entries, nil
}

func (u *User) hashed(last engine.LastConfigured) (catalog.User, error) {
	if u.NoPassword {
		return catalog.User{Hashing: catalog.SHA256}, nil
	}
	if u.PasswordHash != "" {
		return auth.HashedUser(u.PasswordHash)
	}
	if last != nil {
		before, ok := last(catalog.Key{Kind: catalog.Users, Name: u.Name})
		if user := catalog.UserOf(before); ok && auth.Matches(user, u.Password) {
			return catalog.User{PasswordHash: user.PasswordHash, Hashing: user.Hashing}, nil
		}
	}
	return auth.NewUser(u.Password)
}

// configured returns the catalogue entries that the configuration asks for. checkUsers has already
// reported any errors.
func (c *Config) configured(last engine.LastConfigured) (entries []catalog.Entry) {
	for _, v := range c.VHosts {
		entries = append(entries, catalog.VHost{DefaultQueueType: c.DefaultQueueType}.Entry(v))
	}
	used := slices.ContainsFunc(entries, func(e catalog.Entry) bool { _, ok := last(e.Key); return ok })
	for _, u := range c.Users {
		_, before := last(catalog.Key{Kind: catalog.Users, Name: u.Name})
		if (c.guestOnly || u.UnlessDefinitions) && c.DefinitionsFile != "" && !before {
			continue // the file has the users; see Broker.loadDefinitions
		}
		if c.guestOnly && used && !before && !c.allowLateGuest() {
			continue
		}
		of, _ := u.entries(last)
		entries = append(entries, of...)
	}
	return entries
}

// allowLateGuest reports whether the default user may be added to a data directory that was set up
// with other users, and logs the decision. A variable that got lost must not open the broker to
// other machines with a password that everybody knows.
func (c *Config) allowLateGuest() bool {
	local := slices.Contains(c.LoopbackUsers, auth.GuestName)
	result := "guest is not created, because other machines could log in with it; configure a user"
	if local {
		result = "guest is created, with the password guest, for this machine only"
	}
	if c.Logger != nil {
		c.Logger.Warn("the configuration names no user any more, so its earlier users are deleted unless they were changed at run time; " + result)
	}
	return local
}

// checkUsers returns what is wrong with the configured users.
func (c *Config) checkUsers() error {
	var errs []error
	seen := make(map[string]bool, len(c.Users))
	for _, u := range c.Users {
		if seen[u.Name] {
			errs = append(errs, fmt.Errorf("broker: user %q is defined twice", u.Name))
		}
		seen[u.Name] = true
		_, err := u.entries(nil)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// ResetPassword changes the password of a user in the data directory dir, which no broker may be
// using. If administrator is set, the user also becomes an administrator who can open every virtual
// host, and is created if it does not exist. Otherwise an unknown user is an error.
func ResetPassword(dir, name, password string, administrator bool) error {
	fresh, err := auth.NewUser(password)
	if err != nil {
		return fmt.Errorf("broker: user %q: %w", name, err)
	}
	e, err := engine.New(engine.Config{Disk: &engine.DiskConfig{FS: vfs.OS{}, Dir: dir}})
	if err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	user, known := e.Catalog().User(name)
	user.PasswordHash, user.Hashing = fresh.PasswordHash, fresh.Hashing
	if administrator {
		user.Tags, user.AllVHosts = []string{auth.Administrator}, true
	} else if !known {
		err = fmt.Errorf("there is no user %q, the users are %q", name, e.Catalog().UserNames())
	}
	if err == nil {
		err = e.ChangeCatalog(catalog.Change{Entry: user.Entry(name)})
	}
	if err = errors.Join(err, e.Close()); err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	return nil
}
