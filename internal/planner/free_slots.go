package planner

import (
	"context"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// An execution that no running node can run must not keep a slot of a concurrency key. The state machine
// sees to that when an execution begins to wait. But a node may leave, or the job may be edited, while the
// execution waits. The planner then looks for such executions, because a log entry cannot.

const (
	// slotCheckDelay makes one check of a burst of changes, as when a node registers its handlers.
	slotCheckDelay = time.Second
	// editedJobsMax is how many edited jobs are checked one by one. Beyond it, all jobs are.
	editedJobsMax = 1_000
)

// slotCheck collects the reasons to look for executions that have a slot and cannot run.
type slotCheck struct {
	mu      sync.Mutex
	all     bool // the nodes have changed
	edited  []string
	changed chan struct{}
}

// observe notes whether a batch may have left executions without a node that can run them.
func (c *slotCheck) observe(eff *raftfsm.Effects) {
	if len(eff.Opened)+len(eff.Expired) > 0 || replacesState(eff) {
		c.ask(true, nil)
		return
	}
	var edited []string
	for i := range eff.Changes {
		if change := &eff.Changes[i]; change.Kind == raftfsm.JobPut && change.Replaces != 0 {
			edited = append(edited, change.Job)
		}
	}
	if len(edited) > 0 {
		c.ask(false, edited)
	}
}

// ask asks for a check of all jobs, or of some. It never blocks.
func (c *slotCheck) ask(all bool, jobs []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.edited = append(c.edited, jobs...)
	c.all = c.all || all || len(c.edited) > editedJobsMax
	if c.all {
		c.edited = nil
	}
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// take returns and clears what was asked for.
func (c *slotCheck) take() (all bool, jobs []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all = c.all
	jobs = c.edited
	c.all = false
	c.edited = nil
	return all, jobs
}

// freeSlots takes the slots from executions that no running node can run, until ctx ends.
func (p *Planner) freeSlots(ctx context.Context) {
	p.slots.ask(true, nil)
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.slots.changed:
		}
		if sleep.For(ctx, slotCheckDelay) != nil {
			return
		}
		all, jobs := p.slots.take()
		if err := p.freeSlotsOf(ctx, all, jobs); err != nil && ctx.Err() == nil {
			p.logRetry(err)
			p.slots.ask(all, jobs)
		}
	}
}

// freeSlotsOf makes one check of some jobs, or of all that have active executions.
func (p *Planner) freeSlotsOf(ctx context.Context, all bool, jobs []string) error {
	var work []*raftfsm.Command
	err := p.cfg.View(func(r *store.Reader) error {
		sessions := map[string]*store.Session{}
		err := r.Sessions(func(node string, s *store.Session) (bool, error) {
			sessions[node] = s
			return true, nil
		})
		if all && err == nil {
			jobs, err = jobsWithActive(r)
		}
		for i := 0; i < len(jobs) && err == nil; i++ {
			err = eachStrandedSlot(r, sessions, jobs[i], func(exec string) {
				work = append(work, &raftfsm.Command{Body: &raftfsm.Command_FreeSlot{FreeSlot: &raftfsm.FreeSlot{Job: jobs[i], Execution: exec}}})
			})
		}
		return err
	})
	if err != nil {
		return err
	}
	return p.proposeInBatches(ctx, work)
}

// jobsWithActive lists the jobs that have active or buffered executions.
func jobsWithActive(r *store.Reader) (jobs []string, err error) {
	err = r.Active("", "", "", func(job, _ string, _ *store.Active) (bool, error) {
		if len(jobs) == 0 || jobs[len(jobs)-1] != job {
			jobs = append(jobs, job)
		}
		return true, nil
	})
	return jobs, err
}

// eachStrandedSlot calls fn with the executions of a job that wait with a slot, and that no running node can run.
func eachStrandedSlot(r *store.Reader, sessions map[string]*store.Session, id string, fn func(exec string)) error {
	job, err := r.Job(id)
	if err != nil || job == nil || job.Deleted {
		return err
	}
	def := job.Definition
	if !def.EveryNode && !raftfsm.IsStranded(sessions, def, "") {
		return nil
	}
	return r.Active(id, "", "", func(_, exec string, _ *store.Active) (bool, error) {
		x, err := r.Execution(id, exec)
		if raftfsm.WaitsWithSlot(x) && raftfsm.IsStranded(sessions, def, x.Target) {
			fn(exec)
		}
		return true, err
	})
}

// proposeInBatches commits commands that repair executions, some at a time, so that other work gets its
// turn in between. It dates each batch when it proposes it.
func (p *Planner) proposeInBatches(ctx context.Context, work []*raftfsm.Command) error {
	for len(work) > 0 {
		const commandsPerBatch = 200
		batch := work[:min(len(work), commandsPerBatch)]
		now := p.now()
		for _, cmd := range batch {
			cmd.Now = now
		}
		if _, err := p.cfg.Propose(ctx, batch); err != nil {
			return err
		}
		work = work[len(batch):]
	}
	return nil
}
