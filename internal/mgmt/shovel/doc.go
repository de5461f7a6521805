// Package shovel reads and checks the parameters of shovels. A shovel moves messages from a queue or an
// exchange to another one, on this broker or elsewhere. Parameters have the form of RabbitMQ's plugin
// rabbitmq_shovel, and errors have its texts.
//
// The package only holds values, so programs that embed the broker do not need a client for it. Package
// transfer moves the messages. Everything here is safe for concurrent use.
package shovel
