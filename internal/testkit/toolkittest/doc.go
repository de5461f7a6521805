// Package toolkittest is shared by the tests of package reliable: its own, which use the embedded
// broker and a clock that the test moves, those of test/guarantees, which run in real time, and those
// of test/databases. It has a Saboteur that cuts connections, a Log of what handlers saw, Scan, and
// short calls that publish, consume and wait.
//
// Any goroutine may use a Saboteur and a Log. Only tests use the package.
package toolkittest
