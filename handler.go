package chronos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/agent/steps"
	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Handler runs one attempt of an execution. Its context ends at Job.Timeout, when the execution is canceled or revoked,
// and when the node stops. context.Cause returns the reason. A nil error is success, even after the context has ended, so
// return ctx.Err() if work is left. [Permanent] and [RetryAfter] control what happens after another error. A panic is a
// failed attempt.
//
// An execution may have several attempts (Job.Delivery, Job.Retry). To make effects safe to repeat, use Execution.ID,
// which is the same in all of them. To refuse the writes of an outdated attempt, use Execution.FencingToken, which
// grows with each attempt.
type Handler func(ctx context.Context, x Execution) error

// Handle registers the function that jobs name as their Handler. You may call it at any time, but only once for each
// name. An execution waits until a running node has its handler.
func (s *Scheduler) Handle(name string, h Handler) error {
	if err := s.register(name, "", h, false); err != nil {
		return err
	}
	bridge.Of(s).SetPayloadType(name, payloadTypeOfHandler(h))
	return s.agent.AnnounceHandlers()
}

// register checks a handler and adds it to the dispatcher, without telling the other nodes. job is the job for
// which Func or Define registers it, "" for Handle. takesCalls says that it is the handler of a BatchQueue.
func (s *Scheduler) register(name, job string, h Handler, takesCalls bool) error {
	if name == "" {
		return invalid("name", "is required")
	}
	if err := checkText("name", name, maxHandler); err != nil {
		return err
	}
	if h == nil {
		return invalid("handler", "of %q is nil", name)
	}
	if s.closed() {
		return ErrClosed
	}
	node := &handlerNode{
		name: s.options.Node, maxOutput: s.options.MaxOutput, agent: s.agent, commits: s.commits, parents: s.Parents,
		steps: s.stepsNode(), log: s.log, warnOnce: s.eventLog.WarnOnce,
	}
	err := s.agent.Handle(name, takesCalls, func(ctx context.Context, a *dispatch.Attempt) error {
		call, err := newHandlerCall(ctx, node, a)
		if err != nil {
			return err
		}
		defer call.detachUnlessErased()
		if takesCalls {
			return call.runBatch(h)
		}
		return call.run(h)
	})
	if err != nil {
		return invalid("name", "%v", err)
	}
	bridge.Of(s).SetJobOfHandler(name, job)
	return nil
}

// executionOf returns the Execution that a handler receives, without the payload.
func executionOf(a *dispatch.Attempt, node string) Execution {
	facts := agent.FactsOf(a)
	return Execution{
		ID: a.ID, Job: a.Job, Generation: a.Generation, Version: a.Version, Due: a.Due, Origin: Origin(a.Origin),
		Status: StatusRunning, Stage: StageRunning, Attempt: a.Number, FencingToken: a.Token, Node: node, Target: store.KeyTarget(a.ID),
		ReadyAt: a.StartAt, Count: 1, At: a.At, Key: a.Key, Group: a.Group, Actor: a.Actor, Note: a.Note, Labels: a.Labels, Parents: a.Parents, HasCheckpoint: a.HasCheckpoint,
		CreatedAt: facts.CreatedAt, HasPayload: facts.HasPayload, MaxAttempts: facts.MaxAttempts, Timeout: facts.Timeout,
		Progress: progressFrom(facts.Progress), Output: bytes.Clone(facts.Output), OutputTruncated: facts.Truncated,
	}
}

// JSON makes a Handler from a function with a typed payload. An empty payload gives the zero T. A
// payload that this node cannot decode goes to the other nodes, which may run another release, unless
// the job is AtMostOnce. If none can decode it, the execution fails without a retry.
func JSON[T any](fn func(ctx context.Context, x Execution, payload T) error) Handler {
	h := &jsonHandler{payload: payloadTypeOf(typedjson.Unmarshal[T])}
	h.run = func(ctx context.Context, x Execution) error {
		payload, err := typedjson.Unmarshal[T](x.Payload)
		if err != nil {
			return Permanent(&undecodableError{error: fmt.Errorf("payload of %s %w", x.Job, err)})
		}
		return fn(ctx, x, payload)
	}
	return h.handle
}

