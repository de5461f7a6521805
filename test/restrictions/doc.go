// Package restrictions has only tests. They start a broker on each rabbitmq.conf in testdata, ask
// who gets in, as whom, and what the handshake of TLS shows, and compare the answers with those
// that RabbitMQ gave on the same file. A test in internal/cli/config fails if a key that restricts
// access is in none of the files.
//
// With WARREN_RABBITMQ_PORT=P, they also start RabbitMQ 4.3 (test/peers, as root) on the ports P
// to P+9, and check the recorded answers. With WARREN_RECORD=1 as well, they record them. The
// files with LDAP need WARREN_TEST_LDAP, which test/peers/slapd-debian.sh prints.
package restrictions
