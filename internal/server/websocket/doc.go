// Package websocket makes WebSocket (RFC 6455) a transport, as TLS is one: Endpoint.Upgrade answers the HTTP request on
// a connection, and returns a stream of bytes for any protocol.
//
// A browser lets every page open a WebSocket to every address, this machine included. So a page counts as foreign unless
// it comes from this machine or from a listed origin, and the server and the protocol must then grant it nothing for
// where the browser is or for what the browser adds by itself.
//
// One goroutine may read a Conn while another writes it.
package websocket
