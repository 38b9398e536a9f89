package chronos

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A job of Func or Define is absent while no node has it. That is an outage if the node which brings the job back has
// had it all along, and otherwise a pause. The state cannot tell these apart, so each node notes its own jobs.

// scheduledIDs returns the jobs of some calls whose due times an absence could skip.
func scheduledIDs(calls []*definedJob) (ids []string) {
	for _, d := range calls {
		if !d.job.Schedule.IsZero() {
			ids = append(ids, d.job.ID)
		}
	}
	return ids
}

// noteDeclared notes the jobs of the calls that this Run has declared.
func (r *definingRun) noteDeclared() {
	var early, late []*definedJob
	for _, d := range r.s.defined.calls() {
		switch {
		case !d.declared.Load():
		case d.job.Labels[lateLabel] != "":
			late = append(late, d)
		default:
			early = append(early, d)
		}
	}
	r.s.notes().NoteDeclared(scheduledIDs(early), scheduledIDs(late))
}

// forgetUndefinedJobs waits as long as Run spares the jobs of late calls. Then it notes that the others have left the code.
func (r *definingRun) forgetUndefinedJobs(ctx context.Context) {
	if sleep.For(ctx, lateGrace-time.Since(r.began)) == nil {
		r.s.notes().StopAwaiting(scheduledIDs(r.s.defined.calls()))
	}
}

// warnOfSkippedAbsence logs the due times that the return of a job has skipped, unless its pause would have skipped them
// anyway. put is committed, and may be nil.
func (s *Scheduler) warnOfSkippedAbsence(put *raftfsm.Put) {
	skipped := put.GetOverdue()
	if put.GetReturnsFrom() == 0 || skipped.GetReason() != store.Reason_REASON_PAUSED {
		return
	}
	stored, err := s.readJob(put.Job)
	if st := stored.State; err == nil && st.Paused && (st.PauseUntil == 0 || st.PauseUntil > skipped.To) {
		return
	}
	from := timeFrom(skipped.From).Format(time.RFC3339Nano)
	to := timeFrom(skipped.To).Format(time.RFC3339Nano)
	command := fmt.Sprintf("chronos redrive %s --all --never-ran --status skipped --due-from %s --due-to %s", put.Job, from, to)
	advice := "if they must run, call RedriveAll with this Job, From and To, NeverRan and StatusSkipped, or: " + command
	if put.GetDefinition().GetExpires() > 0 { // RedriveAll ignores that
		advice = "if they must run: " + command + " --unexpired"
	}
	s.log.Warn("chronos: a job has returned to the program; skipped the due times of its absence",
		"job", put.Job, "count", skipped.Count, "from", from, "to", to, "advice", advice)
}
