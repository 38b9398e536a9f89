package commit

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A Call is one call of a method that changes the state. It may commit several commands, from one
// goroutine.
type Call struct {
	log        *Log
	Actor      string // from chronos.WithActor
	Note       string // from chronos.WithNote
	Scope      bridge.Scope
	Needs      Need           // what each of its changes needs, at least
	Source     raftfsm.Source // decides what a full disk refuses
	PartOf     *store.Notable // the notable change in which the commands count; nil unless the call is a bulk action
	VoidsRows  bool           // it reaches the rows of outboxes, so their items do not count as newer than its request
	tookEffect bool           // one of its commands has changed something

	// Sender is set if a handler makes the call. It returns the execution whose erasure must stop the call from adding
	// data, "" if there is none, and an error if that execution is erased already.
	Sender func() (string, error)
}

// Part begins another call for the same caller. It is for a method that reports what its earlier parts have
// stored, so that their effects do not make a later error uncertain.
func (c *Call) Part() *Call {
	return &Call{log: c.log, Actor: c.Actor, Note: c.Note, Scope: c.Scope, Needs: c.Needs, Source: c.Source, Sender: c.Sender}
}

// A Change is one command of a call.
type Change struct {
	Job string // the job that Command receives; empty if it needs none
	// Command checks the job and returns the command for it, nil if there is nothing to do. It is
	// called again if the job changes before the command is applied.
	Command func(old planner.StoredJob) (*raftfsm.Command, error)
}

// Fixed returns the change for a command that does not depend on the state.
func Fixed(cmd *raftfsm.Command) Change {
	return Change{Command: func(planner.StoredJob) (*raftfsm.Command, error) { return cmd, nil }}
}

// An Outcome says how a change has ended. All fields are nil if there was nothing to do.
type Outcome struct {
	Cmd *raftfsm.Command
	Res *raftfsm.Result
	Err error // why the call's checks or the state machine have refused the change
}

// Changes are many changes, at most one for each job. Needs, Job and Command describe change i.
type Changes struct {
	Count   int
	Needs   func(i int) Need // nil if no change needs more than Call.Needs
	Job     func(i int) string
	Command func(i int, old planner.StoredJob) (*raftfsm.Command, error)
	// Read has the job of each change, if the caller has read them already. If it is nil, CommitEach reads them.
	Read []planner.StoredJob
	// Done is called once for each change, unless CommitEach fails. After an error of Done, no further
	// commands are proposed.
	Done func(i int, o Outcome) error
}

// FixedAll returns the changes for commands that do not depend on the state. Up to BatchSize of them keep their order.
func FixedAll(cmds []*raftfsm.Command, done func(i int, o Outcome) error) Changes {
	return Changes{
		Count:   len(cmds),
		Job:     func(int) string { return "" },
		Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) { return cmds[i], nil },
		Done:    done,
	}
}

// Commit makes one change. A refusal is an error, too.
func (c *Call) Commit(ctx context.Context, one Change) (out Outcome, err error) {
	err = c.CommitEach(ctx, Changes{
		Count:   1,
		Job:     func(int) string { return one.Job },
		Command: func(_ int, old planner.StoredJob) (*raftfsm.Command, error) { return one.Command(old) },
		Done: func(_ int, o Outcome) error {
			out = o
			return o.Err
		},
	})
	return out, err
}

// CommitEach makes many changes. It returns the first error of Done, or the error that prevents further
// commits. Some changes may be committed then.
func (c *Call) CommitEach(ctx context.Context, all Changes) error {
	answered, err := c.enableLevels(ctx, &all)
	var inFlight []*batch
	for from := 0; from < all.Count && err == nil; {
		next := &batch{Call: c, changes: &all}
		if from, err = next.build(from, min(from+BatchSize, all.Count), answered); err != nil {
			break
		}
		if len(inFlight) == MaxInFlight {
			err = inFlight[0].finish(ctx)
			inFlight = inFlight[1:]
		}
		if err != nil {
			break
		}
		if from == all.Count {
			next.propose(ctx)
		} else { // the next batch is built meanwhile
			next.proposing.Go(func() { next.propose(ctx) })
		}
		inFlight = append(inFlight, next)
	}
	for _, b := range inFlight {
		switch batchErr := b.finish(ctx); {
		case err == nil:
			err = batchErr
		case errors.Is(batchErr, errs.ErrUncertain) && !errors.Is(err, errs.ErrUncertain):
			err = errors.Join(err, batchErr) // the caller must learn that more may be committed
		}
	}
	if err == nil && c.log.sealed.Load() {
		return errs.Uncertain(errs.ErrClosed)
	}
	return c.Fail(err)
}

