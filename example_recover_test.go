package chronos_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/chronos-go/chronos"
)

// Two of three nodes are gone for good. The third goes on, without a restart.
func ExampleScheduler_Recover() {
	nodes := openLocalCluster("a", "b", "c")
	survivor := nodes[0]
	defer survivor.Close()
	nodes[1].Close()
	nodes[2].Close()

	ctx := chronos.WithActor(context.Background(), "ann")
	plan, err := survivor.Recover(ctx, chronos.RecoverRequest{})
	if err != nil {
		panic(err)
	}
	fmt.Println("go on:", plan.Survivors)
	fmt.Println("given up:", plan.Lost)

	// Let a person check that b and c are gone, and not only cut off. Then:
	if _, err := survivor.Recover(ctx, chronos.RecoverRequest{Confirmation: plan.Confirmation}); err != nil {
		panic(err)
	}
	fmt.Println("leader:", survivor.Status().Leader)
	// Output:
	// go on: [a]
	// given up: map[b:it does not answer c:it does not answer]
	// leader: a
}

// openLocalCluster opens nodes in memory, which talk over the loopback address.
func openLocalCluster(names ...string) []*chronos.Scheduler {
	var listeners []net.Listener
	var peers []chronos.Peer
	for _, name := range names {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			panic(err)
		}
		listeners, peers = append(listeners, listener), append(peers, chronos.Peer{Node: name, Addr: listener.Addr().String()})
	}
	nodes := make([]*chronos.Scheduler, len(names))
	var opening sync.WaitGroup
	for i, name := range names {
		opening.Go(func() {
			var err error
			nodes[i], err = chronos.New(chronos.Options{
				InMemory: true, Node: name, Logger: slog.New(slog.DiscardHandler),
				Cluster: &chronos.Cluster{ID: "orders", Listener: listeners[i], Peers: peers},
			})
			if err != nil {
				panic(err)
			}
		})
	}
	opening.Wait()
	return nodes
}
