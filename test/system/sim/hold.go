package sim

import (
	"context"
	"slices"

	"github.com/chronos-go/chronos"
)

// The simulation ends with a pause of all jobs, and a pause holds some executions. These never end.

// restsInPause reports whether an unfinished execution waits for the end of a pause, or for a held one
// that has started, and so keeps its turn. records are those of its job.
func restsInPause(r chronos.Execution, records []chronos.Execution) bool {
	keepsTurn := func(other chronos.Execution) bool { return other.Waiting == chronos.WaitingPaused && other.Ran() }
	return r.Waiting == chronos.WaitingPaused || r.Waiting == chronos.WaitingOverlap && slices.ContainsFunc(records, keepsTurn)
}

// countResting counts the executions of a job for which restsInPause is true.
func countResting(s *chronos.Scheduler, job string) (n int, err error) {
	var pending []chronos.Execution
	for x, err := range s.Executions(context.Background(), chronos.Query{Job: job, Status: []chronos.Status{chronos.StatusPending}}) {
		if err != nil {
			return 0, err
		}
		pending = append(pending, x)
	}
	for _, x := range pending {
		if restsInPause(x, pending) {
			n++
		}
	}
	return n, nil
}

// rightlyHeld reports whether a pause may keep an execution from ending. Any pause holds all but the first attempt of a
// backfill or a run by hand. A job that pauses itself holds all that it has.
func (k *checker) rightlyHeld(id string, dump *jobDump, p *plan, r chronos.Execution) bool {
	isByHand := r.Origin == chronos.OriginTrigger && !r.HasPayload && r.At.IsZero() && r.Group == ""
	heldByAny := r.Ran() || k.redriven[r.ID] || !isByHand && r.Origin != chronos.OriginBackfill
	mayPauseItself := p.PauseFail || !isNeverEdited(id)
	return dump.job.State.Paused && restsInPause(r, dump.records) && (heldByAny || mayPauseItself || r.Waiting == chronos.WaitingOverlap)
}