// undecodableError is the error of a handler that cannot read its payload, or what an earlier attempt has saved.
type undecodableError struct {
	error
	// atOnce says that decoding has failed before any code of the program ran. Only Define sets it, because another
	// handler may have called a handler that JSON has made.
	atOnce bool
}

func (e *undecodableError) Unwrap() error { return e.error }

// SetOutput stores b as the output of the attempt, up to Options.MaxOutput bytes. A later call
// replaces it. While the attempt runs, Scheduler.InterimLogs has it, and afterwards Execution.Output. Outside a
// handler it does nothing.
func SetOutput(ctx context.Context, b []byte) {
	if c, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok && !c.warnsInBatch("SetOutput") {
		c.attempt.SetOutput(b)
		c.node.agent.SetInterimOutput(c.attempt, b, c.node.maxOutput)
	}
}

// Permanent marks an error that no retry can fix: the execution fails without another attempt.
// Permanent(nil) is nil.
func Permanent(err error) error { return dispatch.Permanent(err) }

// RetryAfter requests the next attempt after d, instead of the delay of Job.Retry. Retry.MaxAttempts still
// applies.
//
// With a nil err, it postpones (snoozes) the execution, as to wait out a rate limit: the attempt does not count as a
// failure, and has StatusPending with ReasonPostponed. The execution then fails only if Retry.MaxElapsed allows no
// attempt after d. Earlier failures still count toward Retry.MaxAttempts.
func RetryAfter(d time.Duration, err error) error { return dispatch.RetryAfter(d, err) }

// handlerNode is what a handler can use of the node that runs it.
type handlerNode struct {
	name      string
	maxOutput int
	agent     *agent.Agent
	commits   *commit.Log
	parents   func(ctx context.Context, id string) iter.Seq2[Parent, error]
	steps     steps.Node
	log       *slog.Logger
	warnOnce  func(job, message string, args ...any)

	warnOfOldMember sync.Once
}

// handlerCall is one call of a handler. Functions such as SetOutput find it in the handler's context.
type handlerCall struct {
	node           *handlerNode
	attempt        *dispatch.Attempt
	batch          *agent.Call           // nil unless the handler takes many items; attempt then stands for all of them
	ctx            context.Context       // of the attempt
	lastCheckpoint *store.Checkpoint     // of an earlier attempt, nil if there is none
	checkpoints    atomic.Uint64         // how many the handler has made with Checkpoint
	readErr        atomic.Pointer[error] // set by fail
	detached       atomic.Bool           // calls with its context do not need the record of its execution
	actsOn         *Execution            // the failure, in a call of AfterFailure; an erasure removes both together
	steps          steps.Runner
	awaits         atomic.Pointer[store.Awaits] // see viewAwaits
	shared         agent.SharedPayload
}

// fail makes the attempt fail, whatever the handler returns. It is for functions such as
// PreviousSuccess, which cannot return an error.
func (c *handlerCall) fail(err error) { c.readErr.CompareAndSwap(nil, &err) }

// run calls the handler. If the handler has called PreviousSuccess and that could not read the ledger,
// the attempt fails whatever the handler returns, because it has worked with a wrong answer.
func (c *handlerCall) run(h Handler) error {
	x := executionOf(c.attempt, c.node.name)
	x.LastAttempt = c.node.agent.IsLast(c.attempt)
	var err error
	if x.Payload, err = c.payload(); err != nil {
		return fmt.Errorf("taking the edited payload: %w", err)
	}
	ctx := context.WithValue(c.ctx, handlerCallKey{}, c)
	c.prepareSteps(ctx)
	err = h(ctx, x)
	if err == nil {
		agent.NoteSuccess(c.ctx, c.attempt)
	}
	c.steps.EndWith(err)
	if readErr := c.readErr.Load(); readErr != nil {
		return errors.Join(*readErr, err) // before steps.Result, whose request for a sleep would hide it
	}
	if err = c.steps.Result(err); err != nil && c.mayDecline(err) {
		agent.NoteUndecodable(c.attempt)
	}
	return err
}

