// Package s3 keeps a repository of backups in an object store that speaks Amazon's protocol S3. Each
// object of the repository is one object there. Credentials, region and endpoint come from where
// Amazon's SDK looks for them.
//
// The store has no locks, so a writer announces itself with an object in the folder locks/, and
// stops writing well before others take that object for abandoned (lease.go). For this the store has
// to list an object as soon as it is written.
//
// No request waits for ever: a connection on which nothing moves is given up (timeout.go).
//
// Only one goroutine may use a vault. A timer renews its lock.
package s3
