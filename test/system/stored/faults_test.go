package stored

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/raftfsm"
)

func (a *archive) tryToOpen(t *testing.T) (*chronos.Scheduler, error) {
	time.Sleep(time.Until(a.At) + time.Second)
	return rig.New(t, chronos.Options{Dir: a.path("node"), Node: "node", Retention: keepAll, Logger: rig.Quiet})
}

// The space runs out at one of the first writes to the log. Whether or not New succeeds then, it harms nothing.
func TestLogRunsOutOfSpace(t *testing.T) {
	for room := range int64(4) {
		t.Run(fmt.Sprint("after ", room, " writes"), func(t *testing.T) {
			a := unpack(t, "node-4")
			var left atomic.Int64
			left.Store(room)
			rig.AdjustRaft(t, func(c *raftfsm.Config) {
				c.LogWrite = func() error {
					if left.Add(-1) < 0 {
						return syscall.ENOSPC
					}
					return nil
				}
			})
			synctest.Test(t, func(t *testing.T) {
				if s, err := a.tryToOpen(t); err == nil {
					a.wantWhole(t, s)
					_ = s.Close()
				}
			})
			left.Store(1 << 60)
			a.open(t, "node", func(r *rig.Node) {
				wantCurrentFormat(r.T, r.Scheduler)
				a.wantWhole(r.T, r.Scheduler)
				a.carryOn(r)
			})
		})
	}
}

// Format 4 has neither the index for queries nor kinds, and the backlog is too long for one step of their migration. A copy
// before each write to the log is what a kill at that moment leaves.
func TestKillInMigration(t *testing.T) {
	a := unpack(t, "backlog-4")
	var kills []string
	t.Run("without a kill", func(t *testing.T) {
		var copying sync.Mutex
		rig.AdjustRaft(t, func(c *raftfsm.Config) {
			c.LogWrite = func() error {
				time.Sleep(time.Millisecond) // until nothing else writes files
				copying.Lock()
				defer copying.Unlock()
				kills = append(kills, fmt.Sprint("kill-", len(kills)))
				return sparse.CopyDir(a.path("node"), a.path(kills[len(kills)-1]))
			}
		})
		a.open(t, "node", func(r *rig.Node) {
			r.Start()
			time.Sleep(time.Second)
			a.wantBacklog(r)
		})
	})
	if len(kills) < 6 { // the election, the raise, two more steps of the index, and the kinds
		t.Fatalf("only %d writes to the log: the migration has no middle", len(kills))
	}
	for _, dir := range kills {
		t.Run(dir, func(t *testing.T) {
			t.Parallel()
			a.open(t, dir, func(r *rig.Node) {
				r.Start()
				time.Sleep(time.Minute)
				a.wantWhole(r.T, r.Scheduler)
				a.wantBacklog(r)
			})
		})
	}
}

// wantBacklog checks that the index and the kinds count each execution of the backlog once.
func (a *archive) wantBacklog(r *rig.Node) {
	r.T.Helper()
	want := 0
	for _, x := range a.Executions {
		if isUnfinished(x) {
			want++
		}
	}
	if found := executionsOf(r.T, r.Scheduler, chronos.Query{Kind: "new", Status: []chronos.Status{chronos.StatusPending}}); len(found) != want || want <= 2_000 {
		r.T.Errorf("a query finds %d of %d executions", len(found), want)
	}
	kinds, err := r.Kinds(r.Ctx)
	r.Must(err)
	if len(kinds) != 2 || kinds[0].Name != "new" || kinds[0].Backlog != want {
		r.T.Errorf("the backlog has %d executions, and the kinds are %+v", want, kinds)
	}
}
