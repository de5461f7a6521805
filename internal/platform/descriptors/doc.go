// Package descriptors divides the file descriptors of the process. Connections get a
// fixed number, and the rest is reserved for the data directory, which has to open log
// files while clients hold sockets.
//
// Code that takes a descriptor need not count those in use. The system always gives out
// the lowest free number, so a new descriptor with the number n or more proves that n
// others are in use, whatever part of the process holds them.
//
// Where the limit is not known (Windows), a Budget allows everything. All methods are
// safe for concurrent use.
package descriptors
