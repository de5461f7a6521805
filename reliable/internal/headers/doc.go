// Package headers reads and writes the headers that a message carries through retries into its dead
// letter, and refuses messages that AMQP cannot express.
//
// What must hold: no header here begins with "x-", because those belong to the server. A copy
// contains none of the server's headers: if a server found its own x-death in a message, it would
// take the copy for a cycle and drop it. Headers always fit into a frame, however long an error is;
// if necessary, the history is dropped first.
//
// All functions are pure, so any goroutine may call them. Tables that are passed for writing belong
// to the caller.
package headers
