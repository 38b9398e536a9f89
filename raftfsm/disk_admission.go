package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/space"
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
	if err := n.waitWhile(ctx, func() bool { return n.space.reading.Load().counting }); err != nil {
		return nil, err
	}
	var size int64
	for _, c := range cmds {
		size += int64(proto.Size(c))
	}
	underWay := n.space.admitted.Add(size)
	defer n.space.admitted.Add(-size)
	if err := n.checkRoomFor(from, cmds, underWay); err != nil {
		return nil, err
	}
	return n.Propose(ctx, cmds)
}

// checkRoomFor returns an error if the state has no room for one of the commands. underWay is their size, and that of the
// other calls that the state does not have yet.
func (n *Node) checkRoomFor(from Source, cmds []*Command, underWay int64) error {
	r := *n.space.reading.Load()
	live, _ := n.st.LiveBytes()
	r.state.Bytes = live
	isFull := r.room > 0 && r.state.Pressure(r.room, r.pressure) > space.None
	if wasFull := r.pressure > space.None; isFull != wasFull { // so that the answer and the status are both current
		n.measureNow()
		r = *n.space.reading.Load()
	}
	if from == FromHandler && r.pressure < space.NoGrowth && r.state.TakesFromHandler(underWay, r.room) {
		return nil
	}
	if r.pressure == space.None && r.room > 0 && !r.state.Takes(underWay, r.room) {
		r.pressure = space.NoNewWork
		r.state.Bytes += underWay
	}
	if r.pressure == space.None {
		return nil
	}
	return n.st.View(func(state *store.Reader) error {
		for _, c := range cmds {
			refused, err := isRefused(state, c, r.pressure)
			if err != nil {
				return err
			}
			if refused {
				return r.refusal()
			}
		}
		return nil
	})
}

// isRefused reports whether a command is refused under a pressure above space.None.
func isRefused(state *store.Reader, c *Command, pressure space.Pressure) (bool, error) {
	if share, err := reserveShareOf(state, c); share == wholeReserve || err != nil { // a job with RunOnFullDisk
		return false, err
	}
	switch b := c.Body.(type) {
	case *Command_Backfill:
		return true, nil
	case *Command_Trigger:
		if b.Trigger.Key == "" {
			return true, nil
		}
		first, err := state.TriggerKey(b.Trigger.Job, b.Trigger.Key) // a repeated call must learn that it has succeeded
		return first == nil, err
	case *Command_Put:
		job, err := state.Job(b.Put.Job)
		if job == nil || job.Deleted {
			return true, err
		}
		return pressure >= space.NoGrowth && onlyAddsVersion(job.Definition, b.Put.Definition), nil
	case *Command_ScheduleGroup:
		old, err := state.GroupSchedule(b.ScheduleGroup.Job, b.ScheduleGroup.Group)
		return old == nil || (pressure >= space.NoGrowth && len(b.ScheduleGroup.Payload) > int(old.PayloadSize)), err
	case *Command_Finish:
		return mustResultWait(state, b.Finish, pressure)
	}
	return pressure >= space.NoGrowth && carriesData(c), nil
}

// mustResultWait reports whether a result would make its execution grow by more than the pressure allows.
func mustResultWait(state *store.Reader, f *Finish, pressure space.Pressure) (bool, error) {
	const (
		smallOutput  = 512     // each execution has room for it
		largePayload = 8 << 10 // beside it, a failure hardly counts
	)
	if pressure < space.NoGrowth {
		return false, nil
	}
	if x, err := state.Execution(f.Job, f.Execution); x.GetCancel() || err != nil { // a cancellation has to free its slot
		return false, err
	}
	payload, err := state.Payload(f.Job, f.Execution)
	size := len(payload.GetData())
	if f.Status == store.Status_STATUS_FAILED || f.Status == store.Status_STATUS_TIMED_OUT {
		return pressure == space.NoFailures && size < largePayload, err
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
	case *Command_Trigger, *Command_Put, *Command_ScheduleGroup, *Command_Backfill, *Command_Checkpoint, *Command_Load:
		return true
	}
	return false
}

// FitResults adapts the results among cmds to the room of the state. Failures lose their details, because a backlog
// that could not fail would never get to succeed. The output of a success is never cut. Results that do not fit
// are returned as later, and all other commands as now.
func (n *Node) FitResults(cmds []*Command) (now, later []*Command) {
	pressure := n.space.reading.Load().pressure
	if pressure < space.ShortFailures {
		return cmds, nil
	}
	for _, c := range cmds {
		f := c.GetFinish()
		if f != nil && (f.Status != store.Status_STATUS_SUCCEEDED || pressure >= space.NoGrowth) {
			c = withoutDetails(c)
			c.GetFinish().ShortHistory = n.Level() >= Level7
		}
		if f != nil && errors.Is(n.checkRoomFor(FromHandler, []*Command{c}, 0), store.ErrDiskFull) {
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
	for waited := time.Duration(0); busy(); waited += measureWaitingEvery {
		if err := n.Err(); err != nil {
			return err
		}
		if waited >= spacePatience {
			return fmt.Errorf("%w: freeing space takes more than %v; try again", store.ErrDiskFull, spacePatience)
		}
		if !sleep(ctx, measureWaitingEvery) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// StopsSchedules reports whether the state is so large that due times must not add executions.
func (n *Node) StopsSchedules() bool { return n.space.reading.Load().pressure >= space.NoGrowth }

// warning says what is refused and why. It returns nil if nothing is.
func (r *spaceReading) warning() *Warning {
	if r.pressure == space.None {
		return nil
	}
	effect := [...]string{
		space.NoNewWork:     "new work is refused",
		space.ShortFailures: "new work is refused, and errors are cut short",
		space.NoGrowth:      "new work, checkpoints and large outputs are refused, errors are cut short, and schedules wait",
		space.NoFailures:    "new work, checkpoints and large outputs are refused, and schedules and failed attempts wait",
	}[r.pressure]
	return &Warning{
		Kind: NoRoom, Nodes: []string{r.roomNode},
		Problem: fmt.Sprintf("%s: the state needs %d MiB with %d due and %d delayed or sleeping executions, and the disk of node %s allows %d MiB beside snapshots, log and further attempts",
			effect, r.state.Bytes>>20, r.state.Unfinished, r.delayed, r.roomNode, r.state.Limit(r.room)>>20),
		Advice: "let the backlog run, or give the disk more room; failed and canceled items keep their payloads, so redrive them (canceled ones with --status canceled), erase them, or shorten Retention.Age",
	}
}

func (r *spaceReading) refusal() error {
	w := r.warning()
	return fmt.Errorf("%w: %s; %s", store.ErrDiskFull, w.Problem, w.Advice)
}
