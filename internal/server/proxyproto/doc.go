// Package proxyproto reads the header that a load balancer puts at the start of a
// connection to say who the client is: the PROXY protocol, versions 1 and 2.
//
// Read takes exactly the header from the connection, so the caller can read the rest in
// any way. It keeps nothing, and starts no goroutines.
package proxyproto
