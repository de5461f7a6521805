// Package promises checks two promises to those who use an earlier release.
//
// What was written against a release keeps working. testdata/recorded has the surface of each release, as its own
// binary showed it: commands and flags, settings, routes, the members of answers and of --json, and metrics. The
// same probes run against today's code, which may have more, but not less. apidiff compares the Go API.
//
// What a release has stored opens, whole. testdata/stored has data directories, backups, the directories of
// clusters, files of dead letters and stores of the toolkit, each written by the first commit with that format.
//
// differences.txt lists what has changed all the same, and why. A line that covers nothing fails.
//
// go test needs only Go. run.sh builds the earlier releases from the history, and adds the Go API, the stores in
// SQL and Redis, and the way back to the latest release. For a new release or format, add its commit to run.sh and
// to the table in the test, and call "run.sh record": it records what is missing, and changes no recording.
//
// What must hold: a recording never comes from today's code. After a change of a probe, delete the recording and
// record it again. Each test has its own brokers, which only its goroutine uses.
package promises
