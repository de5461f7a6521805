package queue

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// keyedModel is what a keyed queue that holds keys has to do: of each key, only the first message is handed out, and a dead
// letter stays the first one until it has come back and is done, or its key is released.
type keyedModel struct {
	t       *testing.T
	m       *Machine
	keys    map[uint64]uint64   // by reference
	waiting map[uint64][]uint64 // by key: the references that are not done, in order
	dead    map[uint64]bool     // by key: the first message is a dead letter
	out     Output
	now     Time
	ref     uint64
}

func newKeyedModel(t *testing.T, cfg Config) *keyedModel {
	k := &keyedModel{t: t, keys: map[uint64]uint64{}, waiting: map[uint64][]uint64{}, dead: map[uint64]bool{}}
	k.use(New(cfg, 0))
	return k
}

func (k *keyedModel) use(m *Machine) {
	k.m = m
	m.KeyOf = func(ref uint64, _ []byte) (uint64, bool) { return k.keys[ref], true }
}

// publish enqueues a message. If back is set, it is the dead letter of its key.
func (k *keyedModel) publish(key uint64, back bool) {
	k.ref++
	k.keys[k.ref] = key
	msg := Message{Entry: Entry{Ref: k.ref, BodyBytes: uint32(k.ref % 50), Flags: Persistent}, Priority: k.m.Subqueue(key, true), TTLMillis: -1}
	if back {
		msg.Back, k.dead[key], k.waiting[key][0] = &key, false, k.ref
	} else {
		k.waiting[key] = append(k.waiting[key], k.ref)
	}
	k.m.Enqueue(k.now, msg, &k.out)
}

// get takes a message and checks that it is the turn of that one.
func (k *keyedModel) get() (Delivery, bool) {
	d, ok := k.m.Get(k.now, false, &k.out)
	if !ok {
		return d, false
	}
	key := k.keys[d.Entry.Ref]
	if k.dead[key] || k.waiting[key][0] != d.Entry.Ref {
		k.t.Fatalf("key %d: message %d is handed out, its first one is %d, a dead letter: %v", key, d.Entry.Ref, k.waiting[key][0], k.dead[key])
	}
	return d, true
}

// reject makes a message a dead letter, and moves it at once.
func (k *keyedModel) reject(s Seq, ref uint64) {
	k.m.Reject(s, &k.out)
	key := k.keys[ref]
	if !k.m.HoldsKeyOf(Rejected, key) || !k.m.FinishHolding(s, key, fmt.Sprint(key), &k.out) {
		k.t.Fatalf("key %d is not held", key)
	}
	k.dead[key] = true
}

func (k *keyedModel) done(ref uint64) {
	key := k.keys[ref]
	k.waiting[key] = k.waiting[key][1:]
}

// restart makes the queue anew from its images, and checks that it holds the same keys.
func (k *keyedModel) restart(cfg Config) {
	held := k.m.HeldCount()
	m := restartedFair(k.t, cfg, k.m)
	for _, h := range m.UnknownHeld() {
		m.LearnHeld(h.Seq, k.keys[h.Entry.Ref], fmt.Sprint(k.keys[h.Entry.Ref]))
	}
	if k.use(m); m.HeldCount() != held {
		k.t.Fatalf("%d keys are held after a restart, and %d before", m.HeldCount(), held)
	}
}

