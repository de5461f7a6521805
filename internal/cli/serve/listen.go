package serve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/config"
)

// listeners are the open sockets of each service.
type listeners struct {
	amqp, amqps, http, https, metrics, metricsTLS []net.Listener
	stomp, stomps, webSTOMP, webSTOMPTLS          []net.Listener
	webSTOMPPath                                  string
	prefix                                        string         // of the paths of the management API
	local                                         []net.Listener // what comes from the local socket, see app
	busy                                          []string       // default addresses of the management API that are already in use
	noMetrics                                     error          // why the default address of the metrics is not open
}

// openListeners opens all addresses, or none if one fails.
func openListeners(ctx context.Context, c *config.Config) (*listeners, error) {
	o := listeners{prefix: c.HTTP.PathPrefix, webSTOMPPath: c.STOMP.Web.Path}
	passed, err := passedSockets()
	if err != nil {
		return nil, err
	}
	defer passed.close() // those that are left
	if o.amqp, err = listen(ctx, passed, c.Listen, "--listen"); err == nil && c.TLS.On() {
		o.amqps, err = listen(ctx, passed, c.TLS.Listen, "--tls-listen")
	}
	if err == nil {
		o.http, err = o.listenManagement(ctx, passed, c.Management, "management", c.Named("management"))
	}
	if err == nil && c.TLS.On() {
		o.https, err = o.listenManagement(ctx, passed, c.TLS.Management, "tls-management", c.Named("tls.management"))
	}
	if err == nil && c.Metrics != "" {
		o.metrics, err = listen(ctx, passed, []string{c.Metrics}, "--metrics")
		if err != nil && !c.Named("metrics") { // the image's default, in a network that it shares
			o.noMetrics, err = err, nil
		}
	}
	if err == nil && c.TLS.Metrics != "" {
		o.metricsTLS, err = listen(ctx, passed, []string{c.TLS.Metrics}, "--tls-metrics")
	}
	for _, s := range []struct {
		open      *[]net.Listener
		addresses []string
		flag      string
	}{
		{&o.stomp, c.STOMP.Listen, "--stomp-listen"}, {&o.stomps, c.STOMP.TLSListen, "--stomp-tls-listen"},
		{&o.webSTOMP, c.STOMP.WebListen, "--web-stomp-listen"}, {&o.webSTOMPTLS, c.STOMP.WebTLSListen, "--web-stomp-tls-listen"},
	} {
		if err == nil {
			*s.open, err = listen(ctx, passed, s.addresses, s.flag)
		}
	}
	if err == nil {
		err = passed.unused()
	}
	if err != nil {
		o.close()
		return nil, err
	}
	return &o, nil
}

// listen opens addresses, unless the service manager has passed a socket with the same port.
func listen(ctx context.Context, passed *activated, addrs []string, flag string) ([]net.Listener, error) {
	var lc net.ListenConfig
	lc.SetMultipathTCP(false) // it does not support all socket options that the server sets
	var open []net.Listener
	for _, a := range addrs {
		if l := passed.take(a); l != nil {
			open = append(open, l)
			continue
		}
		l, err := lc.Listen(ctx, "tcp", a)
		if err != nil {
			closeAll(open)
			return nil, fmt.Errorf("cannot listen on %s: %w", a, listenError(err, flag))
		}
		open = append(open, l)
	}
	return open, nil
}

// listenManagement opens an address of the management API, or nothing if it is off. An
// address that was configured must be free. The default address need not be, and the
// start line then says so. This way, a second broker on a machine, or one next to
// RabbitMQ, only needs another --listen to start.
func (o *listeners) listenManagement(ctx context.Context, passed *activated, address, flag string, named bool) ([]net.Listener, error) {
	if address == "" {
		return nil, nil
	}
	if l := passed.take(address); l != nil {
		return []net.Listener{l}, nil
	}
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", address)
	switch {
	case err == nil:
		return []net.Listener{l}, nil
	case errors.Is(err, syscall.EADDRINUSE) && !named:
		o.busy = append(o.busy, address)
		return nil, nil
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("cannot listen on %s for the management API: the address is already in use (choose another with --%s, or --%s off)", address, flag, flag)
	}
	return nil, fmt.Errorf("cannot listen on %s for the management API: %w", address, listenError(err, "--"+flag))
}

