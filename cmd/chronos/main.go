// Chronos inspects and controls a scheduler, and checks schedules and job files. It uses the HTTP API of a running
// program, or reads the directory of a program that is not running.
//
//	go install github.com/chronos-go/chronos/cmd/chronos@main
//	chronos --help
//
// The [runbook] says what to type in an incident.
//
// [runbook]: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#start-here
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/term"
)

func main() {
	// Do not die of a closed terminal or pipe: the temporary copy of --dir must still be removed.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	c := &command{out: os.Stdout, errOut: os.Stderr, in: os.Stdin, env: os.Getenv, zone: time.Local, transport: newTransport()}
	if fd := int(os.Stdout.Fd()); term.IsTerminal(fd) {
		c.terminal = true
		c.color = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
		if width, _, err := term.GetSize(fd); err == nil {
			c.terminalWidth = width
		}
	}
	code := c.run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}
