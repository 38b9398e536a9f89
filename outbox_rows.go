package chronos

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file has the scheduler's side of package outbox: it takes the rows that a relay passes, and makes rows void.

// plan runs the planner. After an outage, the waiting rows of outboxes go before the timers.
func (s *Scheduler) plan(ctx context.Context, afterOutage bool) {
	var hold func(context.Context)
	if afterOutage || s.inheritsHold() {
		hold = s.relays.Hold()
	}
	s.planner.RunAfter(ctx, hold)
}

// inheritsHold reports whether the previous leader has left timers that were due before this process began.
func (s *Scheduler) inheritsHold() (inherits bool) {
	age, isRecent := s.relays.Age()
	if !isRecent || s.relays.Expected() == 0 {
		return false
	}
	before := s.now().Add(-age - s.options.Cluster.Lease).UnixNano() // a working cluster starts them sooner
	_ = s.viewStore(func(r *store.Reader) error {                    // the planner reports what cannot be read
		return r.Due(math.MinInt64, func(first store.DueEntry) (bool, error) {
			inherits = first.At < before
			return false, nil
		})
	})
	return inherits
}

// BeginReading announces that a relay is about to read rows of some lines.
func (m moduleCalls) BeginReading(lines []relays.Line) *relays.Reading {
	return m.s.relays.Read(lines, m.s.node.Store().Applied().GetSequence())
}

// PassItems is TriggerAll for rows, each of which has its own caller. An error matches ErrFenced if rows may be void.
func (m moduleCalls) PassItems(ctx context.Context, r *relays.Reading, job string, requests []TriggerRequest, callers []bridge.Caller) ([]Execution, error) {
	for _, c := range callers {
		if err := checkText("actor", c.Actor, maxActor); err != nil {
			return nil, err
		}
	}
	return m.s.triggerAll(ctx, job, requests, &relayedRows{s: m.s, reading: r, callers: callers})
}

// relayedRows has what the commands of a relay have beyond their requests.
type relayedRows struct {
	s       *Scheduler
	reading *relays.Reading
	callers []bridge.Caller
}

// mostBytes returns by how much complete can enlarge a command.
func (r *relayedRows) mostBytes() (most int) {
	const dueAndGuard = 48
	for _, c := range r.callers {
		most = max(most, len(c.Actor)+len(c.Trace.Parent)+len(c.Trace.State))
	}
	return most + dueAndGuard
}

// complete makes a trigger that of row i.
func (r *relayedRows) complete(cmd *raftfsm.Command, i int) {
	t, caller := cmd.GetTrigger(), r.callers[i]
	commit.MarkAsRelayed(cmd)
	cmd.Actor = caller.Actor
	t.Trace = cmp.Or(storedTrace(caller.Trace), t.Trace)
	if r.s.node.Level() < raftfsm.Level10 {
		return
	}
	t.Due = min(triggerTime(caller.At), cmd.Now)
	t.Execution = store.KeyFloor(t.Due) + t.Execution[len(store.KeyFloor(cmd.Now)):]
	if t.Group != "" && r.s.hasFences() {
		cmd.Guard = &raftfsm.Guard{Fences: relays.Line{Job: t.Job, Group: t.Group}.Fences(), ReadAt: r.reading.Sequence}
	}
}

// hasFences reports whether the log has to stop the relays of other nodes, and is able to.
func (s *Scheduler) hasFences() bool { return s.commits.Clustered && s.node.Level() >= raftfsm.Level10 }

// raiseFences stops the rows of some lines that the relays of other nodes have read.
func (s *Scheduler) raiseFences(ctx context.Context, c *commit.Call, lines ...relays.Line) error {
	if !s.hasFences() {
		return nil
	}
	fences := make([]*raftfsm.Command, len(lines))
	for i, l := range lines {
		fences[i] = &raftfsm.Command{Body: &raftfsm.Command_Fence{Fence: &raftfsm.Fence{Number: l.Fence()}}}
	}
	return c.CommitEach(ctx, commit.FixedAll(fences, func(_ int, o commit.Outcome) error { return o.Err }))
}