// listenError returns the reason without the address, because the caller names the
// address.
func listenError(err error, flag string) error {
	var errno syscall.Errno
	var dns *net.DNSError
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("the address is already in use (choose another with %s)", flag)
	case errors.As(err, &errno):
		return errno
	case errors.As(err, &dns):
		return errors.New(dns.Err)
	}
	return err
}

// serve makes the broker accept connections. The channel has room for the final error of
// each listener.
func (o *listeners) serve(b *broker.Broker) chan error {
	ended := make(chan error, len(o.all()))
	for _, s := range []struct {
		listeners []net.Listener
		serve     func(net.Listener) error
	}{
		{o.amqp, b.Serve}, {o.amqps, b.ServeTLS}, {o.http, b.ServeManagement}, {o.https, b.ServeManagementTLS}, {o.metrics, b.ServeMetrics}, {o.metricsTLS, b.ServeMetricsTLS},
		{o.stomp, b.ServeSTOMP}, {o.stomps, b.ServeSTOMPTLS}, {o.webSTOMP, b.ServeWebSTOMP}, {o.webSTOMPTLS, b.ServeWebSTOMPTLS},
	} {
		for _, l := range s.listeners {
			go func() { ended <- s.serve(l) }()
		}
	}
	return ended
}

// close closes listeners that have not accepted any connections yet.
func (o *listeners) close() { closeAll(o.all()) }

// all returns the listeners of the network.
func (o *listeners) all() []net.Listener {
	return slices.Concat(o.amqp, o.amqps, o.http, o.https, o.metrics, o.metricsTLS, o.stomp, o.stomps, o.webSTOMP, o.webSTOMPTLS)
}

func closeAll(all []net.Listener) {
	for _, l := range all {
		l.Close()
	}
}

// amqpText returns the part of the start line that says where AMQP clients connect.
func (o *listeners) amqpText() string {
	if len(o.amqp) == 0 {
		return addresses(o.amqps)
	}
	return addresses(o.amqp)
}

// moreText returns the part of the start line about everything else.
func (o *listeners) moreText() string {
	text := ""
	if len(o.http) > 0 {
		text = ", web page and management API on http://" + addresses(o.http) + o.prefix
	}
	if len(o.metrics) > 0 {
		text += ", metrics on http://" + addresses(o.metrics) + "/metrics"
	}
	if len(o.stomp) > 0 {
		text += ", STOMP on " + addresses(o.stomp)
	}
	if len(o.webSTOMP) > 0 {
		text += ", STOMP on ws://" + addresses(o.webSTOMP) + o.webSTOMPPath
	}
	if o.noMetrics != nil {
		text += ", no port for metrics: " + o.noMetrics.Error()
	}
	if len(o.busy) > 0 {
		text += ", no management API: " + strings.Join(o.busy, " and ") + " is already in use (choose another address with --management, or off)"
	}
	var secure []string
	if len(o.amqps) > 0 {
		secure = append(secure, "amqps://"+addresses(o.amqps))
	}
	if len(o.https) > 0 {
		secure = append(secure, "https://"+addresses(o.https)+o.prefix+"/api")
	}
	if len(o.metricsTLS) > 0 {
		secure = append(secure, "https://"+addresses(o.metricsTLS)+"/metrics")
	}
	if len(o.stomps) > 0 {
		secure = append(secure, "stomp+ssl://"+addresses(o.stomps))
	}
	if len(o.webSTOMPTLS) > 0 {
		secure = append(secure, "wss://"+addresses(o.webSTOMPTLS)+o.webSTOMPPath)
	}
	if len(secure) > 0 {
		text += ", with TLS on " + strings.Join(secure, " and ")
	}
	return text
}

func addresses(all []net.Listener) string {
	names := make([]string, len(all))
	for i, l := range all {
		names[i] = l.Addr().String()
	}
	return strings.Join(names, ", ")
}
