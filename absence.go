package chronos

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/commit/neverran"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A job of Func or Define is absent while no node has it. That is an outage if the node which brings the job back has
// had it all along. Otherwise it skips the due times at which a program was running, and the others are an outage. The
// state cannot tell these apart, so each node notes its own jobs, and when it has run.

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

// completeReturn runs the late due times of a job that has returned, and warns of the others. put is committed.
func (s *Scheduler) completeReturn(ctx context.Context, put *raftfsm.Put, late planner.LateRuns) {
	skipped := put.GetOverdue().GetCount()
	for _, due := range late.Periods {
		count, err := s.runLate(ctx, put.Job, late, due)
		if err != nil {
			s.log.Warn("chronos: a job has returned to the program; cannot run the due times that an outage has missed", "job", put.Job,
				"error", err, "advice", "if they must run: chronos redrive "+put.Job+" --all --never-ran")
			break
		}
		if due.From >= put.GetOverdue().GetFrom() {
			skipped -= min(skipped, uint64(count))
		}
	}
	if skipped > 0 {
		s.warnOfSkippedAbsence(put, skipped)
	}
}

// runLate makes up for the due times in one period of late, and returns how many runs it has begun.
func (s *Scheduler) runLate(ctx context.Context, job string, late planner.LateRuns, due store.Period) (int, error) {
	records, err := s.dueTimes.RecordsToRunLate(job, late, due)
	repair := neverran.Repair{Log: s.commits, Call: s.commits.Call("chronos"), Schedules: &s.schedules, InBulk: true, Due: due}
	for i := 0; i < len(records) && err == nil; i++ {
		err = repair.Add(ctx, job, records[i], true)
	}
	if err == nil {
		err = repair.Finish(ctx)
	}
	return repair.Count, err
}

// warnOfSkippedAbsence logs how many due times the return of a job has skipped, unless its pause would have skipped them
// anyway.
func (s *Scheduler) warnOfSkippedAbsence(put *raftfsm.Put, count uint64) {
	skipped := put.GetOverdue()
	if skipped.GetReason() != store.Reason_REASON_PAUSED {
		return
	}
	stored, err := s.readJob(put.Job)
	if st := stored.State; err == nil && st.Paused && !store.PauseKeepsOwn(st, put.Definition) && (st.PauseUntil == 0 || st.PauseUntil > skipped.To) {
		return
	}
	from := timeFrom(skipped.From).Format(time.RFC3339Nano)
	to := timeFrom(skipped.To).Format(time.RFC3339Nano)
	command := fmt.Sprintf("chronos redrive %s --all --never-ran --status skipped --due-from %s --due-to %s", put.Job, from, to)
	advice := "if they must run, call RedriveAll with this Job, From and To, NeverRan and StatusSkipped, or: " + command
	s.log.Warn("chronos: a job has returned to the program; skipped the due times of its absence",
		"job", put.Job, "count", count, "from", from, "to", to, "advice", advice)
}
