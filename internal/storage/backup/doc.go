// Package backup copies data directories to a repository, and back.
//
// A backup is consistent although the broker continues to work. No file that it needs is removed from
// the data directory meanwhile (hold.Hold). And because the log is a sequence of batches, every prefix
// of it is a state in which the broker once was. A backup contains everything that was confirmed before
// Create was called.
//
// A repository is a Vault with these folders:
//
//	files/     pieces of files, each stored once for all backups that have it
//	backups/   a JSON file for each backup, which is written last
//	locks/     only in an object store; see package s3
//
// Log files and the segments of streams only grow, so the next backup stores their new part as another
// piece. All other files are one piece. Their names include a hash of their contents, except for blobs,
// which never change. Pieces that belong to no backup are left over from an interrupted or removed
// backup. Prune removes them.
//
// The files of streams are copied before the log. So the log has all their messages, and also those that
// were written to the files later.
//
// Create and Prune lock the repository, so that nobody removes pieces of a backup that is being written.
// Readers take no lock. Only one goroutine may use a Repository.
package backup
