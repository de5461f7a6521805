package serve

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/client/transfer"
	"github.com/warrenmq/warren/internal/cluster"
	"github.com/warrenmq/warren/internal/platform/certificate"
	"github.com/warrenmq/warren/internal/platform/version"
)

const (
	// retireTimeout is how long a leader that ends waits until another node leads.
	retireTimeout = 3 * time.Second
	// renewTime is the time between two looks at the certificates between nodes.
	renewTime = time.Minute
)

// refuseNode returns an error if a data directory belongs to a node of a cluster.
func refuseNode(dir string) error {
	if dir == "" {
		return nil
	}
	if _, err := os.Stat(filepath.Join(dir, cluster.ReplicaDir)); err != nil {
		return nil // there is none, or opening the directory says what is wrong with it
	}
	return fmt.Errorf("the data directory %s belongs to a node of a cluster: start the node with --cluster, copy its data with warren cluster extract, or choose another directory with --data", dir)
}

// clusterServer is a node of a cluster. It has a broker while it leads.
type clusterServer struct {
	c       *config.Config
	dir     string
	node    *cluster.Node
	open    *listeners
	process *process
	logger  *slog.Logger
	keeper  *certificate.Keeper           // of the certificates between nodes, nil without TLS
	broker  atomic.Pointer[broker.Broker] // nil while another node leads
}

// serveCluster runs a node of a cluster until ctx ends or the node cannot go on.
func serveCluster(ctx context.Context, c *config.Config, open *listeners, p *process, logger *slog.Logger, stdout io.Writer, ready func()) error {
	s := &clusterServer{c: c, open: open, process: p, logger: logger}
	if err := s.start(ctx); err != nil {
		open.close()
		return err
	}
	open.each(func(port string, l net.Listener) net.Listener {
		s.node.Listen(port, l)
		return l
	})
	var reload func() error
	if s.keeper != nil || c.TLS.On() {
		reload = s.reloadCertificates
	}
	go handleHangup(ctx, reload, p.log, logger)
	fmt.Fprintf(stdout, "WarrenMQ %s listening on %s (%s, node %s of the cluster %s)%s\n%s", version.Number(), open.amqpText(), where(c),
		c.Cluster.Node, strings.Join(slices.Sorted(maps.Keys(c.Cluster.Nodes)), ", "), open.moreText(), open.readyText())
	manager := findSupervisor(logger)
	defer manager.close()
	manager.tell("READY=1")
	logger.Info("Server startup complete")
	ready()
	watched, endWatching := context.WithCancel(context.WithoutCancel(ctx))
	defer endWatching()
	go manager.feedWatchdog(watched, watchdogInterval(), func(context.Context) error {
		select {
		case <-s.node.Failed():
			return s.node.Err()
		default:
			return nil
		}
	})
	var err error
	for err == nil && ctx.Err() == nil {
		var lead *cluster.Lead
		if lead, err = s.node.Lead(ctx); err == nil {
			err = s.lead(ctx, lead)
		}
	}
	tellStopping(ctx, manager)
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		err = nil
	}
	if closed := s.node.Close(); !errors.Is(err, closed) { // it may say once more why the node has failed
		err = errors.Join(err, closed)
	}
	if err == nil {
		logger.Info("stopped")
	}
	return err
}

// start starts the node.
func (s *clusterServer) start(ctx context.Context) (err error) {
	k := &s.c.Cluster
	if s.dir, err = filepath.Abs(s.c.Data); err != nil {
		return err
	}
	cc := cluster.Config{Name: k.Node, Nodes: k.Nodes, Dir: s.dir, Tick: k.Heartbeat, CopyRate: k.SnapshotRate, Logger: s.logger}
	if k.Cert != "" {
		if s.keeper, err = certificate.Open(certificate.Files{Certificate: k.Cert, Key: k.Key, ClientCA: k.CA, MinVersion: tls.VersionTLS13}); err != nil {
			return fmt.Errorf("the certificates for the cluster cannot be used: %w", err)
		}
		cc.Server, cc.Client = s.keeper.Config(tls.RequireAndVerifyClientCert), s.keeper.Client
		go s.renewCertificates(ctx)
	}
	address := k.Listen
	if address == "" {
		address = k.Nodes[k.Node]
	}
	l, err := listen(ctx, &activated{}, []string{address}, "--cluster-listen")
	if err != nil {
		return err
	}
	cc.Listener = l[0]
	if s.node, err = cluster.Start(cc); err != nil {
		closeAll(l)
		return openError(s.c.Data, err)
	}
	return nil
}