// payload returns the handler's own copy of the payload. It commits an edited one first, so that the execution keeps it
// however the attempt ends.
func (c *handlerCall) payload() ([]byte, error) {
	edited, err := c.node.agent.EditedPayload(c.attempt)
	switch {
	case err != nil:
		return nil, err
	case edited != nil:
		const waitsForRoom = true // an error would use up an attempt
		err := c.persist(c.ctx, waitsForRoom, func() error {
			return c.node.commit(c.ctx, &raftfsm.Command{Body: &raftfsm.Command_KeepPayload{KeepPayload: edited}})
		})
		return bytes.Clone(edited.Payload), err
	case c.shared.NeedsCopy():
		return bytes.Clone(c.attempt.Payload), nil
	}
	return c.attempt.Payload, nil
}

// mayDecline reports whether a handler has failed because it cannot decode its data, so that another node may
// try. With AtMostOnce, that is safe only if no code of the program has run.
func (c *handlerCall) mayDecline(err error) bool {
	var cause *undecodableError
	return errors.As(err, &cause) && (cause.atOnce || !c.attempt.AtMostOnce)
}

// handlerCallKey is the context key of the current handlerCall.
type handlerCallKey struct{}

// newHandlerCall prepares the call of a handler. It reads the checkpoint now, because a handler that
// cannot get it must not start from the beginning.
func newHandlerCall(ctx context.Context, node *handlerNode, a *dispatch.Attempt) (*handlerCall, error) {
	c := &handlerCall{node: node, attempt: a, ctx: ctx, batch: agent.CallOf(a)}
	if c.batch != nil {
		return c, nil
	}
	c.shared.Watch(a)
	if !a.HasCheckpoint {
		return c, nil
	}
	job, exec, _ := store.SplitID(a.ID)
	err := node.commits.View(func(r *store.Reader) (err error) {
		c.lastCheckpoint, err = r.Checkpoint(job, exec)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the checkpoint of the execution: %w", err)
	}
	c.countSaved(len(c.lastCheckpoint.GetData()))
	return c, nil
}

// countSaved counts a checkpoint or steps toward Options.PayloadMemory, with the payloads.
func (c *handlerCall) countSaved(saved int) {
	size := len(c.attempt.Payload) + max(saved, len(c.lastCheckpoint.GetData()))
	if c.actsOn != nil {
		size += len(c.actsOn.Payload)
	}
	payloadmem.ClaimOf(c.attempt).SetSize(size)
}

// source says how a tight disk treats the items that the handler adds. Those of a schedule are new work.
func (c *handlerCall) source() raftfsm.Source {
	if Origin(c.attempt.Origin) == OriginSchedule {
		return raftfsm.FromCaller
	}
	return raftfsm.FromHandler
}

// revoked reports whether this node has lost the attempt.
func (c *handlerCall) revoked() bool { return errors.Is(context.Cause(c.ctx), ErrRevoked) }

// wrapIfRevoked returns ErrFenced if this node has lost the attempt, and else the error.
func (c *handlerCall) wrapIfRevoked(err error) error {
	if c.revoked() {
		return fmt.Errorf("%w: the attempt was revoked (%w)", ErrFenced, err)
	}
	return err
}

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
// execution's record: Redrive continues from it, and RedriveWith can start over. As long as the checkpoint stays, an
// edit of the job's or schedule's payload reaches the execution only after a failed attempt or in a redrive.
//
// An execution has either a checkpoint or steps (Step).
func Checkpoint(ctx context.Context, data []byte) error {
	c, err := handlerFor(ctx, "Checkpoint")
	if err != nil {
		return err
	}
	if len(data) > maxCheckpoint {
		return invalid("data", "has %d bytes; at most %d are allowed", len(data), maxCheckpoint)
	}
	if err := c.steps.ReserveForCheckpoint(); err != nil {
		return err
	}
	number := c.checkpoints.Add(1)
	return c.checkpoint(ctx, c.newCheckpoint(number, store.FormatOpaque, data))
}

// LastCheckpoint returns the checkpoint from which this attempt should continue, and false if there
// is none. An earlier attempt of the same execution has saved it. What the attempt itself saves does
// not change it. Outside a handler, and in an execution that has steps, it returns false.
func LastCheckpoint(ctx context.Context) (Saved, bool) {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok || c.lastCheckpoint == nil || c.lastCheckpoint.Format != store.FormatOpaque {
		return Saved{}, false
	}
	return Saved{Data: bytes.Clone(c.lastCheckpoint.Data), At: timeFrom(c.lastCheckpoint.At), Version: c.lastCheckpoint.Version, Attempt: int(c.lastCheckpoint.Attempt)}, true
}

// newCheckpoint returns the command that saves data. Checkpoints are numbered, so that one that is delayed in the
// network cannot replace a newer one. Steps have their own count, because an attempt never has both kinds.
func (c *handlerCall) newCheckpoint(number uint64, format uint32, data []byte) *raftfsm.Checkpoint {
	job, exec, _ := store.SplitID(c.attempt.ID)
	return &raftfsm.Checkpoint{Job: job, Execution: exec, Token: c.attempt.Token, Number: number, Format: format, Data: data}
}

// checkpoint commits a checkpoint, and retries while there is no leader. For steps, it also retries while the
// disk is full, because an error would make a finished step run again, or end the execution.
func (c *handlerCall) checkpoint(ctx context.Context, body *raftfsm.Checkpoint) error {
	c.countSaved(int(body.Offset) + len(body.Data))
	ctx, cancel := c.outliveAttemptBriefly(ctx)
	defer cancel()
	waitsForRoom := body.Format == store.FormatSteps
	return c.persist(ctx, waitsForRoom, func() error { return c.node.commitCheckpoint(ctx, body, &c.shared) })
}

// persist repeats a write of the attempt while there is no leader.
func (c *handlerCall) persist(ctx context.Context, waitsForRoom bool, write func() error) error {
	for {
		if c.node.agent.IsRemoved(c.attempt) {
			return fmt.Errorf("%w: execution %s was removed", ErrFenced, c.attempt.ID)
		}
		err := write()
		if err == nil || errors.Is(err, ErrFenced) {
			return err
		}
		if !errors.Is(err, ErrNoLeader) && (!errors.Is(err, ErrDiskFull) || !waitsForRoom) {
			return c.wrapIfRevoked(err)
		}
		if sleep.For(ctx, commit.LeaderPause) != nil {
			return c.wrapIfRevoked(err)
		}
	}
}

// outliveAttemptBriefly returns a context that ends saveGrace after the attempt's, so that a handler can save a
// checkpoint when it is stopped. There is no grace if the attempt was revoked, or if only ctx has
// ended, for example by a timeout of the handler's own.
func (c *handlerCall) outliveAttemptBriefly(ctx context.Context) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		if c.ctx.Err() != nil && !c.revoked() {
			_ = sleep.For(out, saveGrace)
		}
		cancel()
	})
	return out, func() {
		stop()
		cancel()
	}
}

