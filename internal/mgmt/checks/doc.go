// Package checks finds classic mistakes in what a management API says about a broker. Both
// warren doctor and the broker itself use it.
//
// Examine compares two looks at a broker, or judges a single one. It is a pure function
// that runs one check after the other. A check reports facts about this broker, not guesses
// about other systems. Where a broker shows only a sign of a mistake, the finding is a
// Suspicion.
//
// The package knows no client and does no I/O. Any goroutine may call it.
package checks
