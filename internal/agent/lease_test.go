package agent

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/pipenet"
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
			Cluster:              &Cluster{Lease: length, Lapsed: func() { <-release }},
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

// openCluster opens nodes until the test ends, and returns a follower, or else the only node.
func openCluster(t *testing.T, wires *pipenet.Network, names []string) *raftfsm.Node {
	var peers []raftfsm.Peer
	for _, name := range names {
		peers = append(peers, raftfsm.Peer{ID: name, Addr: name})
	}
	nodes := make([]*raftfsm.Node, len(names))
	var opening sync.WaitGroup
	for i, name := range names {
		cluster := &raftfsm.Cluster{ID: "test", Listener: wires.Listen(name), Dial: wires.Dialer(name), Peers: peers}
		opening.Go(func() {
			node, err := raftfsm.OpenNode(raftfsm.Config{ID: name, InMemory: true, NoCompaction: true, Cluster: cluster})
			if err != nil {
				t.Error(err)
				return
			}
			nodes[i] = node
			t.Cleanup(func() { _ = node.Close() })
		})
	}
	opening.Wait()
	if t.Failed() {
		t.FailNow()
	}
	if nodes[0].IsLeader() {
		return nodes[len(nodes)-1]
	}
	return nodes[0]
}

// The goroutines of the lease start late, which is all that they see of a freeze.
func TestLeaseAfterAFreeze(t *testing.T) {
	two := []string{"a", "b"}
	for name, c := range map[string]struct {
		nodes         []string
		freeze        time.Duration
		cutOff, ended bool
		lostWithin    time.Duration // 0: it is kept
	}{
		"the only replica":      {nodes: []string{"a"}, freeze: time.Minute},
		"shorter than a lease":  {nodes: two, freeze: 4 * time.Second},
		"nobody has ended it":   {nodes: two, freeze: 10 * time.Second},
		"the log has ended it":  {nodes: two, freeze: 10 * time.Second, ended: true, lostWithin: time.Millisecond},
		"cut off, and in time":  {nodes: two, freeze: 4 * time.Second, cutOff: true, lostWithin: 900 * time.Millisecond},
		"cut off, and too late": {nodes: two, freeze: 10 * time.Second, cutOff: true, lostWithin: 1700 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var wires pipenet.Network
				node := openCluster(t, &wires, c.nodes)
				a := New(Config{
					Name: node.ID(), Logger: slog.New(slog.DiscardHandler),
					Cluster: &Cluster{Lease: 5 * time.Second, Lapsed: func() {}},
					Propose: func(context.Context, *raftfsm.Command) (*raftfsm.Result, error) {
						if c.ended {
							return &raftfsm.Result{Code: raftfsm.Code_CODE_FENCED}, nil
						}
						return &raftfsm.Result{Code: raftfsm.Code_CODE_OK}, nil
					},
					RemoveAbortedRestore: func(context.Context) error { return nil },
				})
				defer a.Dispatcher().Close()
				defer a.Stop()
				a.Open(node)
				incarnation := a.Incarnation()
				a.lease.pulse.Thawed()
				time.Sleep(c.freeze)
				if c.cutOff {
					wires.Isolate(node.ID())
				}
				if waits := a.lease.mustWait(); waits != (len(c.nodes) > 1) {
					t.Errorf("due attempts wait: %v", waits)
				}
				a.done.Go(a.lease.watchExpiry)
				a.done.Go(a.lease.renew)
				time.Sleep(cmp.Or(c.lostWithin, 5*time.Second))
				lost := a.Incarnation() != incarnation
				if kept := c.lostWithin == 0; lost == kept || a.Alive() != kept || a.lease.mustWait() {
					t.Errorf("lost: %v; alive: %v; due attempts wait: %v", lost, a.Alive(), a.lease.mustWait())
				}
			})
		})
	}
}

// A platform may let a process run for only a moment at a time.
func TestFurtherFreezesDoNotProlongAReprieve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLease(&Agent{cfg: Config{Cluster: &Cluster{Lease: 5 * time.Second}}})
		l.a.lease = l
		l.pulse.Thawed()
		for range 2 {
			for i := range 3 {
				time.Sleep(10 * time.Second)
				if reprieved := time.Now().Before(l.thawedReprieveEnd()); reprieved != (i == 0) {
					t.Errorf("reprieved after freeze %d: %v", i, reprieved)
				}
				time.Sleep(time.Second)
			}
			l.countFrom(time.Now())
		}
	})
}

func TestLeaseShrinksOnlyWhenAnswersAreQuick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const long = 20 * time.Second
		var wires pipenet.Network
		l := newLease(&Agent{cfg: Config{Cluster: &Cluster{Lease: 5 * time.Second}}, node: openCluster(t, &wires, []string{"a"})})
		l.a.lease = l
		l.grantLength(long)
		time.Sleep(2 * time.Second)
		if l.needsOtherLength() {
			t.Errorf("after a slow answer, it wants %v", l.wantedLength())
		}
		l.countFrom(time.Now())
		if asked := l.requestLength(); asked != 0 || l.presentLength() != l.length() || !l.needsOtherLength() {
			t.Errorf("it has asked for %v, relies on %v, and would ask again: %v", asked, l.presentLength(), l.needsOtherLength())
		}
		l.grantLength(0)
		if l.needsOtherLength() {
			t.Error("it asks again after the answer")
		}
	})
}