// ProgressReport is how far an execution has come. It is zero unless the handler calls [Progress].
type ProgressReport struct {
	Done, Total int64 // Total is 0 if it is unknown
	At          time.Time
}

// Progress reports how much of its work the handler has done. Pass 0 as total if the total is unknown. Call it as often
// as you like: the node commits the newest values every few seconds. Execution.Progress and the dashboard show them. To
// continue after an interruption, use Checkpoint. Outside a handler it does nothing.
func Progress(ctx context.Context, done, total int64) {
	if c, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok && !c.warnsInBatch("Progress") {
		c.node.agent.ReportProgress(c.attempt, done, total)
	}
}

// Success is an execution that has succeeded.
type Success struct {
	ID     string
	Due    time.Time
	Start  time.Time // of its first attempt
	Output []byte
}

// PreviousSuccess returns the previous success in the execution's own group: the newest one that was due before this
// execution, or before the time of a delayed item (TriggerRequest.At). Executions without a group continue from each other.
// It returns false if there is none, and outside a handler. With it, a handler can work on everything since last time,
// without a table of its own. If retention has removed the earlier successes, as before a late Redrive, it returns the
// newest, except in a backfill.
//
// Continue from Start, not from the end: otherwise you lose what arrived while the previous execution
// ran. All attempts of an execution get the same success, and retention keeps it for the next one. A group without a
// schedule keeps its success for Retention.Age, whatever Retention.Count says, unless the disk needs the room. That holds
// for the successes whose attempts have made this call, so make it in each. For a job that runs on every node, the successes on
// the same node count.
//
// A group's new schedule starts with none, also after Unschedule; an edit keeps it. A retry without a stored step takes a new
// schedule's payload and success; only then do two attempts get different successes. Trigger a new
// account's first item after Schedule: in a group without a schedule, an item gets any earlier success of that group.
func PreviousSuccess(ctx context.Context) (Success, bool) {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok {
		return Success{}, false
	}
	if err := c.refuseInBatch("PreviousSuccess"); err != nil {
		c.fail(err)
		return Success{}, false
	}
	out, err := c.previousSuccess(ctx)
	if err != nil {
		c.fail(fmt.Errorf("reading the previous success: %w", err))
	}
	c.node.agent.NotePreviousSuccess(c.attempt, out.ID)
	return out, out.ID != ""
}

