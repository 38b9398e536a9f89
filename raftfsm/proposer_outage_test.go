package raftfsm

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
)

// Each call needs an entry of its own, so most of them wait in the queue.
func TestEachCallWaitsEquallyLongForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRaft{answer: func(int, *command.Batch) (error, bool) { return raft.ErrNotLeader, true }}
		p := startProposer(f)
		defer f.end(p)
		var calls sync.WaitGroup
		for i := range 3 * workers {
			calls.Go(func() {
				began := time.Now()
				_, err := p.propose(t.Context(), []*Command{noted("", command.MaxBytes*2/3)})
				if took := time.Since(began); !errors.Is(err, ErrNoLeader) || took < p.leaderTimeout || took > p.leaderTimeout+retryMax {
					t.Errorf("call %d: %v after %v", i, err, took)
				}
			})
			time.Sleep(200 * time.Millisecond)
		}
		calls.Wait()
	})
}