// Fail adds ErrUncertain to an error that has interrupted a call after its first effect. A refusal stays
// as it is, because repeating the call does not help.
func (c *Call) Fail(err error) error {
	if err == nil || !c.tookEffect || errs.IsRefusal(err) {
		return err
	}
	return errs.Uncertain(err)
}

// buildCommand returns the command of change i for a job, with its time, actor and ID. It returns nil if
// there is nothing to propose, and has then called Done.
func (c *Call) buildCommand(all *Changes, i int, old planner.StoredJob) (*raftfsm.Command, error) {
	cmd, err := all.Command(i, old)
	if cmd == nil || err != nil {
		return nil, all.Done(i, Outcome{Err: err})
	}
	if err := c.nameSender(cmd); err != nil {
		return nil, all.Done(i, Outcome{Err: err})
	}
	if cmd.Now == 0 {
		cmd.Now = c.log.Now().UnixNano()
	}
	cmd.Actor = cmp.Or(cmd.Actor, c.Actor)
	cmd.PartOf = c.notable()
	cmd.ByHand = c.Scope.ByHand && c.log.Node().Level() >= raftfsm.Level10
	c.identifyByRequest(cmd)
	if cmd.Id == nil && needsID(cmd, all.Count) {
		id := CommandID()
		cmd.Id = id[:]
		if cmd.GetMoveTrigger() != nil {
			copy(cmd.Id, movePrefix)
		}
	}
	return cmd, nil
}

// nameSender names the handler's execution in a command that could bring back what an erasure removes.
func (c *Call) nameSender(cmd *raftfsm.Command) error {
	addsData := cmd.GetTrigger() != nil || cmd.GetPut() != nil || cmd.GetPauseGroup() != nil || cmd.GetScheduleGroup() != nil || cmd.GetSignal() != nil
	if c.Sender == nil || !addsData {
		return nil
	}
	sender, err := c.Sender()
	cmd.Sender = sender
	return err
}

// needsID reports whether one of count commands gets an ID, by which it is applied only once even if it
// is sent twice. Each ID costs a stored answer, so those that come in masses and are safe to repeat
// have none: a Put in a list that expects no version, a schedule in a list, a checkpoint, a signal, and the request for a lock.
func needsID(cmd *raftfsm.Command, count int) bool {
	if put := cmd.GetPut(); put != nil && count > 1 {
		return put.HasExpect
	}
	if cmd.GetScheduleGroup() != nil {
		return count == 1
	}
	return cmd.GetCheckpoint() == nil && cmd.GetKeepPayload() == nil && cmd.GetSignal() == nil && cmd.GetAcquire() == nil
}

// rebuildCommand is buildCommand with the job as it is now.
func (c *Call) rebuildCommand(all *Changes, i int) (*raftfsm.Command, error) {
	old, err := c.readJobs(all, i, i+1)
	if err != nil {
		return nil, err
	}
	return c.buildCommand(all, i, old[0])
}

// readJobs reads the jobs of the changes from..to-1 from one view of the state. It stops at BatchBytes.
func (c *Call) readJobs(all *Changes, from, to int) ([]planner.StoredJob, error) {
	old := make([]planner.StoredJob, to-from)
	if all.Job(from) == "" {
		return old, nil
	}
	err := c.log.View(func(r *store.Reader) (err error) {
		size := 0
		for i := 0; i < len(old) && err == nil; i++ {
			old[i], err = planner.ReadStoredJob(r, all.Job(from+i))
			size += len(old[i].Job.GetDefinition().GetPayload())
			if size >= BatchBytes {
				old = old[:i+1]
			}
		}
		return err
	})
	return old, err
}

// answer hands the state machine's result for change i to the call.
func (c *Call) answer(all *Changes, i int, cmd *raftfsm.Command, res *raftfsm.Result) error {
	c.tookEffect = c.tookEffect || res.Changed
	return all.Done(i, Outcome{cmd, res, errs.ResultError(res)})
}

// notable returns the notable change that the call's next command is a part of. It may be nil.
func (c *Call) notable() *store.Notable {
	n := c.PartOf
	if n == nil {
		return nil
	}
	if n.At == 0 {
		unique := CommandID()
		n.At = c.log.Now().UnixNano()
		n.Index = c.log.Node().Store().Applied().GetIndex() + 1
		n.Number = binary.BigEndian.Uint64(unique[8:])
	}
	return n
}

// MakeCurrent waits until this node has all acknowledged changes, if possible without a log entry. A call
// that writes nothing for unchanged jobs uses it in place of Log.CatchUp.
func (c *Call) MakeCurrent(ctx context.Context) error {
	if c.log.Node().ConfirmCurrent(ctx) {
		return nil
	}
	return c.log.Sync(ctx)
}
