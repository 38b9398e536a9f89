// Cluster shows three processes that share their jobs, in about twenty seconds. It starts them on
// this machine, connected by TLS. Then it kills the leader with SIGKILL. The others continue, and
// the killed one is started again. In the end, it compares the history with what ran: every due
// time must be there, and none twice.
//
//	go run ./examples/cluster
//
// node.go is what your program needs to be a node of a cluster, and certs.go makes the
// certificates. The other files start, kill and watch the nodes.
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
	if dir := os.Getenv(nodeEnv); dir != "" { // the demo starts this program again for each node
		os.Exit(nodeMain(dir, os.Stdin, os.Stdout))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err := show(ctx, os.Stdout, 3500*time.Millisecond)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// show starts three nodes, kills the leader, restarts it, and checks that no due time was lost.
// Between these steps, the jobs run for the duration pause.
func show(ctx context.Context, w io.Writer, pause time.Duration) (err error) {
	dir, err := os.MkdirTemp("", "chronos-cluster-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := makeCerts(dir, nodes); err != nil {
		return fmt.Errorf("certificates: %w", err)
	}
	t := newTeam(w, dir)
	defer t.end() // before the directory is removed
	if err := t.form(ctx); err != nil {
		return err
	}
	if err := t.showRefusal(ctx); err != nil {
		return err
	}
	if err := t.watch(ctx, pause); err != nil {
		return err
	}
	over, err := t.failOver(ctx)
	if err != nil {
		return err
	}
	if err := t.watch(ctx, pause); err != nil {
		return err
	}
	if err := t.restart(ctx, over.killed); err != nil {
		return err
	}
	if err := t.watch(ctx, pause); err != nil {
		return err
	}
	found, err := t.audit(ctx, over)
	if err != nil {
		return err
	}
	t.summary(over, found)
	return t.stop(ctx)
}
