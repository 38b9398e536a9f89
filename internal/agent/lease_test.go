package agent

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

// Rejoining lets other nodes receive this node's attempts, so it waits until they are canceled.
func TestNoRejoinWhileFencing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, err := raftfsm.OpenNode(raftfsm.Config{ID: "a", InMemory: true, NoCompaction: true})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		const length = 5 * time.Second
		var proposed atomic.Int64
		release := make(chan struct{})
		a := New(Config{
			Name: "a", Logger: slog.New(slog.DiscardHandler),
			Cluster:              &Cluster{Lease: length, Fenced: func() { <-release }},
			RemoveAbortedRestore: func(context.Context) error { return nil },
			Propose: func(context.Context, *raftfsm.Command) (*raftfsm.Result, error) {
				proposed.Add(1)
				return &raftfsm.Result{Code: raftfsm.Code_CODE_OK}, nil
			},
		})
		defer a.Dispatcher().Close()
		defer a.Stop()
		a.Open(node)
		a.lease.start()
		a.lease.requestFence()
		time.Sleep(length)
		if n := proposed.Load(); n != 0 || a.Alive() {
			t.Errorf("while fencing: %d commands, alive %v", n, a.Alive())
		}
		close(release)
		time.Sleep(length)
		if n := proposed.Load(); n == 0 || !a.Alive() {
			t.Errorf("after fencing: %d commands, alive %v", n, a.Alive())
		}
	})
}
