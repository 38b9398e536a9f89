package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/pprof"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/faults/trap"
)

// order is what the parent wants of a node of a cluster: one line of its
// standard input. The answer is one line of its standard output; orders are
// worked on side by side.
type order struct {
	N    uint64
	Op   string
	Seq  string   `json:",omitempty"` // the call's name: actor of a put, key of a trigger
	Job  string   `json:",omitempty"`
	Plan *plan    `json:",omitempty"`
	Path string   `json:",omitempty"`
	From int64    `json:",omitempty"`
	To   int64    `json:",omitempty"`
	Aim  trap.Aim `json:",omitzero"`

	On       bool          `json:",omitempty"` // the state that opDescribe or opSetPause sets
	Patience time.Duration `json:",omitempty"` // of the caller; 0 is orderLimit
}

// What a node can be told.
const (
	opPut          = "put"
	opTrigger      = "trigger"
	opStatus       = "status"
	opSync         = "sync"
	opBehind       = "behind"        // how many jobs have an instant that passed a while ago
	opPause        = "pause all"     // jobs
	opUnfinished   = "unfinished"    // how many executions are
	opUnfinishedOf = "unfinished of" // a job
	opDump         = "dump"
	opProfile      = "profile" // of the processor, for ten seconds
	opBackfill     = "backfill"
	opRows         = "rows" // how many backfilled executions of a job have succeeded
	opMemory       = "memory"
	opDueBy        = "due by"    // how many jobs have a next due time up to To
	opTrap         = "trap"      // stop the state machine in the middle of a crowd
	opDescribe     = "describe"  // a job
	opSetPause     = "set pause" // of a job
	opSwitches     = "switches"  // of a job: how many of these two are on
)

type answer struct {
	N       uint64
	Err     string `json:",omitempty"`
	Version uint64 `json:",omitempty"`
	Exec    string `json:",omitempty"`
	Count   int    `json:",omitempty"`
	Ready   bool   `json:",omitempty"`
	Leading bool   `json:",omitempty"`
	Applied uint64 `json:",omitempty"`
	Voters  int    `json:",omitempty"`
	Heap    uint64 `json:",omitempty"`
	Level   int    `json:",omitempty"`

	Uncertain bool `json:",omitempty"` // Err matches ErrUncertain

	Census *trap.Census `json:",omitempty"`
}

func (a answer) err() error {
	if a.Err == "" {
		return nil
	}
	return errors.New(a.Err)
}

// carryOut does what one order of the test says, and adds the outcome to the answer.
func (c *child) carryOut(o order, a *answer) error {
	ctx, cancel := context.WithTimeout(chronos.WithActor(context.Background(), o.Seq), cmp.Or(o.Patience, orderLimit))
	defer cancel()
	switch o.Op {
	case opPut:
		job, err := c.scheduler.Put(ctx, o.Plan.job())
		a.Version = job.Version
		return err
	case opTrigger:
		if o.Job == batchPlan.Job {
			x, err := c.enqueueItem(ctx, o.Seq)
			a.Exec = x.ID
			return err
		}
		x, err := c.scheduler.Trigger(ctx, o.Job, chronos.TriggerRequest{Key: o.Seq})
		a.Exec = x.ID
		return err
	case opBackfill:
		n, err := c.scheduler.Backfill(ctx, o.Job, chronos.BackfillRequest{
			From: time.Unix(0, o.From), To: time.Unix(0, o.To), Overlap: chronos.OverlapAllowAll, Key: o.Seq,
		})
		a.Count = n
		return err
	case opPause:
		_, err := c.scheduler.PauseAll(ctx, nil, "settling")
		return err
	case opDescribe, opSetPause:
		return c.setSwitch(ctx, o)
	case opTrap:
		patient, cancel := context.WithTimeout(context.Background(), crowdPatience)
		defer cancel()
		census, err := c.trap.Spring(patient, c.scheduler, o.Aim)
		a.Census = &census
		return err
	}
	return c.answerQuestion(ctx, o, a)
}

// answerQuestion carries out orders that only ask for something.
func (c *child) answerQuestion(ctx context.Context, o order, a *answer) error {
	switch o.Op {
	case opStatus:
		return c.status(a)
	case opSync:
		return c.scheduler.Sync(ctx)
	case opSwitches:
		return c.countSwitches(ctx, o.Job, a)
	case opBehind:
		return c.sumOverJobs(ctx, a, func(j chronos.Job) int { return btoi(behind(j)) })
	case opDueBy:
		return c.sumOverJobs(ctx, a, func(j chronos.Job) int { return btoi(!j.State.NextDue.IsZero() && nanos(j.State.NextDue) <= o.To) })
	case opUnfinishedOf:
		j, err := c.scheduler.Get(ctx, o.Job)
		a.Count = j.State.Unfinished
		return err
	case opUnfinished:
		open, err := c.unheld(ctx, time.Unix(0, cmp.Or(o.To, math.MaxInt64)))
		a.Count = len(open)
		return err
	case opDump:
		return c.dumpNode(ctx, o.Path)
	case opRows:
		return c.countBackfilled(o.Job, a)
	case opMemory:
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		a.Heap = m.HeapInuse
		return nil
	case opProfile:
		return profile(o.Path)
	}
	return fmt.Errorf("no such order: %q", o.Op)
}

func (c *child) status(a *answer) error {
	st := c.scheduler.Status()
	a.Ready, a.Leading, a.Applied = st.Ready && st.Running, st.Leading || len(c.cfg.Cluster.Peers) == 0, st.AppliedIndex
	a.Level = st.Level
	for _, m := range st.Members {
		a.Voters += btoi(m.Voter)
	}
	return st.Err
}

// countBackfilled adds to a.Count the number of backfill executions of a job that have succeeded.
func (c *child) countBackfilled(job string, a *answer) error {
	for x, err := range c.scheduler.Executions(context.Background(), chronos.Query{Job: job}) {
		if err != nil {
			return err
		}
		a.Count += btoi(x.Status == chronos.StatusSucceeded && x.Origin == chronos.OriginBackfill)
	}
	return nil
}

// profile writes a profile of ten seconds of this process's processor time.
func profile(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := pprof.StartCPUProfile(f); err != nil {
		return err
	}
	time.Sleep(10 * time.Second)
	pprof.StopCPUProfile()
	return nil
}

// quiet is a handler that leaves no trace outside of the ledger.
func quiet(context.Context, chronos.Execution) error { return nil }

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// sumOverJobs adds something up over all jobs, in the newest state of the cluster.
func (c *child) sumOverJobs(ctx context.Context, a *answer, of func(chronos.Job) int) error {
	if err := c.scheduler.Sync(ctx); err != nil {
		return err
	}
	for j, err := range c.scheduler.Jobs(ctx, nil) {
		if err != nil {
			return err
		}
		a.Count += of(j)
	}
	return nil
}

// dumpNode waits until this node has caught up with the cluster, and saves its jobs and their
// history to a file. It leaves out jobs with the handler "quiet", which logs no calls to compare
// the history with.
func (c *child) dumpNode(ctx context.Context, path string) error {
	if err := c.scheduler.Sync(ctx); err != nil {
		return err
	}
	var ids []string
	for j, err := range c.scheduler.Jobs(ctx, nil) {
		if err != nil {
			return err
		}
		if j.Handler != "quiet" {
			ids = append(ids, j.ID)
		}
	}
	return c.dumpJobs(path, ids)
}
