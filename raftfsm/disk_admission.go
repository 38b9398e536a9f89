package raftfsm

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// The node that gets a call decides whether the state has room for it. Only that node knows who calls, and the
// leader could refuse only a whole batch, with the results and repairs in it.

// Source says who proposes commands.
type Source uint8

const (
	// FromProgram is Chronos itself, or the jobs in the program's code. A start must not depend on free room.
	FromProgram Source = iota
	// FromHandler is an attempt. What it adds continues work that has been accepted. The items and jobs that
	// a schedule adds are new work, and come FromCaller.
	FromHandler
	// FromCaller is any other call.
	FromCaller
)

// ProposeFrom is Propose, but returns store.ErrDiskFull if the commands add work for which the disk has no room.
func (n *Node) ProposeFrom(ctx context.Context, from Source, cmds []*Command) ([]*Result, error) {
	if from == FromProgram || !slices.ContainsFunc(cmds, carriesData) {
		return n.Propose(ctx, cmds)
	}
	var r spaceReading
	err := n.waitWhile(ctx, func() bool {
		r = n.currentReading()
		return r.undecided && !n.DiskFull() && n.refusesAny(cmds, r.isFull)
	})
	if err != nil {
		return nil, err
	}
	var size int64
	for _, c := range cmds {
		size += int64(proto.Size(c))
	}
	underWay := n.space.admitted.Add(size)
	defer n.space.admitted.Add(-size)
	if !r.takes(from, underWay) && n.refusesAny(cmds, r.isFull) {
		return nil, r.refusal(underWay)
	}
	return n.Propose(ctx, cmds)
}

// currentReading returns the last reading with the present size of the state. It measures again if that size has
// crossed the limit, so that the answer to a call and the status agree.
func (n *Node) currentReading() spaceReading {
	r := *n.space.reading.Load()
	r.state.Bytes, _ = n.st.LiveBytes()
	r.state.History = r.survey.historyIn(r.state.Bytes)
	if r.room == 0 || r.undecided || r.state.Refuses(r.room, r.refuses) == r.refuses {
		return r
	}
	n.measureNow()
	return *n.space.reading.Load()
}

// takes reports whether the state has room for the calls that are under way, which have so many bytes.
func (r *spaceReading) takes(from Source, bytes int64) bool {
	switch {
	case r.isFull:
		return false
	case r.room == 0, from == FromHandler && r.state.TakesFromHandler(bytes, r.room):
		return true
	}
	return !r.refuses && r.state.Takes(bytes, r.room)
}

// refusesAny reports whether a state without room for new work refuses one of the commands.
func (n *Node) refusesAny(cmds []*Command, isFull bool) (refused bool) {
	err := n.st.View(func(state *store.Reader) (err error) {
		for i := 0; i < len(cmds) && !refused && err == nil; i++ {
			refused, err = isRefused(state, cmds[i], isFull)
		}
		return err
	})
	return refused && err == nil // the state machine reports a state that cannot be read
}

func isRefused(state *store.Reader, c *Command, isFull bool) (bool, error) {
	if share, err := reserveShareOf(state, c); share == wholeReserve || err != nil { // a job with RunOnFullDisk
		return false, err
	}
	switch b := c.Body.(type) {
	case *Command_Backfill:
		return true, nil
	case *Command_MakeUp:
		return len(b.MakeUp.Due) > 1, nil // it adds records, like a backfill
	case *Command_Trigger:
		if b.Trigger.Key == "" {
			return true, nil
		}
		first, err := state.TriggerKey(b.Trigger.Job, b.Trigger.Key) // a repeated call must learn that it has succeeded
		if first != nil || err != nil {
			return false, err
		}
		bare, err := state.BareKey(b.Trigger.Job, store.BareHash(b.Trigger.Key))
		return bare == nil, err
	case *Command_Put:
		job, err := state.Job(b.Put.Job)
		if job == nil || job.Deleted {
			return true, err
		}
		return isFull && onlyAddsVersion(job.Definition, b.Put.Definition), nil
	case *Command_ScheduleGroup:
		old, err := state.GroupSchedule(b.ScheduleGroup.Job, b.ScheduleGroup.Group)
		return old == nil || (isFull && len(b.ScheduleGroup.Payload) > int(old.PayloadSize)), err
	case *Command_Finish:
		return mustResultWait(state, b.Finish, isFull)
	}
	return isFull && carriesData(c), nil
}

// mustResultWait reports whether a result would make its execution grow by more than the disk allows.
func mustResultWait(state *store.Reader, f *Finish, isFull bool) (bool, error) {
	const (
		smallOutput  = 512     // each execution has room for it
		largePayload = 8 << 10 // beside it, a failure hardly counts
	)
	x, err := state.Execution(f.Job, f.Execution)
	keepsSchedule := x.GetOrigin() == store.Origin_ORIGIN_SCHEDULE && !isFull
	if keepsSchedule || x.GetCancel() || err != nil { // a cancellation has to free its slot
		return false, err
	}
	payload, err := state.Payload(f.Job, f.Execution)
	size := len(payload.GetData())
	if f.Status == store.Status_STATUS_FAILED || f.Status == store.Status_STATUS_TIMED_OUT {
		return isFull && size < largePayload, err
	}
	return len(f.Output) > max(size, smallOutput), err
}

// onlyAddsVersion reports whether an edit makes the state grow, and leaves the job's retention as it is.
func onlyAddsVersion(old, def *store.Definition) bool {
	sameRetention := old.GetKeepAge() == def.GetKeepAge() && old.GetKeepCount() == def.GetKeepCount() && old.GetKeepVersions() == def.GetKeepVersions()
	return sameRetention && !proto.Equal(old, def)
}

