// Package restrictions has only tests. They start a broker on each rabbitmq.conf in testdata, ask
// who gets in, as whom, and what the handshake of TLS shows, and compare the answers with those
// that RabbitMQ gave on the same file.
//
// With WARREN_RABBITMQ_PORT=P, they also start RabbitMQ 4.3 (test/peers, as root) on the ports P
// to P+5, and check the recorded answers. With WARREN_RECORD=1 as well, they record them.
package restrictions
