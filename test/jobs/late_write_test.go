package jobs

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// The network keeps the requests of all calls, and delivers them when the calls have failed.
func TestWriteThatArrivesLate(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		node, leader := c.Follower(), c.Leader()
		var fixtures []*fixture
		var states []string
		for _, call := range writeCalls {
			f := newFixture(t, c.Nodes[node], strings.ReplaceAll(call.name, " ", "-"), call)
			fixtures, states = append(fixtures, f), append(states, f.state())
		}
		c.Net.Cut("addr-"+node, "addr-"+leader)
		c.Net.Cut("addr-"+leader, "addr-"+node)
		var calls sync.WaitGroup
		for i, call := range writeCalls {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				began := time.Now()
				err := call.call(ctx, fixtures[i])
				waitsForLeader := strings.HasPrefix(call.name, "Declare")
				if took := time.Since(began); !errors.Is(err, chronos.ErrNoLeader) || (took > 6*time.Second && !waitsForLeader) {
					t.Errorf("%s: %v after %v", call.name, err, took)
				}
			})
			time.Sleep(time.Millisecond)
		}
		calls.Wait()
		c.Net.Mend("addr-"+node, "addr-"+leader)
		c.Net.Mend("addr-"+leader, "addr-"+node)
		time.Sleep(5 * time.Second)
		for i, f := range fixtures {
			if got := f.state(); got != states[i] && f.lock == nil { // a lock ends with the node's lease
				t.Errorf("%s has failed, and then changed\n%sto\n%s", f.name, states[i], got)
			}
		}
	})
}

// A call that finds nothing to change must not overlook a failed write that waits for the disk.
func TestWriteAfterOneThatWaitsForTheDisk(t *testing.T) {
	t.Parallel()
	var isSlow atomic.Bool
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.LogWrite = func() error {
			if isSlow.Swap(false) {
				time.Sleep(8 * time.Second)
			}
			return nil
		}
	})
	wanted := chronos.Job{ID: "report", Handler: "h", Description: "wanted"}
	for name, setBack := range map[string]func(r *rig.Node) error{
		"PutAll":   func(r *rig.Node) error { return errOf(r.PutAll(r.Ctx, []chronos.Job{wanted})) },
		"Put":      func(r *rig.Node) error { return errOf(r.Put(r.Ctx, wanted)) },
		"Rollback": func(r *rig.Node) error { return errOf(r.Rollback(r.Ctx, wanted.ID, 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.Must(errOf(r.Put(r.Ctx, wanted)))
				isSlow.Store(true)
				ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
				defer cancel()
				if _, err := r.Put(ctx, chronos.Job{ID: wanted.ID, Handler: "h", Description: "failed"}); !errors.Is(err, chronos.ErrUncertain) {
					r.T.Fatalf("on the slow disk: %v", err)
				}
				time.Sleep(4 * time.Second)
				r.Must(setBack(r))
				r.Must(r.Sync(r.Ctx))
				if job, err := r.Get(r.Ctx, wanted.ID); err != nil || job.Description != wanted.Description {
					r.T.Errorf("the job is the %s one: %v", job.Description, err)
				}
			})
		})
	}
}

// Nor must it refuse because of a state that such a write is about to change.
func TestRefusalAfterWriteThatWaitsForTheDisk(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		ctx, cancel := context.WithTimeout(r.Ctx, time.Microsecond)
		defer cancel()
		if _, err := r.Put(ctx, chronos.Job{ID: "report", Handler: "h"}); !errors.Is(err, chronos.ErrUncertain) {
			r.T.Fatalf("on the slow disk: %v", err)
		}
		r.Must(r.Delete(r.Ctx, "report"))
	})
}
