package admin

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// channel is the number that lists and the firehose show where they need one.
const channel = 1

// session is a hidden session with the messages that it has taken.
type session struct {
	*engine.Session
	client  status.Client
	lastTag uint64

	mu   sync.Mutex            // guards held against AppendUnacked; only the session's goroutine writes it
	held map[uint64]queues.Out // by tag
}

func open(e *engine.Engine, vhost string, user rights.User) (*session, *amqp.Error) {
	hidden, err := e.NewHiddenSession(vhost, user)
	if err != nil {
		return nil, err
	}
	s := &session{Session: hidden, held: make(map[uint64]queues.Out)}
	s.client = status.Client{ID: s.ID, Connection: fmt.Sprintf("in-process %d", s.ID), User: user.Name, VHost: vhost}
	s.EnterHidden(s)
	return s, nil
}

// close gives back what the session still holds. A second call does nothing.
func (s *session) close() {
	_ = s.decide(queues.Undelivered, s.tags()) // fails only for tags that are not held
	s.Flush()
	s.Leave()
}

// Client implements engine.Holder.
func (s *session) Client() status.Client { return s.client }

// AppendUnacked implements engine.Holder.
func (s *session) AppendUnacked(list []status.Unacked, q *queues.Queue, most int) []status.Unacked {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.held {
		if d.From.Queue == q && len(list) < most {
			list = append(list, status.Unacked{Client: s.client, ID: d.Seq, Channel: channel, DeliveryTag: d.Tag, Since: time.Unix(0, int64(d.At))})
		}
	}
	return list
}

func (s *session) tags() []uint64 { return slices.Sorted(maps.Keys(s.held)) }

// decide ends the session's hold on messages. If it does not hold one of them, it still ends that on the others.
func (s *session) decide(what queues.Decision, tags []uint64) (err *amqp.Error) {
	list := make([]queues.Out, 0, len(tags))
	s.mu.Lock()
	for _, tag := range tags {
		if d, ok := s.held[tag]; ok {
			list = append(list, d)
			delete(s.held, tag)
		} else {
			err = amqp.ChannelError(amqp.PreconditionFailed, "unknown delivery tag %d", tag)
		}
	}
	s.mu.Unlock()
	if len(list) == 0 {
		return err
	}
	if what == queues.Ack {
		s.CountAcked(list)
		s.Ack(list)
		s.Flush()
		return err
	}
	s.Worker.Begin()
	s.Worker.Settle(list, what)
	s.Worker.Finish()
	return err
}

// get polls a queue.
func (s *session) get(name string) (m status.Message, ok bool, err *amqp.Error) {
	q, err := s.FindQueue(name)
	if err == nil {
		err = q.CheckGet()
	}
	if err != nil {
		return m, false, err
	}
	t := taken{s: s, reads: true}
	s.Worker.Begin()
	ok, err = q.Get(&s.Worker, false, &t)
	s.Worker.Finish()
	if ok {
		m, err = t.read()
	}
	return m, ok && err == nil, err
}

// taken is one message on its way out of its queue. Got notes what it needs under the queue's lock, and read does what
// takes time.
type taken struct {
	s     *session
	reads bool // the caller wants the message, and not only its tag

	tag     uint64
	message status.Message // without properties and body
	record  message.Record // a copy
	blob    *store.Blob    // has the body, else nil; retained until read
	logged  seglog.LSN     // the log has to be written up to here before anybody sees the message
}

// Got implements queues.Polled.
func (t *taken) Got(w *queues.Worker, q *queues.Queue, d *queue.Delivery, rec message.Record, ready int) {
	s := t.s
	s.lastTag++
	t.tag = s.lastTag
	s.mu.Lock()
	s.held[t.tag] = queues.Out{From: &queues.Source{Queue: q}, Seq: d.Seq, Tag: t.tag, At: w.Now()}
	s.mu.Unlock()
	if t.reads {
		t.record = slices.Clone(rec)
		t.message = status.Message{Exchange: string(rec.Exchange()), Key: string(rec.Key()), Redelivered: d.Entry.Flags&queue.Redelivered != 0, Left: ready}
		if t.blob = w.Blob(d); t.blob != nil {
			t.blob.Retain()
		}
	}
	if w.Traces(q) {
		w.TraceDelivery(q, d, rec, queues.Receiver{Connection: s.client.Connection, Channel: channel, User: s.client.User})
	}
	t.logged = w.SentPolled(q, d)
}

// read returns the whole message. If that fails, the message is given back.
func (t *taken) read() (status.Message, *amqp.Error) {
	m := t.message
	var err error
	if t.blob == nil {
		m.Body = t.record.AppendBody(nil)
	} else {
		if m.Body, err = readBody(t.blob, t.record.BodyBytes()); err != nil {
			t.blob.Suspect() // so it is set aside when its turn comes again
		}
		t.blob.Release()
	}
	if err == nil {
		m.Properties, err = t.record.Properties()
	}
	if err == nil && t.logged > 0 {
		err = t.s.WaitWritten(t.logged)
	}
	if err != nil {
		t.s.Logger().Error("a message cannot be read, and stays in its queue", "vhost", t.s.VHost(), "error", err)
		_ = t.s.decide(queues.Undelivered, []uint64{t.tag}) // it is held
		return status.Message{}, amqp.ConnectionError(amqp.InternalError, "a stored message cannot be read")
	}
	return m, nil
}

func readBody(blob *store.Blob, bytes uint64) ([]byte, error) {
	r, err := blob.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if uint64(r.Bytes()) != bytes {
		return nil, fmt.Errorf("a body of %d bytes is in a file for %d", bytes, r.Bytes())
	}
	body := make([]byte, 0, bytes)
	for {
		part, err := r.Next()
		if err == io.EOF {
			return body, nil
		}
		if err != nil {
			return nil, err
		}
		body = append(body, part...)
	}
}
