package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/client/samebroker"
)

// check refuses brokers with which a migration would lose messages or report nonsense. It changes nothing.
func (o *options) check(ctx context.Context) error {
	for _, s := range []*side{&o.from, &o.to} {
		if err := s.logIn(ctx, o.vhost); err != nil {
			return err
		}
		switch err := samebroker.Check(ctx, s.client, s.url, s.config); {
		case errors.Is(err, samebroker.ErrDifferent):
			return fmt.Errorf("%s and %s-api (%s) are different brokers, so nothing was changed; give the management API of %[1]s with %[1]s-api", s.flag, s.flag, s.client.Address())
		case err != nil:
			return fmt.Errorf("cannot tell whether %s and %[1]s-api are the same broker, so nothing was changed: %w", s.flag, err)
		}
	}
	if o.from.warren == o.to.warren {
		switch err := samebroker.Check(ctx, o.to.client, o.from.url, o.from.config); {
		case err == nil:
			return errors.New("--from and --to are the same broker, so nothing was changed")
		case !errors.Is(err, samebroker.ErrDifferent):
			return fmt.Errorf("cannot tell whether --from and --to are two brokers, so nothing was changed: %w", err)
		}
	}
	if !o.to.warren || o.allowMemory {
		return nil
	}
	keeps, err := o.to.keepsData(ctx)
	if err != nil {
		return fmt.Errorf("cannot tell whether the target has a data directory, so nothing was changed (--allow-memory-target does without): %w", err)
	}
	if !keeps {
		return errors.New("the target runs with --memory and would lose every message when it stops, so nothing was changed; start it with a data directory, or give --allow-memory-target")
	}
	return nil
}

// logIn finds a virtual host that the user may enter, for the checks. The one in the URL need not exist, and on the target
// neither need the one that is to be moved.
func (s *side) logIn(ctx context.Context, wanted string) error {
	conn, err := s.shared(s.uri.Vhost)
	s.config.Vhost = s.uri.Vhost
	if said, ok := errors.AsType[*amqp.Error](err); ok && (said == amqp.ErrVhost || said.Code == amqp.NotAllowed) {
		others, _ := s.client.Names(ctx, "vhosts", "", "") // without them, the error stays
		if slices.Contains(others, wanted) {
			others = slices.Insert(others, 0, wanted)
		}
		for _, vhost := range others {
			if other, refused := s.shared(vhost); refused == nil {
				conn, err, s.config.Vhost = other, nil, vhost
				break
			}
		}
	}
	if err != nil {
		return err
	}
	s.extended = mover.Extended(conn)
	return nil
}

// keepsData reports whether a WarrenMQ has a data directory.
func (s *side) keepsData(ctx context.Context) (bool, error) {
	var overview struct {
		Has *bool `json:"has_data_directory"`
	}
	if err := s.client.Send(ctx, mgmtclient.Request{Method: http.MethodGet, Path: "/overview"}, &overview); err != nil {
		return false, err
	}
	if overview.Has != nil {
		return *overview.Has, nil
	}
	nodes, err := s.client.Objects(ctx, "/nodes") // earlier versions tell only users with the tag monitoring
	return slices.ContainsFunc(nodes, func(n mgmtclient.Object) bool { return n.Text("db_dir") != "" }), err
}

// changes describes what consumers may see differently after the move.
func (o *options) changes() (lines []string) {
	if !o.to.extended {
		lines = append(lines, "the target cannot keep every message's exchange: where that leads to other queues too, or cannot be used, "+
			"consumers will see the exchange warren.moved.QUEUE, which is created and stays; routing keys are kept")
	}
	tags := o.to.who.Tags
	mayKeep := slices.Contains(tags, "impersonator") || o.to.extended && slices.Contains(tags, "administrator")
	if user := o.to.uri.Username; !mayKeep || o.to.who.Name != user {
		lines = append(lines, fmt.Sprintf("a user_id other than %q will be removed, unless that user has the tag impersonator on the target", user))
	}
	return lines
}
