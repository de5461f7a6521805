package mgmt

import (
	"math/big"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

func (q *request) healthy() error { return q.Reply(object{{"status", "ok"}}) }

func (q *request) unhealthy(reason string, more ...member) error {
	o := append(object{{"status", "failed"}, {"reason", reason}}, more...)
	q.Send(http.StatusServiceUnavailable, o)
	return nil
}

// descriptorsLow tells whether there will soon be no file descriptors for new clients.
func (a *API) descriptorsLow() bool { return a.DescriptorsLow != nil && a.DescriptorsLow() }

// alarms fails while an alarm blocks publishers or new clients.
func (q *request) alarms() error {
	n := q.api.Sums.NodeStatus()
	var up []object
	if n.MemoryAlarm {
		up = append(up, object{{"node", q.api.NodeName}, {"resource", "memory"}})
	}
	if n.DiskAlarm {
		up = append(up, object{{"node", q.api.NodeName}, {"resource", "disk"}})
	}
	if q.api.descriptorsLow() {
		up = append(up, object{{"node", q.api.NodeName}, {"resource", "file_descriptor_limit"}})
	}
	if len(up) > 0 {
		return q.unhealthy("There are alarms in effect in the cluster", member{"alarms", up})
	}
	return q.healthy()
}

// inService fails while clients should use another node.
func (q *request) inService() error {
	if err := q.api.outOfService(); err != nil {
		return q.unhealthy(err.Error())
	}
	return q.healthy()
}

// working fails when the data directory has failed, because then nothing is confirmed.
func (q *request) working() error {
	if err := q.api.Sums.NodeStatus().Failed; err != nil {
		return q.unhealthy("the data directory has failed: " + err.Error())
	}
	return q.healthy()
}

// quorumCritical fails if this node of a cluster must not stop now, because too few others
// are there to go on. That concerns all queues.
func (q *request) quorumCritical() error {
	if q.api.Cluster == nil {
		return q.Reply(object{{"status", "ok"}, {"reason", "single node cluster"}})
	}
	s, err := q.api.Cluster.Status(q.HTTP.Context())
	if err != nil {
		return err
	}
	if !goesOnWithoutLeader(s.Nodes) {
		return q.unhealthy("There are quorum queues that would lose their quorum if the target node is shut down", member{"queues", []any{}})
	}
	return q.healthy()
}

// goesOnWithoutLeader tells whether the other nodes that vote and are connected have a
// majority.
func goesOnWithoutLeader(nodes []status.ClusterNode) bool {
	votes, others := 0, 0
	for _, n := range nodes {
		if n.Role == "joining" {
			continue
		}
		votes++
		if n.Role == "follower" && n.Connected {
			others++
		}
	}
	return others > votes/2
}

func (q *request) portListener() error {
	port, err := strconv.Atoi(q.Params[0])
	if err != nil {
		return httpapi.BadRequest("Invalid port")
	}
	ports := []int{}
	for _, l := range q.api.Listeners() {
		if l.Port == port {
			return q.Reply(object{{"status", "ok"}, {"port", port}})
		}
		ports = append(ports, l.Port)
	}
	return q.unhealthy("No active listener", member{"missing", port}, member{"ports", ports})
}

// protocolListener checks for listeners of one or more protocols, separated by commas.
func (q *request) protocolListener() error {
	protocols := []string{}
	for _, l := range q.api.Listeners() {
		if !slices.Contains(protocols, l.Protocol) {
			protocols = append(protocols, l.Protocol)
		}
	}
	slices.Sort(protocols)
	missing := []string{}
	for name := range strings.SplitSeq(q.Params[0], ",") {
		served := slices.ContainsFunc(protocolNames(name), func(n string) bool { return slices.Contains(protocols, n) })
		if !served && !slices.Contains(missing, name) {
			missing = append(missing, name)
		}
	}
	if len(missing) == 0 {
		return q.Reply(object{{"status", "ok"}, {"protocols", protocols}})
	}
	slices.Sort(missing)
	return q.unhealthy("No active listener", member{"missing", missing}, member{"protocols", protocols})
}

// certificates fails if a certificate expires within the given time. It checks those of
// the TLS listeners and of the authorities that sign for their clients.
func (q *request) certificates() error {
	n, ok := new(big.Int).SetString(q.Params[0], 10)
	if !ok {
		return httpapi.BadRequest("Invalid expiration value.")
	}
	days := map[string]float64{"days": 1, "weeks": 7, "months": 365. / 12, "years": 365}[strings.ToLower(q.Params[1])]
	if days == 0 {
		return httpapi.BadRequest("Time unit not recognised. Supported units: days, weeks, months, years.")
	}
	within, _ := new(big.Float).SetInt(n).Float64()
	return q.expiring(within * days * (24 * time.Hour).Seconds())
}

func (q *request) expiring(withinSeconds float64) error {
	c := q.api.certificateFiles()
	if c == nil {
		return q.healthy()
	}
	now := q.api.Now()
	ends := func(all []status.Validity) []string {
		soon := []string{}
		for _, v := range all {
			switch {
			case v.From.After(now):
				soon = append(soon, "Certificate is not yet valid")
			case v.To.Sub(now).Seconds() < withinSeconds:
				soon = append(soon, v.To.UTC().Format("2006-01-02 15:04:05"))
			}
		}
		return soon
	}
	server, ca := ends(c.Server), ends(c.CA)
	expired := []object{}
	for _, l := range q.api.Listeners() {
		if l.TLS && len(server)+len(ca) > 0 {
			expired = append(expired, object{
				{"node", q.api.NodeName}, {"protocol", l.Protocol}, {"interface", l.Host}, {"port", l.Port},
				{"certfile", c.File}, {"cacertfile", c.CAFile}, {"certfile_expires_on", server}, {"cacertfile_expires_on", ca},
			})
		}
	}
	if len(expired) == 0 {
		return q.healthy()
	}
	return q.unhealthy("Certificates expiring", member{"expired", expired})
}

// certificateFiles returns nil without TLS.
func (a *API) certificateFiles() *status.Certificates {
	if a.Certificates == nil {
		return nil
	}
	return a.Certificates()
}

// leaders fails in RabbitMQ if a quorum queue has no leader. Here every queue has one, as
// long as the node works at all.
func (q *request) leaders() error { return q.working() }

func (q *request) nodeHealth() error {
	if q.Params[0] != q.api.NodeName {
		return httpapi.ErrNotFound()
	}
	return q.working()
}

// protocolNames returns RabbitMQ's names for a protocol.
func protocolNames(name string) []string {
	switch name {
	case "amqp091", "amqp0.9.1", "amqp":
		return []string{"amqp"}
	case "amqps":
		return []string{"amqp/ssl"}
	case "stomp1.0", "stomp1.1", "stomp1.2", "stomp10", "stomp11", "stomp12":
		return []string{"stomp"}
	case "stomps", "stomp+tls", "stomp+ssl":
		return []string{"stomp/ssl"}
	case "web-stomp", "web_stomp", "webstomp":
		return []string{"http/web-stomp"}
	case "web-stomp+tls", "web-stomp+ssl", "web_stomp+tls", "web_stomp+ssl", "webstomp+tls", "webstomp+ssl":
		return []string{"https/web-stomp"}
	}
	return []string{name}
}

// alive is aliveness-test. It checks that the virtual host exists and the broker
// confirms. It does not declare a queue, as RabbitMQ before 4.0 did.
func (q *request) alive() error {
	if _, err := q.VHost(0); err != nil {
		return err
	}
	return q.working()
}

// connectionLimit fails once no more connections are accepted.
func (q *request) connectionLimit() error {
	open, limit := len(q.api.Clients.Connections()), q.api.MaxConnections
	if limit > 0 && open >= limit {
		return q.unhealthy("node connection limit is reached", member{"limit", limit}, member{"connections", open})
	}
	return q.healthy()
}
