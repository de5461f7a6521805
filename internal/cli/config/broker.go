package config

import (
	"log/slog"
	"runtime"
	"strings"

	"github.com/warrenmq/warren/broker"
)

// Broker returns the configuration in the form that broker.Open takes. It converts shares
// of the memory to bytes.
func (c *Config) Broker(logger *slog.Logger, version string) broker.Config {
	users := make([]broker.User, len(c.Users))
	for i, u := range c.Users {
		users[i] = broker.User{Name: u.Name, Password: u.Password, PasswordHash: u.Hash, NoPassword: u.Password == "" && u.Hash == "", VHosts: u.Vhosts, Permissions: u.Permissions, Tags: u.Tags,
			UnlessDefinitions: u.UnlessDefinitions}
	}
	if c.defaultUsers {
		users = nil // the broker decides whether definitions or the data directory rule them out
	}
	heartbeat := c.Limits.Heartbeat
	if heartbeat == 0 {
		heartbeat = -1 // off; 0 would be the broker's default
	}
	// An empty list must not be nil, because nil means the broker's default, guest.
	loopback := append([]string{}, c.LoopbackUsers...)
	consumers := c.Limits.ConsumerTimeout
	if consumers == 0 {
		consumers = -1 // off, likewise
	}
	free := c.Limits.DiskFreeBytes
	if free == 0 {
		free = -1 // off, likewise
	}
	loops := c.Limits.EventLoops
	switch loops {
	case 0:
		loops = max(1, runtime.GOMAXPROCS(0)/2)
	case -1:
		loops = 0 // none, likewise
	}
	var effective strings.Builder
	_ = c.Print(&effective) // writing to a Builder never fails
	return broker.Config{
		Dir:              c.Data,
		BodyMemoryBytes:  c.Limits.BodyMemoryBytes,
		IndexMemoryBytes: c.Limits.IndexMemoryBytes,
		MinFreeDiskBytes: free,
		VHosts:           c.Vhosts,
		DefaultQueueType: c.DefaultQueueType,
		Users:            users,
		DefinitionsFile:  c.Definitions,
		LoopbackUsers:    loopback,
		AuthBackends:     c.AuthBackends,
		AuthHTTP:         c.authHTTP(),
		AuthOAuth2:       c.authOAuth2(),
		AuthLDAP:         c.AuthLDAP,
		FrameMax:         c.Limits.FrameMaxBytes,
		ChannelMax:       c.Limits.ChannelMax,
		Heartbeat:        heartbeat,
		MaxMessageBytes:  c.Limits.MaxMessageBytes,
		MaxConnections:   c.Limits.MaxConnections,
		ConnectionRate:   c.Limits.ConnectionRate,
		EventLoops:       loops,
		MemoryLimitBytes: c.Limits.Memory.In(UsableMemoryBytes()),
		HandshakeTimeout: c.Limits.HandshakeTimeout,
		ConsumerTimeout:  consumers,
		TLS:              c.TLS.broker(),
		ManagementTLS:    c.ManagementTLS.broker(),
		MetricsTLS:       c.MetricsTLS.broker(),
		STOMP:            c.STOMP.Clients,
		WebSTOMP:         c.STOMP.web(),
		HTTPRules:        c.HTTP,
		Mechanisms:       c.Mechanisms,
		ProxyProtocol:    c.ProxyProtocol,
		Logger:           logger,
		Version:          version,
		Product:          c.Compatibility.Product,
		RabbitMQVersion:  c.Compatibility.Version,

		EffectiveConfig:                 effective.String(),
		ManagementHosts:                 c.ManagementHosts,
		ManagementConnections:           c.Limits.ManagementConnections,
		ManagementConnectionsPerAddress: c.Limits.ManagementPerAddress,
	}
}
