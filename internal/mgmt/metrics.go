package mgmt

import (
	"context"
	"time"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/metrics"
)

// shown is the broker as the metrics need it.
type shown struct {
	Topology
	Clients
	Sums
	vhosts func() []string
}

func (s shown) VHosts() []string { return s.vhosts() }

// Metrics returns an Exporter for the same broker.
func (a *API) Metrics() *metrics.Exporter {
	return &metrics.Exporter{Config: metrics.Config{
		Source: shown{a.Topology, a.Clients, a.Sums, a.VHosts}, Attempts: a.Users.Attempts, Now: a.Now, Identity: a.Identity, NodeName: a.NodeName,
		ClusterName: func() string { return a.Settings.Catalog().ClusterName() }, Resident: func() uint64 { return processMemory().resident },
		Certificates: a.certificateFiles, DescriptorsLow: a.descriptorsLow,
		MaxConnections: a.MaxConnections, DescriptorLimit: a.DescriptorLimit, Cluster: a.clusterStatus,
	}}
}

// metricsWithin is how long the metrics wait for those of the cluster.
const metricsWithin = 2 * time.Second

// clusterStatus returns nil without a cluster, and if it does not answer.
func (a *API) clusterStatus() *status.Cluster {
	if a.Cluster == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), metricsWithin)
	defer cancel()
	s, err := a.Cluster.Status(ctx)
	if err != nil {
		return nil
	}
	return s
}
