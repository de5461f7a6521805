// Package channel implements the channels of AMQP 0-9-1: it turns methods into requests to the engine
// and to package delivery, and their results into frames. It knows nothing about sockets.
//
// Only the connection's reader calls its Conn and its Channels, unless a method says otherwise. The engine
// calls back with deliveries and confirms from any goroutine.
package channel
