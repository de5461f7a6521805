package mgmt

import (
	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// loginAttempts returns how many logins have succeeded and failed.
func (q *request) loginAttempts() error {
	if q.Params[0] != q.api.NodeName {
		return httpapi.ErrNotFound()
	}
	rows := []object{}
	for _, p := range auth.ReportedProtocols(q.api.Users.Attempts) {
		n := q.api.Users.Attempts(p)
		rows = append(rows, object{{"protocol", p.String()}, {"auth_attempts", n.Succeeded + n.Failed},
			{"auth_attempts_failed", n.Failed}, {"auth_attempts_succeeded", n.Succeeded}})
	}
	return q.Reply(rows)
}

// noSources returns an empty list: attempts are not counted by address. RabbitMQ does not
// count them either, unless that is switched on.
func (q *request) noSources() error {
	if q.Params[0] != q.api.NodeName {
		return httpapi.ErrNotFound()
	}
	return q.Reply([]object{})
}

func (q *request) resetLoginAttempts() error {
	if !q.Caller.Administers() {
		return httpapi.NotAuthorised("Not administrator user")
	}
	if q.Params[0] != q.api.NodeName {
		return httpapi.ErrNotFound()
	}
	q.api.Users.ResetAttempts()
	return q.NoContent()
}

// hashPassword returns a password hash for the configuration of users.
func (q *request) hashPassword() error {
	hash, err := auth.HashPassword(q.Params[0])
	if err != nil {
		return httpapi.ErrNotFound() // RabbitMQ has no path for an empty password
	}
	return q.Reply(object{{"ok", hash}})
}
