package chronostest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// signalPatience is how long awaitEnd bears with a wait for a signal that has no timeout. Another job, or a goroutine of the
// test, may be about to send the signal. If none is, a whole year of the other jobs would look like a test that hangs.
const signalPatience = time.Hour

// newestWait returns the step of the Await in which an execution waits. Its earlier ones are all over.
func (k *Kit) newestWait(x chronos.Execution) chronos.SavedStep {
	k.tb.Helper()
	steps, err := k.Scheduler().Steps(context.Background(), x.ID)
	if err != nil {
		k.tb.Fatalf("chronostest: reading the steps of %s: %v", x.ID, err)
	}
	for _, step := range slices.Backward(steps) {
		if step.Waiting == chronos.WaitingSignal {
			return step
		}
	}
	return chronos.SavedStep{}
}

// blockers returns the unfinished executions whose end x waits for: its children, or those that have their turn before it.
func (k *Kit) blockers(x chronos.Execution) []chronos.Execution {
	k.tb.Helper()
	q := chronos.Query{Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning}}
	switch x.Waiting {
	case chronos.WaitingChildren:
		q.AwaitedBy = x.ID
	case chronos.WaitingOverlap:
		q.Job, q.Group = x.Job, x.Group
	default:
		return nil
	}
	found := collect(k, "what "+x.ID+" waits for", k.Scheduler().Executions(context.Background(), q))
	slices.Reverse(found)
	return slices.DeleteFunc(found, func(other chronos.Execution) bool {
		return x.Waiting == chronos.WaitingOverlap && (other.Group != x.Group || other.Waiting == chronos.WaitingOverlap)
	})
}

// lacksSignal reports whether only a signal can let an execution go on, and has not come for signalPatience. path has the
// executions that wait for x, because keys can make them wait for each other.
func (k *Kit) lacksSignal(x chronos.Execution, path ...string) bool {
	k.tb.Helper()
	if slices.Contains(path, x.ID) {
		return false
	}
	if job, err := k.Scheduler().Get(context.Background(), x.Job); err != nil || job.Expires > 0 {
		return false
	}
	if x.Waiting == chronos.WaitingSignal {
		return x.ReadyAt.IsZero() && time.Since(k.newestWait(x).At) >= signalPatience
	}
	blockers := k.blockers(x)
	mayGoOn := func(blocker chronos.Execution) bool { return !k.lacksSignal(blocker, append(path, x.ID)...) }
	return len(blockers) > 0 && !slices.ContainsFunc(blockers, mayGoOn)
}

// whyWaiting explains, for a failure message, what an execution in Await or AwaitAll waits for, or one that is behind such a
// wait. It returns "" for any other. path is as for lacksSignal.
func (k *Kit) whyWaiting(x chronos.Execution, path ...string) string {
	k.tb.Helper()
	if slices.Contains(path, x.ID) {
		return "it waits for itself in this way"
	}
	if x.Waiting == chronos.WaitingSignal {
		text := fmt.Sprintf("it waits for the signal %q", k.newestWait(x).Name)
		if x.ReadyAt.IsZero() {
			return text + ", without a timeout; call Signal, or Advance to the time at which your program does"
		}
		return text + " until " + k.formatTime(x.ReadyAt) + "; call Signal, or let AdvanceToEnd get to the timeout"
	}
	blockers := k.blockers(x)
	if len(blockers) == 0 {
		if x.Waiting == chronos.WaitingChildren {
			return "it waits for its children, none of which is enqueued and unfinished"
		}
		return ""
	}
	first := blockers[0]
	why := k.whyWaiting(first, append(path, x.ID)...)
	switch {
	case x.Waiting == chronos.WaitingOverlap && why == "":
		return ""
	case x.Waiting == chronos.WaitingOverlap:
		return fmt.Sprintf("it is behind %s: %s", first.ID, why)
	case why == "":
		why = k.explain(first)
	}
	return fmt.Sprintf("it waits for %d of its children, such as %s: %s", len(blockers), first.ID, why)
}
