// Package ctl is warren ctl. It does the work of rabbitmqctl, rabbitmq-diagnostics and
// rabbitmqadmin through the management API of WarrenMQ or RabbitMQ. Verbs, arguments and
// columns are those of rabbitmqctl.
//
// Verbs is the only table of commands. The command line, its help, shell completion and
// the table in docs/reference/commands.md are made from it. Elsewhere lists the verbs of RabbitMQ's
// tools that warren ctl does not have, each with a reason.
//
// A command runs on the goroutine that calls cli.Run, and starts no goroutines.
package ctl
