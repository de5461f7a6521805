// Package benchsuite measures a fixed list of loads against one or more brokers in turn,
// keeps every run as a JSON file, and makes a table and a chart from these files.
//
// What must hold: in each round of a row every broker gets one run, and each round starts
// with a different broker, so that changes on the machine affect all brokers alike. A
// table is made from the files alone. A failed run is kept as a file too, and is shown.
//
// Everything runs on the caller's goroutine.
package benchsuite