// PassCancels cancels the groups of some rows, whose earlier rows the relay has deleted. It returns the refusal of each, which
// is nil if the row has had its effect, now or before, and matches ErrFenced if the row may be void.
func (m moduleCalls) PassCancels(ctx context.Context, r *relays.Reading, rows []bridge.CancelRow) (refusals []error, _ error) {
	s := m.s
	c, err := s.beginCall(ctx)
	if err != nil {
		return nil, err
	}
	lines := make([]relays.Line, len(rows))
	for i, row := range rows {
		lines[i] = row.Line
	}
	if err := c.RaiseLevel(ctx, commit.Need{Level: raftfsm.Level10, Field: "Cancel of an outbox"}); err != nil {
		return nil, err
	}
	if err := s.raiseFences(ctx, c.Part(), lines...); err != nil {
		return nil, err
	}
	if err := s.commits.CatchUp(ctx); err != nil {
		return nil, err
	}
	var commands []*raftfsm.Command
	var rowOf []int
	for i, row := range rows {
		ofRow, err := s.cancelCommands(ctx, r, row)
		if err != nil {
			return nil, err
		}
		commands = append(commands, ofRow...)
		rowOf = append(rowOf, slices.Repeat([]int{i}, len(ofRow))...)
	}
	refusals = make([]error, len(rows))
	for from := 0; from < len(commands) && err == nil; from += commit.BatchSize { // CommitEach keeps the order only within a batch
		some := commands[from:min(from+commit.BatchSize, len(commands))]
		err = c.CommitEach(ctx, commit.FixedAll(some, func(i int, o commit.Outcome) error {
			if o.Cmd.GetReceipt() != nil { // whatever refuses a cancel of the row, refuses this, too
				refusals[rowOf[from+i]] = o.Err
			}
			return nil
		}))
	}
	return refusals, err
}

// cancelCommands returns the commands for a row that cancels a group. The last is its receipt, after which they
// change nothing.
func (s *Scheduler) cancelCommands(ctx context.Context, r *relays.Reading, row bridge.CancelRow) (commands []*raftfsm.Command, _ error) {
	guard := &raftfsm.Guard{Fences: []uint32{relays.Line{Group: row.Group}.Fence()}, ReadAt: r.Sequence, Job: row.Job, Receipt: row.Key}
	unfinished, err := Query{Job: row.Job, Group: row.Group, Status: []Status{StatusPending, StatusRunning}}.ledger()
	if err != nil {
		return nil, err
	}
	for x, err := range ledger.Executions(ctx, s.source(), unfinished) {
		if err != nil {
			return nil, err
		}
		body := &raftfsm.Command_Cancel{Cancel: &raftfsm.Cancel{Job: x.Job, Execution: x.Exec}}
		commands = append(commands, &raftfsm.Command{Actor: row.Actor, Guard: guard, Body: body})
	}
	receipt := &raftfsm.Command_Receipt{Receipt: &raftfsm.Receipt{Job: row.Job, Key: row.Key}}
	return append(commands, &raftfsm.Command{Guard: guard, Body: receipt}), nil
}

// voidRows makes the committed rows of a group void, as far as the databases answer. It returns how many were no items yet.
func (s *Scheduler) voidRows(ctx context.Context, c *commit.Call, job, group string) (n int, _ error) {
	if allows := c.Scope.Jobs; allows != nil {
		if allowed, err := allows(job); !allowed || err != nil {
			return 0, err
		}
	}
	voided, err := s.void(ctx, c, relays.Line{Job: job, Group: group}, false)
	if err != nil || len(voided.Keys) == 0 {
		return 0, err
	}
	noItems := map[string]bool{}
	err = s.view(func(r *store.Reader) error {
		for _, key := range voided.Keys {
			item, err := r.TriggerKey(job, key)
			if err != nil {
				return err
			}
			if item == nil {
				noItems[key] = true
			}
		}
		return nil
	})
	return len(noItems), err
}

// eraseRows makes the committed rows of a group void in all jobs, and fails unless the databases answer.
func (s *Scheduler) eraseRows(ctx context.Context, c *commit.Call, group string) error {
	voided, err := s.void(ctx, c, relays.Line{Group: group}, true)
	if err == nil && !voided.HasTables && s.relays.Expected() > 0 {
		s.eventLog.Say(true, slog.LevelWarn, "chronos: erasing without a relay, although this directory has had one; rows that wait in the outbox stay",
			"advice", "repeat the erasure in a process that calls Run of the outbox")
	}
	if err == nil && voided.Unanswered != nil {
		err = errs.Uncertain(fmt.Errorf("chronos: the outbox may still have rows of the group, so repeat the call: %w", voided.Unanswered))
	}
	return err
}

// void deletes the rows of a line. When it returns, this node has the items that any relay has made of them.
func (s *Scheduler) void(ctx context.Context, c *commit.Call, l relays.Line, insists bool) (relays.Voided, error) {
	c.VoidsRows = true
	voided, err := s.relays.Void(ctx, l, insists)
	switch {
	case err != nil && len(voided.Keys) > 0:
		return voided, errs.Uncertain(err)
	case err != nil || !voided.HasTables:
		return voided, err
	case s.hasFences(): // even without rows: a relay may have one that another has deleted
		return voided, s.raiseFences(ctx, c.Part(), l.VoidWith()...)
	case s.commits.Clustered && (insists || len(voided.Keys) > 0):
		return voided, s.awaitLastCalls(ctx, true)
	}
	return voided, nil
}
