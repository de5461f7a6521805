// Package doctor finds classic mistakes on a live broker: settings and states that cause
// messages to be lost, handled twice, or stuck. It implements warren doctor.
//
// LookAt reads the state of the broker from its management API, twice. Examine hands both
// looks to package checks, and adds what only package reliable knows: what its delay
// networks should look like. Without a management API, LookOverAMQP sees little (lengths
// and consumers of the queues that it is given), and the report says what could not be
// examined.
//
// Nothing is changed on the broker, except by sampling (Sample), which takes messages and
// returns them. The package has no state, and one goroutine makes all calls.
package doctor
