package reliable

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/internal/isolate"
)

// Config configures a Client. The zero value works.
type Config struct {
	// Name is the name under which the broker lists the connections. Empty means "reliable".
	Name string
	// Logger receives messages about lost and restored connections, and about failed messages. Nil
	// discards them.
	Logger *slog.Logger
	// Codec encodes values as message bodies and decodes them. Nil means JSON.
	Codec Codec
	// Queues is the type of queues whose own Type is Auto. Auto chooses by the server.
	Queues QueueType
	// Passive makes the client only check that exchanges and queues exist, and declare nothing. It
	// is for users without the permission to configure.
	Passive bool
	// Namespace gives the client its own delay network, dead-letter exchange and queue of lost
	// messages, instead of those that all other clients in the virtual host share: their names
	// begin with Namespace and a dot. It does not rename your own queues and exchanges. All
	// programs that share a queue need the same Namespace. It has at most 200 bytes and cannot
	// begin with "amq.". Nearly everybody leaves it empty; `warren topology` plans for an empty
	// one.
	Namespace string
	// Observer is called for each publish and each settled delivery, for traces and metrics.
	Observer Observer
	// Clock replaces the machine's clock in tests. Nil means the machine's clock.
	Clock Clock

	// Heartbeat is the heartbeat interval, at least 1 s. After three intervals without a sign of
	// the other side, the connection counts as lost. 0 means 10 s.
	Heartbeat time.Duration
	// ConnectTimeout bounds each attempt to connect to one address, including the login. 0 means
	// 10 s.
	ConnectTimeout time.Duration
	// MinPause and MaxPause bound the pauses between attempts to reconnect. The pauses grow from
	// MinPause to MaxPause, with jitter. 0 means 100 ms and 10 s.
	MinPause, MaxPause time.Duration
}

// maxNamespace leaves room in a name for the part after the namespace.
const maxNamespace = 200

// Clock is a source of time. *brokertest.Clock implements it.
type Clock = dedup.Clock

func (c Config) withDefaults() (Config, error) {
	c.Name = cmp.Or(c.Name, "reliable")
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	} else {
		c.Logger = isolate.Logger(c.Logger)
	}
	if c.Codec == nil {
		c.Codec = JSON{}
	}
	if c.Clock == nil {
		c.Clock = clock.Machine{}
	}
	c.Heartbeat = cmp.Or(c.Heartbeat, 10*time.Second)
	switch {
	case len(c.Namespace) > maxNamespace || strings.HasPrefix(c.Namespace, "amq."):
		return c, fmt.Errorf("reliable: Config.Namespace has %d bytes: it may have up to %d, and cannot begin with \"amq.\"", len(c.Namespace), maxNamespace)
	case c.Queues < Auto || c.Queues > Classic:
		return c, fmt.Errorf("reliable: Config.Queues is %d, it has to be Auto, Quorum or Classic", c.Queues)
	case c.Heartbeat < time.Second:
		return c, fmt.Errorf("reliable: Config.Heartbeat is %v, it has to be 1s or more", c.Heartbeat)
	case c.ConnectTimeout < 0 || c.MinPause < 0 || c.MaxPause < 0:
		return c, errors.New("reliable: Config.ConnectTimeout, MinPause and MaxPause cannot be negative")
	}
	return c, nil
}