// previousSuccess returns the previous success in the attempt's group, or among the executions without a group.
func (c *handlerCall) previousSuccess(ctx context.Context) (out Success, err error) {
	if c.attempt.Group == "" {
		return c.searchSuccess()
	}
	job, exec, _ := store.SplitID(c.attempt.ID)
	row, err := ledger.SuccessOfGroup(context.WithoutCancel(ctx), c.node.source(), job, exec)
	if row.Record != nil {
		out = successFrom(job, row.Exec, row.Record)
	}
	return out, err
}

// source lets a handler read lists, also while Close waits for it.
func (n *handlerNode) source() ledger.Source {
	return ledger.Source{CheckOpen: context.Context.Err, View: n.commits.View, Now: n.commits.Now}
}

// searchSuccess searches the job's ledger backwards for a success without a group, from the key attempt.Previous on.
func (c *handlerCall) searchSuccess() (out Success, err error) {
	before := c.attempt.Previous + "\x00" // the next possible key, so that the search includes Previous
	if c.attempt.Previous == "" {         // an execution that has started in formats 1 to 3 lacks it
		before = store.KeyFloor(c.attempt.Due.UnixNano()) // search all that were due earlier
	}
	for {
		if out, before, err = c.searchPageForSuccess(before); err != nil || out.ID != "" {
			return out, err
		}
		if before == "" {
			return c.standInSuccess()
		}
	}
}

// standInSuccess returns the job's newest success without a group, if a search has found none because of retention. The
// state machine does that itself, unless it has left the search to this node, or has named the success of a group.
func (c *handlerCall) standInSuccess() (out Success, err error) {
	if c.attempt.Previous == "" || c.attempt.Previous == raftfsm.NoPreviousSuccess {
		return out, nil
	}
	job, exec, _ := store.SplitID(c.attempt.ID)
	origin, _ := storedValue(originNames, Origin(c.attempt.Origin))
	err = c.node.commits.View(func(r *store.Reader) error {
		st, err := r.Schedule(job)
		key := raftfsm.StandInSuccess(st, origin, store.KeyTarget(exec))
		if err != nil || key == "" {
			return err
		}
		x, err := r.Execution(job, key)
		if ungrouped := store.SuccessOn(st.UngroupedSuccesses, store.KeyTarget(exec)); x.GetGroup() != "" && ungrouped != "" {
			key = ungrouped
			x, err = r.Execution(job, key)
		}
		if x != nil && x.Generation == c.attempt.Generation && !x.OutputShed && x.Group == "" {
			out = successFrom(job, key, x)
		}
		return err
	})
	return out, err
}

