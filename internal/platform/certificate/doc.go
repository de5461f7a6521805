// Package certificate holds a TLS server's certificate and the authorities it trusts, and
// reads the certificates that clients present.
//
// A Keeper loads the certificate, the key and the client authorities from files. Reload
// replaces all of them at once, or none if anything is wrong with the files. New
// handshakes use the new ones; existing connections carry on. All methods of a Keeper are
// safe for concurrent use.
//
// Names in certificates are written the way RabbitMQ writes them, because they serve as
// user names (SASL EXTERNAL) and people compare them.
package certificate
