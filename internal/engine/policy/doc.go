// Package policy evaluates policies: it decides which definitions are valid, which policy
// applies to a queue or an exchange, and explains why the others do not apply.
//
// A policy is an entry of the catalogue. It applies to queues and exchanges of its
// virtual host whose names match its pattern. If several match, only the one with the
// highest priority applies: policies do not add up. Operator policies are chosen the same
// way among themselves. So a queue has at most one policy of each kind, and
// topology.EffectiveArgs merges them with the queue's own arguments.
//
// A Set holds the compiled policies of one virtual host. It never changes and is safe for
// concurrent use. The package does no I/O. It depends on time only through the time limit
// that package pattern sets on matching.
package policy
