package backlog

import (
	"context"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// heldCounts counts the executions that pauses hold, with the same keys as the stored counts: kind, tally, and
// the second of ReadyAt.
type heldCounts map[tallyOfKind]map[int64]heldInSecond

type tallyOfKind struct {
	kind  uint32
	tally store.Tally
}

type heldInSecond struct{ paused, failure int }

// A pause names a paused group, or a paused job if group is empty.
type pause struct {
	job, group string
	cause      Cause
}

// causeOf returns what the executions of a group wait for. st is the state of its job, and group is its pause,
// which may be nil. A pause that somebody has asked for outweighs a pause after a failure.
func causeOf(st *store.Schedule, group *store.GroupPause) Cause {
	switch {
	case st.GetPaused() && st.SelfPause == 0, group != nil && group.Failures == 0:
		return Paused
	case st.GetPaused(), group != nil:
		return Failure
	}
	return Overlap
}

// readHeld reads the waiting executions of all paused groups and jobs.
func readHeld(ctx context.Context, s ledger.Source) (heldCounts, error) {
	held := heldCounts{}
	counted := map[store.GroupID]bool{}
	for _, page := range []pauses{pausedGroups(), pausedJobs()} {
		for p, err := range ledger.Pages(ctx, s, page) {
			if err != nil {
				return nil, err
			}
			waiting := ledger.Query{
				Job: p.job, Group: p.group, Due: store.Always, Ended: store.Always, Statuses: &ledger.Statuses{Waiting: true, Retrying: true}, WithoutReasons: true,
			}
			for row, err := range ledger.Executions(ctx, s, waiting) {
				if err != nil {
					return nil, err
				}
				if !counted[store.GroupID{Job: p.job, Name: row.Record.Group}] {
					held.add(row.Record, p.cause)
				}
			}
			counted[store.GroupID{Job: p.job, Name: p.group}] = true
		}
	}
	return held, nil
}

// add counts an execution as held. It skips an execution that waits for a node or a concurrency key, because
// the pause affects it only when its turn comes.
func (h heldCounts) add(x *store.Execution, cause Cause) {
	tally, second := store.TallyOf(x)
	if tally != store.TallyBooked && tally != store.TallyOverlap && tally != store.TallyPaused {
		return
	}
	id := tallyOfKind{x.Kind, tally}
	if h[id] == nil {
		h[id] = map[int64]heldInSecond{}
	}
	n := h[id][second]
	if cause == Paused {
		n.paused++
	} else {
		n.failure++
	}
	h[id][second] = n
}

// pauses reads the next page of a list of pauses.
type pauses = func(*store.Reader) (page []pause, more bool, err error)

// pausedGroups lists the pauses of groups. A page has those of one job.
func pausedGroups() pauses {
	var fromJob, fromGroup string
	return func(r *store.Reader) (page []pause, more bool, _ error) {
		job, err := r.NextJobWithGroupPause(fromJob)
		if err != nil || job == "" {
			return nil, false, err
		}
		st, err := r.Schedule(job)
		if err != nil {
			return nil, false, err
		}
		first := ""
		if job == fromJob {
			first = fromGroup
		}
		fromJob = job + "\x00"
		err = r.GroupPauses(job, first, func(name string, p *store.GroupPause) bool {
			if len(page) == ledger.PageSize {
				fromJob = job
				fromGroup = name
				return false
			}
			page = append(page, pause{job, name, causeOf(st, p)})
			return true
		})
		return page, true, err
	}
}

// pausedJobs lists the pauses of the jobs that have unfinished executions.
func pausedJobs() pauses {
	from := ""
	return func(r *store.Reader) (page []pause, more bool, err error) {
		read := 0
		err = r.JobsWith(store.JobPaused, from, func(id string) (bool, error) {
			st, err := r.Schedule(id)
			if st.GetPaused() && uint64(st.Active)+uint64(st.ActiveGrouped)+uint64(st.Queued)+uint64(st.WaitingTriggers)+uint64(len(st.Buffer)) > 0 {
				page = append(page, pause{job: id, cause: causeOf(st, nil)})
			}
			from = id + "\x00"
			read++
			return read < ledger.PageSize, err
		})
		return page, read == ledger.PageSize, err
	}
}
