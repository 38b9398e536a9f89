package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

// node is one member of the cluster.
type node struct {
	name, addr string
	id         *identity
	s          *chronos.Scheduler

	stopRun   func()
	runResult chan error // nil until Run is started
}

type team []*node

// startCluster makes a cluster of three and lets it run.
func startCluster(ctx context.Context, dir string, ca *authority) (team, error) {
	var t team
	var listeners []net.Listener
	var peers []chronos.Peer
	for _, name := range []string{"a", "b", "c"} {
		cert, err := ca.issue(name)
		if err != nil {
			return nil, err
		}
		n := &node{name: name, id: &identity{}}
		n.id.use(mutualTLS(cert, ca))
		l, err := n.id.listen(ctx, "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		n.addr = l.Addr().String()
		t, listeners, peers = append(t, n), append(listeners, l), append(peers, chronos.Peer{Node: name, Addr: n.addr})
	}
	var opening sync.WaitGroup // each waits for the others
	errs := make([]error, len(t))
	for i, n := range t {
		opening.Go(func() { errs[i] = n.start(ctx, filepath.Join(dir, n.name), listeners[i], peers) })
	}
	opening.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

// start opens the node's scheduler, declares the job "work", and calls Run in the background.
func (n *node) start(ctx context.Context, dir string, l net.Listener, peers []chronos.Peer) error {
	s, err := chronos.New(chronos.Options{
		Dir: dir, Node: n.name,
		Cluster: &chronos.Cluster{ID: "tls-example", Listener: l, Dial: n.id.dial, Peers: peers},
		Logger:  slog.New(slog.DiscardHandler), // keeps the demo quiet; use a real logger in your program
	})
	if err != nil {
		return errors.Join(err, l.Close())
	}
	n.s = s
	if err := s.Handle("work", func(context.Context, chronos.Execution) error { return nil }); err != nil {
		return err
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "work", Handler: "work", Parallel: 10}); err != nil {
		return err
	}
	run, end := context.WithCancel(ctx)
	n.stopRun, n.runResult = end, make(chan error, 1)
	go func() { n.runResult <- s.Run(run) }()
	return nil
}

// triggerFromEachNode triggers the job once from each node, which shows that each can reach the
// leader.
func (t team) triggerFromEachNode(ctx context.Context, out io.Writer) error {
	for _, n := range t {
		x, err := n.triggerAndWait(ctx)
		if err != nil {
			return fmt.Errorf("node %s: %w", n.name, err)
		}
		fmt.Fprintf(out, "  node %s asked for work, which %s\n", n.name, x.Status)
	}
	return nil
}

// triggerAndWait runs the job "work" once, and waits for its end. It retries while the cluster has no
// leader. A failed call may still have taken effect, so all tries use the same idempotency key.
func (n *node) triggerAndWait(ctx context.Context) (chronos.Execution, error) {
	req := chronos.TriggerRequest{Key: fmt.Sprint(n.name, time.Now().UnixNano()), Overlap: chronos.OverlapAllowAll}
	for {
		x, err := n.s.Trigger(ctx, "work", req)
		if errors.Is(err, chronos.ErrNoLeader) && ctx.Err() == nil {
			continue // no pause is needed: Trigger itself waits a while for a leader
		}
		if err != nil {
			return x, err
		}
		return n.s.Wait(ctx, x.ID)
	}
}

// close stops Run on all nodes before it closes any, because a node needs a quorum to record the
// results of its last attempts.
func (t team) close() error {
	var errs []error
	for _, n := range t {
		if n.runResult != nil {
			n.stopRun()
		}
	}
	for _, n := range t {
		if n.runResult != nil {
			errs = append(errs, <-n.runResult)
		}
	}
	for _, n := range t {
		if n.s != nil {
			errs = append(errs, n.s.Close())
		}
	}
	return errors.Join(errs...)
}
