package mgmt

import (
	"strings"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

type connectionHandle = status.ClientHandle[status.Connection]

// sees tells whether the caller may see a client and the objects that belong to it. With
// the tag monitoring it may see every client, otherwise only its own connections.
func (q *request) sees(c status.Client) bool { return q.Caller.Monitors() || c.User == q.Caller.Name }

// connections returns the connections that the caller may see and that pass a filter.
func (q *request) connections(keep func(status.Client) bool) []connectionHandle {
	var seen []connectionHandle
	for _, h := range q.api.Clients.Connections() {
		if c := h.Client(); q.sees(c) && keep(c) {
			seen = append(seen, h)
		}
	}
	return seen
}

func (q *request) sendConnections(keep func(status.Client) bool) error {
	searched := connectionHandle.Name
	if q.HTTP.URL.Query().Get("any_name") == "true" {
		searched = anyName
	}
	return httpapi.List[connectionHandle]{
		Things: q.connections(keep), Paging: true, Name: searched,
		Before: func(a, b connectionHandle) int { return strings.Compare(a.Name(), b.Name()) },
		Row: func(h connectionHandle) object {
			s := h.Status()
			return q.connectionRow(&s, nil)
		},
	}.Send(q.Request)
}

// anyName is what people know a connection by: its addresses, the name that its client gives it, and its user. RabbitMQ
// searches only the addresses.
func anyName(h connectionHandle) string {
	s := h.Status()
	name, _ := givenName(&s)
	return s.Connection + "\n" + name + "\n" + s.User
}

// givenName returns the name that the client gives its connection, if it does.
func givenName(s *status.Connection) (name string, ok bool) {
	v, _ := s.Properties.Get("connection_name")
	name, ok = v.(string)
	return name, ok
}

func (q *request) listConnections() error {
	return q.sendConnections(func(status.Client) bool { return true })
}

func (q *request) listVHostConnections() error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	return q.sendConnections(func(c status.Client) bool { return c.VHost == vhost })
}

func (q *request) listUserConnections() error {
	user := q.Params[0]
	if user != q.Caller.Name && !q.Caller.Monitors() {
		return httpapi.NotAuthorised("User not authorised to access object")
	}
	return q.sendConnections(func(c status.Client) bool { return c.User == user })
}

// closeUserConnections closes all connections of a user.
func (q *request) closeUserConnections() error {
	user := q.Params[0]
	if user != q.Caller.Name && !q.Caller.Administers() {
		return httpapi.NotAuthorised("User not authorised to access object")
	}
	reason := q.closeReason()
	for _, h := range q.connections(func(c status.Client) bool { return c.User == user }) {
		q.api.CloseConnection(h.Name(), reason) // false means that it has closed meanwhile
	}
	return q.NoContent()
}

// closeReason is the text that the clients of closed connections get: the X-Reason
// header.
func (q *request) closeReason() string {
	reason := q.HTTP.Header.Get("X-Reason")
	if reason == "" {
		reason = "Closed via management plugin"
	}
	return reason[:min(len(reason), 200)]
}

func (q *request) getConnection() error {
	h, err := q.connection()
	if err != nil {
		return err
	}
	s := h.Status()
	return q.Reply(q.connectionRow(&s, ""))
}

// connection finds the connection that parameter 0 of the path names.
func (q *request) connection() (connectionHandle, error) {
	for _, h := range q.api.Clients.Connections() {
		if h.Name() == q.Params[0] {
			if !q.sees(h.Client()) {
				return nil, httpapi.NotAuthorised("User not authorised to access object")
			}
			return h, nil
		}
	}
	return nil, httpapi.ErrNotFound()
}

func (q *request) connectionByID(id uint64) *status.Client {
	for _, h := range q.api.Clients.Connections() {
		if c := h.Client(); c.ID == id {
			return &c
		}
	}
	return nil
}

// tlsMembers describes the encryption of a connection. noTLS is the value of the fields
// that exist only with TLS. As in RabbitMQ, it is null in a list, and empty for a single
// connection.
func tlsMembers(s *status.TLS, noTLS any) object {
	names := []string{"ssl_protocol", "ssl_cipher", "ssl_hash", "ssl_key_exchange",
		"peer_cert_issuer", "peer_cert_serial_number", "peer_cert_subject", "peer_cert_validity"}
	values := make([]any, len(names))
	if s != nil {
		values = []any{s.Protocol, s.Cipher, s.Hash, s.KeyExchange, s.PeerIssuer, s.PeerSerial, s.PeerSubject, s.PeerValidity}
	}
	o := object{{"ssl", s != nil}}
	for i, v := range values {
		if v == nil || v == "" {
			v = noTLS
		}
		o = append(o, member{names[i], v})
	}
	return o
}

// connectionRow describes a connection. See tlsMembers for noTLS.
func (q *request) connectionRow(s *status.Connection, noTLS any) object {
	state := "running"
	if s.Blocked {
		state = "blocked"
	}
	kind := "network"
	if s.PeerPort == 0 {
		kind = "direct"
	}
	o := object{
		{"name", s.Connection}, {"node", q.api.NodeName}, {"vhost", s.VHost}, {"user", s.User}, {"user_who_performed_action", s.User},
		{"state", state}, {"type", kind}, {"protocol", s.ProtocolName()}, {"auth_mechanism", s.Mechanism},
		{"peer_host", s.PeerHost}, {"peer_port", s.PeerPort}, {"host", s.Host}, {"port", s.Port},
		{"client_properties", httpapi.Table(s.Properties)}, {"connected_at", s.Opened.UnixMilli()},
		{"channels", s.Channels}, {"channel_max", s.ChannelMax}, {"frame_max", s.FrameMax}, {"timeout", s.HeartbeatSeconds},
		{"recv_cnt", s.Reads}, {"send_cnt", s.Writes}, {"send_pend", s.PendingBytes},
	}
	o = append(o, tlsMembers(s.TLS, noTLS)...)
	if name, ok := givenName(s); ok {
		o = o.With("user_provided_name", name)
	}
	o = counted(o, "recv_oct", s.ReadBytes, s.ReadRate)
	return counted(o, "send_oct", s.WrittenBytes, s.WriteRate)
}

// connectionDetails describes a connection within another object.
func connectionDetails(c *status.Client) object {
	return object{{"name", c.Connection}, {"peer_host", c.PeerHost}, {"peer_port", c.PeerPort}}
}
