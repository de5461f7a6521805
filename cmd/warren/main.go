// Command warren is the WarrenMQ broker and its command line.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/warrenmq/warren/internal/cli"
	"github.com/warrenmq/warren/internal/cli/serve"
)

func main() {
	enterContainer(os.Args)
	leaveRoot(arguments(os.Args))
	// A reader that went away (warren consume q | head) is an error of the write
	// and not the end of the process, so that commands can leave a broker tidy.
	// It must not end the context either: sockets raise the signal too.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// After the first signal the command finishes what it is doing; a second one
	// ends the process at once.
	context.AfterFunc(ctx, stop)
	hangup := make(chan os.Signal, 1)
	if !signal.Ignored(syscall.SIGHUP) { // nohup asks for it to stay ignored
		signal.Notify(hangup, syscall.SIGHUP)
	}
	ctx = serve.WithHangup(ctx, hangup, func() { signal.Reset(syscall.SIGHUP) })
	os.Exit(cli.Run(ctx, arguments(os.Args), os.Stdin, os.Stdout, os.Stderr))
}
