// Package letter connects the rules of package deadletter to the client library and to files.
//
// What must hold: a message that is read as a letter and published again has the same properties,
// also those that the library takes for absent. A file is read as it was written, or not at all.
//
// Any goroutine may call the functions.
package letter
