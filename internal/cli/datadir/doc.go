// Package datadir has the commands that work on a data directory: check, dump, salvage,
// reset-password, backup and restore. Package store reads the directory; this package
// presents the result as text or, with --json, as JSON. Backup works while the broker
// runs; check, dump, salvage and reset-password refuse a directory that a broker is
// using.
//
// A command runs on the goroutine that calls cli.Run, and leaves no goroutines behind. Names
// and bodies are other people's text, and go through stdio.Visible.
package datadir