// searchPageForSuccess looks for the job's newest success without a group among the records before a key. It reads
// one page, so that the view is not open for long. nextBefore is where to continue, "" if the search is over.
func (c *handlerCall) searchPageForSuccess(before string) (found Success, nextBefore string, err error) {
	job, exec, _ := store.SplitID(c.attempt.ID)
	node := store.KeyTarget(exec) // set if the job runs on every node; then only successes there count
	err = c.node.commits.View(func(r *store.Reader) error {
		read := 0
		lastKey := ""
		return r.ExecutionsReverse(job, before, func(key string, x *store.Execution) (more bool, _ error) {
			switch {
			case read == ledger.PageSize:
				nextBefore = lastKey
			case raftfsm.IsSuccessOf(x, c.attempt.Generation, node) && x.Group == "":
				if !x.OutputShed { // or it counts as removed: a handler must not continue from an empty cursor
					found = successFrom(job, key, x)
				}
			default:
				read++
				lastKey = key
				more = true
			}
			return more, nil
		})
	})
	return found, nextBefore, err
}

// successFrom converts the record of an execution that has succeeded. Start is that of its first attempt.
func successFrom(job, key string, x *store.Execution) Success {
	out := Success{ID: store.JoinID(job, key), Due: timeFrom(x.Due), Output: x.Output}
	if len(x.History) > 0 {
		out.Start = timeFrom(x.History[0].Started)
	}
	return out
}

// log keeps a line with the attempt.
func (c *handlerCall) log(line []byte) { c.node.agent.Log(c.attempt, line) }

// Parents lists the executions that the current one follows (Job.Follow), oldest first. Call it in
// a handler. A repeated attempt gets the same list. For other executions, and outside a handler, the
// list is empty.
func Parents(ctx context.Context) iter.Seq2[Parent, error] {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok || c.attempt.Parents == 0 {
		return func(func(Parent, error) bool) {}
	}
	return c.node.parents(ctx, c.attempt.ID)
}

// commit tries once to commit some commands of an attempt. It does without beginCall, because a handler may write while
// Close waits for it.
func (n *handlerNode) commit(ctx context.Context, cmds ...*raftfsm.Command) error {
	c := n.commits.Call("")
	c.Source = raftfsm.FromHandler
	return c.CommitEach(ctx, commit.FixedAll(cmds, func(_ int, o commit.Outcome) error { return o.Err }))
}

// commitCheckpoint tries once to commit a checkpoint.
func (n *handlerNode) commitCheckpoint(ctx context.Context, body *raftfsm.Checkpoint, shared *agent.SharedPayload) error {
	cmds := []*raftfsm.Command{{Body: &raftfsm.Command_Checkpoint{Checkpoint: body}}}
	keep := shared.Command()
	if keep != nil {
		cmds = []*raftfsm.Command{keep, cmds[0]}
	}
	err := n.commit(ctx, cmds...)
	if keep != nil && err == nil {
		shared.NoteKept()
	}
	return err
}

// NewLogHandler returns a slog.Handler that also keeps the lines of a job's handler with its attempt. It logs like
// newHandler(out), and keeps the lines that have the attempt's context, for Scheduler.Logs and the dashboard:
//
//	log := slog.New(chronos.NewLogHandler(os.Stderr, func(w io.Writer) slog.Handler {
//		return slog.NewJSONHandler(w, options)
//	}))
//	...
//	log.InfoContext(ctx, "imported", "rows", n)
//
// The attempt keeps each line as your handler writes it, so values that your handler hides or drops are not stored. For
// this, Chronos calls newHandler again for each line, with another writer. The handler must write to that writer before
// Handle returns, and nowhere else: add other destinations with slog.NewMultiHandler.
//
// An attempt keeps up to 16 KiB: its first lines and the newest ones, and how many are missing between. A
// line keeps its first 2 KiB. They are committed with the attempt's result, and also
// every few seconds while it runs. The last lines of a process that crashes are only in out.
func NewLogHandler(out io.Writer, newHandler func(w io.Writer) slog.Handler) slog.Handler {
	return agent.LogHandler(newHandler(out), newHandler, attemptLogOf)
}

// attemptLogOf returns the function that keeps a line with the attempt of ctx, or nil outside an attempt.
func attemptLogOf(ctx context.Context) agent.KeepLine {
	if c, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok && c.batch == nil { // a line about one item must not stay with another
		return c.log
	}
	return nil
}
