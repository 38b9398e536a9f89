// Locks shows work that only one node of a cluster does at a time: a lock with a fencing token, and
// what happens when its node loses contact or closes. Jobs need no lock, because each due time runs
// once in the whole cluster anyway.
//
//	go run ./examples/locks
//
// The three nodes are in this one process, on the loopback interface. It ends by itself. leader.go
// is what your program needs. A real cluster uses TLS: see examples/tls.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err := show(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// show moves a lock between three nodes: it cuts off the first holder, and closes the second. In
// between, it shows that an old fencing token is refused.
func show(ctx context.Context, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "chronos-locks-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	t, err := form(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	books := newLedger(out)
	for _, n := range t {
		n.start(ctx, books)
	}
	first, err := books.awaitNextHolder(ctx)
	if err != nil {
		return err
	}

	books.printf("-- %s is cut off: it stops on its own, before another node has the lock.\n", first)
	t.node(first).cable.setCut(true)
	second, err := books.awaitNextHolder(ctx)
	if err != nil {
		return err
	}
	books.printf("-- Somebody comes with the token of %s, as if it had slept all the time:\n", first)
	refusal := books.write(first, books.token(first))
	if !errors.Is(refusal, errStale) {
		return fmt.Errorf("the ledger took an old token, which is lower than that of %s", second)
	}
	books.printf("  refused: %v\n", refusal)
	if err := t.node(first).rejoin(ctx); err != nil { // without second, the quorum needs it
		return err
	}

	books.printf("-- %s is closed: it gives the lock back, and another node has it at once.\n", second)
	if err := t.node(second).close(); err != nil {
		return err
	}
	if _, err := books.awaitNextHolder(ctx); err != nil {
		return err
	}
	books.printf("-- All are closed.\n")
	return nil
}
