package agent

import (
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// An execution that is lost, or whose retry deadline or expiry passes, fails without an attempt whose node could report it.
// The leader does so instead.

const (
	// setupTimeout is how long reports wait for Run. Losses are found during New, before the program is ready.
	setupTimeout = 10 * time.Second
	// lastReportsTimeout is how long Stop waits for reports.
	lastReportsTimeout = time.Second
)

// unseenFailures queues such executions for Config.ReportFailure.
type unseenFailures struct {
	runs chan struct{} // Run has begun
	wake chan struct{}
	done chan struct{}

	mu  sync.Mutex
	ids []string // and not records, because a whole backlog can expire at once
}

func newUnseenFailures() *unseenFailures {
	return &unseenFailures{runs: make(chan struct{}, 1), wake: make(chan struct{}, 1), done: make(chan struct{})}
}

// failedUnseen reports whether an execution has failed for good, although none of its attempts had the verdict Final.
func failedUnseen(x *store.Execution) bool {
	switch x.GetStatus() {
	case store.Status_STATUS_LOST:
		return x.Reason != store.Reason_REASON_SHUTDOWN
	case store.Status_STATUS_FAILED, store.Status_STATUS_TIMED_OUT:
		expiredInWait := x.Reason == store.Reason_REASON_EXPIRED && x.Node == ""
		return x.Reason == store.Reason_REASON_DEADLINE || expiredInWait
	}
	return false
}

// noteUnseenFailures queues those of a batch that this node has committed as the leader.
func (a *Agent) noteUnseenFailures(eff *raftfsm.Effects) {
	if a.cfg.ReportFailure == nil || !a.opened.Load() {
		return
	}
	for i := range eff.Changes {
		c := &eff.Changes[i]
		if c.Kind == raftfsm.ExecutionEnded && failedUnseen(c.Execution) && a.node.Led(a.node.Store().Applied().GetTerm()) {
			a.unseen.add(store.JoinID(c.Job, c.Exec))
		}
	}
}

func (u *unseenFailures) add(id string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.ids = append(u.ids, id)
	signal(u.wake)
}

func (u *unseenFailures) take() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	ids := u.ids
	u.ids = nil
	return ids
}

// reportUnseenFailures works through the queue, until the agent stops.
func (a *Agent) reportUnseenFailures() {
	defer close(a.unseen.done)
	select {
	case <-a.unseen.runs:
	case <-time.After(setupTimeout):
	case <-a.ctx.Done():
	}
	for stops := false; !stops; {
		select {
		case <-a.unseen.wake:
		case <-a.ctx.Done():
			stops = true
		}
		for _, id := range a.unseen.take() {
			a.reportFailure(id)
		}
	}
}

// reportFailure reports an execution, unless it was redriven or removed meanwhile, or the store is closed.
func (a *Agent) reportFailure(id string) {
	job, exec, _ := store.SplitID(id)
	var x *store.Execution
	var record *store.Job
	err := a.node.Store().View(func(r *store.Reader) (err error) {
		if x, err = r.Execution(job, exec); err != nil {
			return err
		}
		record, err = r.Job(job)
		return err
	})
	if err == nil && failedUnseen(x) {
		a.cfg.ReportFailure(job, exec, x, record.GetDefinition())
	}
}

// awaitLast waits briefly for the reports that are left when the agent stops. They call the program, which may hang.
func (u *unseenFailures) awaitLast() {
	select {
	case <-u.done:
	case <-time.After(lastReportsTimeout):
	}
}
