// Package stomp tests STOMP from outside: with scripts that were recorded from RabbitMQ 4.3, with the binary, and
// (clients.sh) with other people's clients.
//
// # Scripts
//
// A file in testdata has one command a line, each followed by what RabbitMQ sent after it:
//
//	a connect [NAME:VALUE...]         opens connection a and logs in with STOMP 1.2; CONNECTED is not listed
//	a open [ws [SUBPROTOCOL...]]      only opens it, over TCP or WebSocket
//	a SEND NAME:VALUE... [body "text"] a frame; a word in quotes is a string of Go
//	a raw "bytes"
//	a drop                            closes it without DISCONNECT
//	api METHOD PATH [JSON] [-> MEMBER...]   a request to the management API, repeated for GET until the answer fits
//	= a RECEIPT receipt-id:1          an answer, with sorted headers
//	! why this broker differs
//	+ a ERROR ...                     what it sends instead; after "!" alone it sends nothing
//
// $ack.2 is the header ack of the second MESSAGE on the connection. Each script has a virtual host of its own, which
// is written VHOST. Nothing may be left unread at the end. A replay waits for the listed answers and for nothing else,
// so a command that another connection depends on needs a receipt. To record again:
//
//	test/stomp/rabbitmq.sh 11100
//	WARREN_STOMP_RECORD=11100 go test ./test/stomp -run TestRecord -parallel 20
//	test/peers/rabbitmq-forky.sh stop 11100
package stomp
