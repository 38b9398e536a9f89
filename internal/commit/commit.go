// Package commit changes many jobs. It reads them, gets a command for each from the caller, and
// proposes the commands in batches. If somebody else has changed a job meanwhile, it starts again
// with that job.
package commit

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// batchSize is how many commands are proposed in one call.
	batchSize = 1_000
	// maxInFlight is how many of these calls wait for their answers at once.
	maxInFlight = 2
)

// Committer commits changes.
type Committer struct {
	View    func(func(*store.Reader) error) error
	Propose func(context.Context, []*raftfsm.Command) ([]*raftfsm.Result, error)
	Now     func() time.Time
	NewID   func() (uuid.UUID, error) // of a command
}

// Changes are changes of jobs, at most one each.
type Changes struct {
	Jobs int
	ID   func(i int) string
	// Command returns the command for a job in its current state, nil if there is nothing to do. It
	// is called again if the job changes before the command is applied.
	Command func(i int, old planner.StoredJob) (*raftfsm.Command, error)
	// Done is called once for each job, unless Each fails. It receives the error of Command, or the
	// command and its result. Both are nil if there was nothing to do. After an error of Done, no
	// further commands are proposed.
	Done func(i int, cmd *raftfsm.Command, res *raftfsm.Result, err error) error
}

// Each makes a change to each of many jobs. It reads the jobs in batches, proposes a command for
// each, and calls Done with the result. Some batches are under way at the same time.
//
// It returns the first error of Done, or the error that prevents further commits. Some changes may
// be committed then.
func (c *Committer) Each(ctx context.Context, changes Changes) (err error) {
	var inFlight []*proposal
	for from := 0; from < changes.Jobs && err == nil; from += batchSize {
		var next *proposal
		if next, err = c.prepareBatch(ctx, &changes, from, min(from+batchSize, changes.Jobs)); err != nil {
			break
		}
		if len(inFlight) == maxInFlight {
			err = inFlight[0].finish()
			inFlight = inFlight[1:]
		}
		if err == nil {
			next.begin()
			inFlight = append(inFlight, next)
		}
	}
	for _, p := range inFlight {
		batchErr := p.finish()
		switch {
		case err == nil:
			err = batchErr
		case errors.Is(batchErr, raftfsm.ErrUncertain) && !errors.Is(err, raftfsm.ErrUncertain):
			err = errors.Join(err, batchErr) // the caller must learn that more may be committed
		}
	}
	return err
}

// proposal is a batch of commands while it is committed.
type proposal struct {
	*Committer
	ctx        context.Context
	changes    *Changes
	jobIndexes []int // which job each command is for
	cmds       []*raftfsm.Command
	ended      chan struct{}
	results    []*raftfsm.Result
	batchErr   error // with an error, results are what was applied before it
}

// prepareBatch reads the jobs from..to from one view of the state, and makes the commands that
// change them. A job without a command is done at once.
func (c *Committer) prepareBatch(ctx context.Context, all *Changes, from, to int) (*proposal, error) {
	p := &proposal{Committer: c, ctx: ctx, changes: all, ended: make(chan struct{})}
	old := make([]planner.StoredJob, to-from)
	err := c.View(func(r *store.Reader) (err error) {
		for i := range old {
			if old[i], err = planner.ReadStoredJob(r, all.ID(from+i)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i := range old {
		cmd, err := all.Command(from+i, old[i])
		if cmd == nil || err != nil {
			if err := all.Done(from+i, nil, nil, err); err != nil {
				return nil, err
			}
			continue
		}
		if err := p.assignID(cmd); err != nil {
			return nil, err
		}
		p.jobIndexes, p.cmds = append(p.jobIndexes, from+i), append(p.cmds, cmd)
	}
	return p, nil
}

// begin proposes the commands. It does not wait for the results; see finish.
func (p *proposal) begin() {
	if len(p.cmds) == 0 {
		close(p.ended)
		return
	}
	go func() {
		defer close(p.ended)
		p.results, p.batchErr = p.Propose(p.ctx, p.cmds)
	}()
}

// assignID gives a command an ID, so that it is applied only once even if it is sent twice. In a call for
// many jobs, only a Put that expects a certain job version gets one: repeated, it would conflict with its
// own effect.
func (p *proposal) assignID(cmd *raftfsm.Command) error {
	mayApplyTwice := p.changes.Jobs > 1 && !cmd.GetPut().GetHasExpect()
	if cmd.Id != nil || mayApplyTwice {
		return nil
	}
	id, err := p.NewID()
	cmd.Id = id[:]
	return err
}

// finish waits for the results of a batch of commands, and passes each to the caller's Done. A command
// that is stale, because its job changed after it was read, is built and proposed again.
func (p *proposal) finish() (firstErr error) {
	<-p.ended
	for i, res := range p.results {
		var jobErr error
		switch {
		case res == nil: // the batch failed before this command had a result
		case res.Code != raftfsm.Code_CODE_STALE:
			jobErr = p.changes.Done(p.jobIndexes[i], p.cmds[i], res, nil)
		case firstErr == nil && p.batchErr == nil: // after an error, nothing more is proposed
			jobErr = p.retryStale(p.jobIndexes[i], res)
		}
		if firstErr == nil {
			firstErr = jobErr
		}
	}
	if firstErr == nil {
		firstErr = p.batchErr
	}
	return firstErr
}

// retryStale handles a command that was rejected as stale, because job i changed after it was read.
// It reads the job again and proposes a new command, until the result is not stale.
func (p *proposal) retryStale(i int, res *raftfsm.Result) error {
	for {
		if err := p.continueDeletion(p.changes.ID(i), res); err != nil {
			return err
		}
		var old planner.StoredJob
		err := p.View(func(r *store.Reader) (err error) {
			old, err = planner.ReadStoredJob(r, p.changes.ID(i))
			return err
		})
		if err != nil {
			return err
		}
		cmd, err := p.changes.Command(i, old)
		if cmd == nil || err != nil {
			return p.changes.Done(i, nil, nil, err)
		}
		if err := p.assignID(cmd); err != nil {
			return err
		}
		if res, err = p.propose(cmd); err != nil {
			return err
		}
		if res.Code != raftfsm.Code_CODE_STALE {
			return p.changes.Done(i, cmd, res, nil)
		}
	}
}

// continueDeletion proposes the next step of a deletion that blocks a command. A large job is deleted in
// several steps, and until the last one, a new job with its ID is rejected as stale. If the rejection has
// another cause, it only checks the context.
func (p *proposal) continueDeletion(job string, rejection *raftfsm.Result) error {
	if blockedByDeletion := rejection.Count > 0; !blockedByDeletion {
		return p.ctx.Err()
	}
	// Expecting version 0 ("no such job") protects a job that somebody has created meanwhile.
	nextStep := &raftfsm.Delete{Job: job, HasExpect: true}
	_, err := p.propose(&raftfsm.Command{Now: p.Now().UnixNano(), Body: &raftfsm.Command_Delete{Delete: nextStep}})
	return err
}

func (p *proposal) propose(cmd *raftfsm.Command) (*raftfsm.Result, error) {
	results, err := p.Propose(p.ctx, []*raftfsm.Command{cmd})
	if err != nil {
		return nil, err
	}
	return results[0], nil
}