// TestHeldKeys: in random histories, messages wait while one with the same key is a dead letter, and only these.
func TestHeldKeys(t *testing.T) {
	for seed := range histories() {
		rng := rand.New(rand.NewPCG(seed, 4))
		cfg := NoLimits()
		cfg.Keyed, cfg.Durable, cfg.HasDLX, cfg.HoldKeysBy, cfg.CountCrashes = true, true, true, "key", seed%2 == 1
		k := newKeyedModel(t, cfg)
		unacked := map[uint64]Seq{}
		for range 3000 {
			k.out.Reset()
			k.now += millisecond
			refs := slices.Sorted(maps.Keys(unacked))
			held := slices.DeleteFunc(slices.Sorted(maps.Keys(k.dead)), func(key uint64) bool { return !k.dead[key] })
			switch what := rng.IntN(200); {
			case what == 0:
				k.restart(cfg)
				clear(unacked)
			case what < 80:
				k.publish(uint64(rng.IntN(600)), false) // some share a subqueue
			case what < 140:
				if d, ok := k.get(); ok {
					unacked[d.Entry.Ref] = d.Seq
				}
			case what < 190 && len(refs) > 0:
				ref := refs[rng.IntN(len(refs))]
				switch s := unacked[ref]; {
				case what < 150:
					k.reject(s, ref)
				case what < 160:
					k.m.Return(s, Requeue, &k.out)
					k.m.Requeued(k.now, &k.out)
				default:
					k.m.Settle(s, &k.out)
					k.done(ref)
				}
				delete(unacked, ref)
			case what >= 190 && len(held) > 0:
				key := held[rng.IntN(len(held))]
				if what < 195 {
					k.publish(key, true)
				} else {
					k.m.ReleaseKeys(fmt.Sprint(key), false, &k.out)
					k.dead[key], k.waiting[key] = false, k.waiting[key][1:]
				}
			}
		}
		k.m.ReleaseKeys("", true, &k.out) // the rest has to come
		for key, dead := range k.dead {
			if dead {
				k.dead[key], k.waiting[key] = false, k.waiting[key][1:]
			}
		}
		for _, ref := range slices.Sorted(maps.Keys(unacked)) {
			k.m.Settle(unacked[ref], &k.out)
			k.done(ref)
		}
		for d, ok := k.get(); ok; d, ok = k.get() {
			k.m.Settle(d.Seq, &k.out)
			k.done(d.Entry.Ref)
		}
		for key, list := range k.waiting {
			if len(list) > 0 {
				t.Fatalf("seed %d, key %d: %v never came", seed, key, list)
			}
		}
		if m := k.m; m.ReadyCount()+m.UnackedCount()+m.MovingCount()+m.DelayedCount()+m.HeldCount() != 0 || m.ReadyBytes()+m.UnackedBytes()+m.MovingBytes()+m.DelayedBytes() != 0 {
			t.Errorf("seed %d: the queue is not empty: %d ready, %d unacked, %d moving, %d delayed, %d held", seed,
				m.ReadyCount(), m.UnackedCount(), m.MovingCount(), m.DelayedCount(), m.HeldCount())
		}
	}
}

// TestHeldKeysHaveArrived: a dead letter that holds its key is not handed out again with those that still have to arrive. Neither
// is a message that has taken its place.
func TestHeldKeysHaveArrived(t *testing.T) {
	cfg := NoLimits()
	cfg.Keyed, cfg.Durable, cfg.HasDLX, cfg.HoldKeysBy, cfg.AtLeastOnce, cfg.Overflow = true, true, true, "key", true, RejectPublish
	k := newKeyedModel(t, cfg)
	reject := func() Seq {
		d, _ := k.get()
		k.m.Reject(d.Seq, &k.out)
		return d.Seq
	}
	var dead [3]Seq
	for key := range dead {
		k.publish(uint64(key), false)
		dead[key] = reject()
		k.m.Postpone(0, dead[key])
	}
	round := func(want ...Seq) {
		t.Helper()
		k.now += retryMost
		k.out.Reset()
		k.m.Expire(k.now, &k.out)
		var got []Seq
		for _, d := range k.out.Dead {
			got = append(got, d.Seq)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("dead letters %v are handed out, want %v", got, want)
		}
		for _, s := range dead[1:] {
			k.m.Postpone(k.now, s)
		}
	}
	round(dead[:]...)
	k.m.FinishHolding(dead[0], 0, "0", &k.out)
	round(dead[1:]...)
	k.publish(0, true)
	if s := reject(); s != dead[0] {
		t.Fatalf("the message that came back is %d, want %d", s, dead[0])
	}
	round(dead[1:]...)
}
