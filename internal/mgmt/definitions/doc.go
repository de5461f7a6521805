// Package definitions reads and writes RabbitMQ's definitions files: everything that is
// configured or declared on a broker, as one JSON document.
//
// Parse reads a file of RabbitMQ 3.8 to 4.3 or LavinMQ, exported by their HTTP API or
// their command lines, and evens out the differences. Import creates the objects of the
// file on a Target in one edit of the engine. The rules for clients therefore also decide
// what is valid in a file, and a file is imported as a whole or not at all. The Report
// says what happened to each object. Export makes a document from the current state.
//
// Existing queues and exchanges are left as they are, as in RabbitMQ. Users, permissions,
// policies and parameters are replaced. Objects that this version cannot create (exchange
// types of plugins) are kept in the catalogue and appear in the next export. Nothing is
// deleted because the file does not mention it.
//
// The package is pure: no goroutine, clock or I/O. JSON objects are amqp.Table values
// here, because the catalogue stores such tables and the management API writes them.
//
// Sources: RabbitMQ's "Schema Definition Export and Import", and what 3.10 and 4.3 write
// and accept (testdata, test/mgmt).
package definitions