// renewCertificates reads the certificates between nodes again from time to time, until ctx ends. Otherwise they would expire
// unnoticed, because old connections go on, and the nodes could not find each other again after a failure.
func (s *clusterServer) renewCertificates(ctx context.Context) {
	said := ""
	for {
		select {
		case <-time.After(renewTime):
		case <-ctx.Done():
			return
		}
		changed, err := s.keeper.Reload()
		switch {
		case err != nil && err.Error() != said:
			said = err.Error()
			s.logger.Error("cluster: cannot use the new certificates, still using the old ones", "error", err)
		case changed:
			said = ""
			s.logger.Info("cluster: the certificates between nodes have changed", "expire", s.keeper.Expires())
		}
	}
}

// reloadCertificates reads all certificates again. While another node leads, those for clients are only checked, because a
// broker reads them when it starts.
func (s *clusterServer) reloadCertificates() (err error) {
	if s.keeper != nil {
		if _, err = s.keeper.Reload(); err != nil {
			err = fmt.Errorf("between nodes: %w", err)
		}
	}
	if !s.c.TLS.On() {
		return err
	}
	if b := s.broker.Load(); b != nil {
		return errors.Join(err, b.ReloadCertificates())
	}
	_, wrong := certificate.Open(certificate.Files{Certificate: s.c.TLS.Cert, Key: s.c.TLS.Key, ClientCA: s.c.TLS.ClientCA, MinVersion: tls.VersionTLS12})
	return errors.Join(err, wrong)
}

// lead runs the broker while this node leads. It returns an error if no node could do so.
func (s *clusterServer) lead(ctx context.Context, lead *cluster.Lead) error {
	defer lead.End()
	files, err := lead.Files()
	if err != nil {
		return nil // it leads no more
	}
	s.process.configure(s.c)
	c := s.c.Broker(s.logger, version.Number())
	c.Dir = s.dir
	c = broker.InProcess(broker.WithShovels(broker.InCluster(c, seenCluster{s.node}), transfer.Start), s.process.forOperators())
	began := time.Now()
	b, err := broker.Open(broker.OnFileSystem(c, files, 0))
	if err != nil {
		select {
		case <-lead.Done():
			return nil
		default:
			return openError(s.c.Data, err)
		}
	}
	open := *s.open
	open.each(func(port string, l net.Listener) net.Listener { return lead.Listener(port, l.Addr()) })
	failed := open.serve(b)
	defer open.serveOperators(b, s.logger)()
	s.logger.Info("cluster: the broker is ready", "node", s.c.Cluster.Node, "after", time.Since(began))
	s.broker.Store(b)
	defer s.broker.Store(nil)
	select {
	case <-ctx.Done():
		s.logger.Info("shutting down", "connections", b.ConnectionCount())
		s.handOver(ctx, b)
	case <-lead.Leaving():
		s.logger.Info("cluster: another node is to lead, disconnecting the clients", "node", s.c.Cluster.Node, "connections", b.ConnectionCount())
		s.handOver(ctx, b)
	case <-lead.Done():
		s.logger.Warn("cluster: this node is no longer the leader, disconnecting its clients", "node", s.c.Cluster.Node)
	case <-b.Failed():
		s.logger.Error("cluster: the broker has failed, disconnecting its clients", "error", b.Err())
	}
	lead.End()
	b.Faults().Crash() // does nothing after Shutdown
	for range cap(failed) {
		<-failed // all listeners have ended
	}
	return nil
}

// handOver closes the broker and lets another node lead. If none does, this one leads again.
func (s *clusterServer) handOver(ctx context.Context, b *broker.Broker) {
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if err := b.Shutdown(drain); err != nil {
		s.logger.Warn("some clients were cut off", "reason", err)
	}
	retire, cancel := context.WithTimeout(context.WithoutCancel(ctx), retireTimeout)
	defer cancel()
	s.node.Retire(retire)
}

// each replaces every listener by what f returns. f receives a name that is the same on all nodes.
func (o *listeners) each(f func(port string, l net.Listener) net.Listener) {
	for name, all := range map[string]*[]net.Listener{
		"amqp": &o.amqp, "amqps": &o.amqps, "http": &o.http, "https": &o.https, "metrics": &o.metrics, "metricss": &o.metricsTLS, "local": &o.local,
		"stomp": &o.stomp, "stomps": &o.stomps, "webstomp": &o.webSTOMP, "webstomps": &o.webSTOMPTLS,
	} {
		*all = slices.Clone(*all)
		for i, l := range *all {
			(*all)[i] = f(name+strconv.Itoa(i), l)
		}
	}
}
