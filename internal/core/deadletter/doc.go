// Package deadletter has the rules for dead letters that the command line, the management API, the
// page and package reliable share: where and why a message died, which letters a filter selects,
// what a redrive changes, which letters are copies of each other, and how a file holds them.
//
// What must hold: headers come from publishers, so every value may be missing or of any type.
// Nothing that a header claims gives a message a right, such as a user id. No function changes the
// tables that it is given.
//
// The package is pure, so any goroutine may call it. Package deadlettertest has the cases against
// which its users are tested.
package deadletter
