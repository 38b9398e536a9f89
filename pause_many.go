package chronos

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A pauseChange pauses or resumes jobs.
type pauseChange struct {
	pauses  bool
	needs   need
	changes func(*store.Schedule) bool // reports whether the command would change a job in this state
	command func(id string, old planner.StoredJob) (*raftfsm.Command, error)
}

// selectedMax is how many jobs setPaused has in memory: enough to keep the batches in flight.
const selectedMax = 4 * maxInFlight * batchSize

// setPaused pauses or resumes each job that a selector picks, and returns how many of them were in the
// other state before. It reads each job once, and commits nothing for those that it would not change.
func (c *call) setPaused(ctx context.Context, sel Selector, p pauseChange) (n int, err error) {
	if err := c.s.makeCurrent(ctx); err != nil {
		return 0, err
	}
	var ids []string
	var read []planner.StoredJob
	for from, more := "", true; more; {
		if err := c.s.begin(ctx); err != nil {
			return n, c.fail(err)
		}
		err := c.s.view(func(r *store.Reader) (err error) {
			from, more, err = eachSelected(r, sel, from, func(id string, rec *store.Job) error {
				st, err := r.Schedule(id)
				if err != nil || !p.changes(st) {
					return err
				}
				old, err := planner.StoredJobOf(r, id, rec, st)
				ids, read = append(ids, id), append(read, old)
				return err
			})
			return err
		})
		if err != nil {
			return n, c.fail(err)
		}
		if len(ids) < selectedMax && more || len(ids) == 0 {
			continue
		}
		changed, err := c.commitPaused(ctx, p, ids, read)
		if n += changed; err != nil {
			return n, err
		}
		ids, read = ids[:0], read[:0]
	}
	return n, nil
}

// eachSelected calls fn with the jobs that a selector picks among one page of all jobs, which begins at the
// ID from. If there are more, the next page begins at next.
func eachSelected(r *store.Reader, sel Selector, from string, fn func(id string, rec *store.Job) error) (next string, more bool, err error) {
	seen := 0
	err = r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
		if seen++; seen > ledger.PageSize {
			next, more = id, true
			return false, nil
		}
		rec, err := decode()
		if err != nil || rec.Deleted || !sel.matches(labelsFrom(rec.Definition.Labels)) {
			return true, err
		}
		return true, fn(id, rec)
	})
	return next, more, err
}

// commitPaused pauses or resumes jobs that were read, and returns how many were in the other state before.
func (c *call) commitPaused(ctx context.Context, p pauseChange, ids []string, read []planner.StoredJob) (n int, err error) {
	err = c.commitEach(ctx, changes{
		count:   len(ids),
		read:    read,
		needs:   func(int) need { return p.needs },
		job:     func(i int) string { return ids[i] },
		command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) { return p.command(ids[i], old) },
		done: func(i int, o outcome) error {
			switch {
			case errors.Is(o.err, ErrNotFound): // deleted meanwhile
			case o.err != nil:
				return fmt.Errorf("job %s: %w", ids[i], o.err)
			case read[i].State.Paused != p.pauses:
				n++
			}
			return nil
		},
	})
	return n, err
}