// carriesData reports whether a command brings data of your program into the log.
func carriesData(c *Command) bool {
	switch c.GetBody().(type) {
	case *Command_Trigger, *Command_Put, *Command_ScheduleGroup, *Command_Backfill, *Command_Checkpoint, *Command_KeepPayload, *Command_Load:
		return true
	}
	return false
}

// FitResults adapts the results among cmds to the room of the state. Failures lose their details, because a backlog
// that could not fail would never get to succeed. The output of a success is never cut. Results that do not fit
// are returned as later, and all other commands as now.
func (n *Node) FitResults(cmds []*Command) (now, later []*Command) {
	r := n.space.reading.Load()
	if !r.cutsFailures() && !r.holdsResults() {
		return cmds, nil
	}
	for _, c := range cmds {
		f := c.GetFinish()
		if f != nil && r.cutsFailures() && (f.Status != store.Status_STATUS_SUCCEEDED || r.isFull) {
			c = withoutDetails(c)
			c.GetFinish().ShortHistory = n.Level() >= Level7
		}
		if f != nil && r.holdsResults() && n.refusesAny([]*Command{c}, r.isFull) {
			later = append(later, c)
		} else {
			now = append(now, c)
		}
	}
	return now, later
}

const (
	shortErrorBytes = 40
	shortErrorMark  = " [cut: disk full]"
)

// withoutDetails returns a copy of a result without its log. If it is a failure, it also loses its stack, its
// output and most of its error.
func withoutDetails(c *Command) *Command {
	c = proto.CloneOf(c)
	f := c.GetFinish()
	hasDetails := len(f.Error) > shortErrorBytes+len(shortErrorMark) || len(f.Stack)+len(f.Log)+len(f.Output) > 0
	f.Log = nil
	if f.Error == "" || !hasDetails {
		return c
	}
	f.Error = strings.ToValidUTF8(f.Error[:min(len(f.Error), shortErrorBytes)], "") + shortErrorMark
	f.Stack = ""
	f.Output = nil
	return c
}

// spacePatience is how long a write waits while space is freed.
const spacePatience = time.Minute

// awaitSpace holds back commands with data while a member frees space that they would take. Results wait only
// for this node's own disk, which slows its attempts, and not while the node stops and would lose them.
func (n *Node) awaitSpace(ctx context.Context, cmds []*Command) error {
	if slices.ContainsFunc(cmds, func(c *Command) bool { return c.GetFinish() != nil }) {
		return n.waitWhile(ctx, func() bool { return n.space.reading.Load().mustWait && !n.isStopping() })
	}
	if !slices.ContainsFunc(cmds, carriesData) {
		return nil
	}
	return n.waitWhile(ctx, n.freesSpace)
}

func (n *Node) waitWhile(ctx context.Context, busy func() bool) error {
	for began := time.Now(); busy(); {
		if err := n.Err(); err != nil {
			return err
		}
		if time.Since(began) >= spacePatience {
			return fmt.Errorf("%w: freeing space takes more than %v; try again", store.ErrDiskFull, spacePatience)
		}
		if !sleep(ctx, measureWaitingEvery) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// StopsSchedules reports whether the state is so large that due times must not add executions.
func (n *Node) StopsSchedules() bool { return n.space.reading.Load().isFull }

// HoldsResults reports whether FitResults may keep results back.
func (n *Node) HoldsResults() bool { return n.space.reading.Load().holdsResults() }

func (r *spaceReading) holdsResults() bool {
	return r.isFull || (r.room > 0 && r.state.HoldsOutputs(r.room))
}

func (r *spaceReading) lacksRoom() bool { return r.refuses || r.isFull }

func (r *spaceReading) cutsFailures() bool {
	return r.isFull || (r.refuses && r.state.CutsFailures(r.room))
}

// warning says what is refused and why. It returns nil if nothing is.
func (r *spaceReading) warning() *Warning {
	room := r.room
	node := r.roomNode
	bytes := r.state.Kept()
	effect := "new work is refused"
	switch {
	case r.isFull:
		room = r.ownRoom
		node = r.node
		bytes = r.state.Bytes
		effect = "new work, checkpoints and large outputs are refused, and schedules and failed attempts wait"
	case !r.refuses:
		return nil
	case r.holdsResults():
		effect += ", errors are cut short, and large outputs of items wait"
	case r.cutsFailures():
		effect += ", and errors are cut short"
	}
	if store.Narrow && node == r.node {
		effect += " (a 32-bit program uses at most 1 GiB of a disk)"
	}
	return &Warning{
		Kind: NoRoom, Nodes: []string{node},
		Problem: fmt.Sprintf("%s: the state needs %d MiB with %d due and %d delayed or sleeping executions, and the disk of node %s allows %d MiB beside snapshots, log and further attempts",
			effect, bytes>>20, r.state.Unfinished, r.delayed, node, r.state.Limit(room)>>20),
		Advice: "let the backlog run, or give the disk more room; failed and canceled items keep their payloads, so redrive them (canceled ones with --status canceled), erase them, or shorten Retention.Age",
	}
}

// refusal returns the error for calls that would add so many bytes.
func (r *spaceReading) refusal(bytes int64) error {
	after := *r
	after.refuses = true
	after.state.Bytes += bytes
	w := after.warning()
	return fmt.Errorf("%w: %s; %s", store.ErrDiskFull, w.Problem, w.Advice)
}
