package chronos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// maxCheckpoint is how many bytes a checkpoint may have.
const maxCheckpoint = 256 << 10

// saveGrace is how long saving a checkpoint may take after the handler's context has ended.
const saveGrace = 2 * time.Second

// Saved is a checkpoint: how far an execution had come.
type Saved struct {
	Data []byte
	At   time.Time
	// Version is the version of the job that the attempt had. If the job has changed since, the data
	// may have another meaning.
	Version uint64
	Attempt int // number of the attempt that saved it
}

// Checkpoint saves how far the handler has come, at most 256 KiB, and returns when that is on disk.
// It replaces the execution's earlier checkpoint. If the process crashes, the node stops or the
// attempt fails, the next attempt finds it with LastCheckpoint, on whatever node it runs.
//
// If the attempt is not the newest of its execution any more, Checkpoint returns ErrFenced and
// changes nothing; the handler should then return. While there is no leader, Checkpoint waits. It
// also works when the handler's context has ended, because of a stop or a timeout for example, but
// gives up after two seconds then.
//
// The checkpoint is removed when the execution has succeeded. Otherwise it stays as long as the
// execution's record: Redrive continues from it, and RedriveWith can start over.
func Checkpoint(ctx context.Context, data []byte) error {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok {
		return invalid("ctx", "is not the context of a handler")
	}
	if len(data) > maxCheckpoint {
		return invalid("data", "has %d bytes; at most %d are allowed", len(data), maxCheckpoint)
	}
	return c.checkpoint(ctx, data)
}

// LastCheckpoint returns the checkpoint from which this attempt should continue, and false if there
// is none. An earlier attempt of the same execution has saved it. What the attempt itself saves does
// not change it. Outside a handler, it returns false.
func LastCheckpoint(ctx context.Context) (Saved, bool) {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok || c.last == nil {
		return Saved{}, false
	}
	return Saved{Data: bytes.Clone(c.last.Data), At: instant(c.last.At), Version: c.last.Version, Attempt: int(c.last.Attempt)}, true
}

// checkpoint commits a checkpoint. Their numbers keep a command that is delayed in the network from
// replacing a newer one.
func (c *handlerCall) checkpoint(ctx context.Context, data []byte) error {
	number := c.saved.Add(1)
	ctx, cancel := c.outlive(ctx)
	defer cancel()
	job, exec, _ := store.SplitID(c.attempt.ID)
	body := &raftfsm.Checkpoint{Job: job, Execution: exec, Token: c.attempt.Token, Number: number, Data: data}
	for {
		err := c.s.awaitLevel(ctx, raftfsm.Level4, "Checkpoint")
		if err == nil {
			var res *raftfsm.Result
			if res, err = c.s.propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Checkpoint{Checkpoint: body}}); err == nil {
				return verdict(res)
			}
		}
		if !errors.Is(err, ErrNoLeader) {
			return c.fencedOr(err)
		}
		select {
		case <-time.After(leaderPause):
		case <-ctx.Done():
			return c.fencedOr(err)
		}
	}
}

// outlive returns a context for a command of the handler. When the attempt's context ends, the command
// has saveGrace left, unless the attempt was revoked. A context that the handler has derived ends the
// command at once.
func (c *handlerCall) outlive(ctx context.Context) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		if c.ctx.Err() != nil && !c.revoked() {
			select {
			case <-time.After(saveGrace):
			case <-out.Done():
			}
		}
		cancel()
	})
	return out, func() {
		stop()
		cancel()
	}
}

// ProgressReport is how far an execution has come. It is zero if its handler does not say so.
type ProgressReport struct {
	Done, Total int64 // Total is 0 if it is unknown
	At          time.Time
}

// Progress reports that the handler has done so many steps of a total, 0 if that is unknown. Call it as
// often as you like: the node commits the newest values every few seconds. Execution.Progress and the
// dashboard show them. To continue after an interruption, use Checkpoint. Outside a handler it does
// nothing.
func Progress(ctx context.Context, done, total int64) {
	if c, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok {
		c.s.agent.ReportProgress(c.attempt, done, total)
	}
}

// Success is an execution that has succeeded.
type Success struct {
	ID     string
	Due    time.Time
	Start  time.Time // of its first attempt
	Output []byte
}

// PreviousSuccess returns the job's previous success: the newest one that was due before this
// execution. It returns false if there is none, and outside a handler. With it, a handler can work on
// everything since last time, without a table of its own.
//
// Continue from Start, not from the end: otherwise you lose what arrived while the previous execution
// ran. All attempts of an execution get the same success, and retention keeps it for the next one. For
// a job that runs on every node, the successes on the same node count.
func PreviousSuccess(ctx context.Context) (Success, bool) {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok {
		return Success{}, false
	}
	out, err := c.previousSuccess(ctx)
	if err != nil {
		c.fail(fmt.Errorf("reading the previous success: %w", err))
	}
	return out, out.ID != ""
}

// previousSuccess reads the previous success. The assignment has fixed it, or says from where on to look
// for it.
func (c *handlerCall) previousSuccess(ctx context.Context) (out Success, err error) {
	s, a := c.s, c.attempt
	before := a.Previous + "\x00" // including that one
	if a.Previous == "" {
		s.enableLevel(ctx, raftfsm.Level4, "PreviousSuccess")
		before = store.KeyFloor(a.Due.UnixNano())
	}
	job, exec, _ := store.SplitID(a.ID)
	for more := true; more && out.ID == "" && err == nil; {
		err = s.view(func(r *store.Reader) error {
			read := 0
			more = false
			return r.ExecutionsReverse(job, before, func(one string, x *store.Execution) (bool, error) {
				if more = read == ledger.PageSize; more {
					return false, nil
				}
				read++
				before = one
				if !raftfsm.IsSuccessOf(x, a.Generation, store.KeyTarget(exec)) {
					return true, nil
				}
				out = Success{ID: store.JoinID(job, one), Due: instant(x.Due), Output: x.Output}
				if len(x.History) > 0 {
					out.Start = instant(x.History[0].Started)
				}
				return false, nil
			})
		})
	}
	return out, err
}
