package machine

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// varied is a scenario whose seed also decides what it is about. Each has some kinds of commands often and
// others never, and so reaches states that an even mix destroys too soon. It adds what is rare: wrong clocks,
// repeated commands, edits of one field, bursts, and all that the planner sends.
type varied struct {
	*scenario
	kinds     []func() *command.Command // as often as each is to come
	traits    []func(*store.Definition) // that its jobs have in common
	burst     int                       // how many triggers come at once
	ahead     int64                     // by how much the clock is wrong
	drifts    bool                      // the clock jumps
	hasty     bool                      // commands may need a higher feature level, which no proposer allows itself
	busy      bool                      // most entries have no budget left, so that work stays half done
	isCramped bool                      // see cramped
	leavesOut bool                      // edits may have a LeftOut
	expires   bool                      // most definitions have Expires
	cursors   []*command.Command        // commands that have left work for a repetition
}

// newVaried begins a scenario at a feature level. burst may be 0.
func newVaried(t testing.TB, seed uint64, level uint32, burst int) *varied {
	v := &varied{scenario: newScenario(t, seed), burst: burst, leavesOut: seed%2 == 1}
	v.keeps, v.saves, v.follows, v.grouped = true, v.oneIn(2), v.oneIn(3), level >= level5 && v.oneIn(2)
	v.drifts, v.hasty = v.oneIn(3), v.oneIn(8)
	v.isCramped = burst == 0 && v.oneIn(8)
	if v.isCramped {
		v.cramped()
	}
	v.jobs = v.jobs[:1+v.pick(4)]
	v.kinds = []func() *command.Command{v.command, v.putTyped, v.announce, v.plan, v.plan, v.result, v.result}
	for _, kind := range []func() *command.Command{
		v.command, v.edit, v.edit, v.plan, v.fire, v.fire, v.result, v.trigger, v.trigger, v.groupCommand, v.groupCommand, v.repair, v.repair,
		v.pauseOrSkip, v.resumeLate, v.correct, v.prune, v.nodeEnds, v.announce, v.remove, v.lock, v.repeat, v.backfill,
	} {
		v.kinds = append(v.kinds, slices.Repeat([]func() *command.Command{kind}, oneOf(v, 0, 0, 1, 1, 3))...)
	}
	for _, trait := range v.allTraits() {
		if v.oneIn(5) {
			v.traits = append(v.traits, trait)
		}
	}
	v.raise(level)
	for range 4 {
		v.commit(v.announce(), v.putTyped())
	}
	return v
}

func oneOf[T any](v *varied, all ...T) T { return all[v.pick(len(all))] }

func (v *varied) oneIn(n int) bool { return v.pick(n) == 0 }

func (v *varied) raise(level uint32) {
	if level > level1 {
		v.commit(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: level}}})
	}
}

// steps makes about n entries.
func (v *varied) steps(n int) {
	for i := range n {
		v.now += oneOf[int64](v, 0, 1, 1, 300, 300, 900, 2_500) * second / 1_000
		if v.drifts && v.oneIn(25) {
			jump := cmp.Or(-v.ahead, oneOf(v, 8*second, 3*minute))
			v.now, v.ahead = v.now+jump, v.ahead+jump
		}
		if v.burst > 0 && i%(n/3) == 5 {
			v.triggerBurst()
		}
		cmds := v.cursors
		if v.busy && !v.oneIn(4) {
			cmds = append(v.useUpBudget(), cmds...)
		}
		for range oneOf(v, 1, 1, 1, 2, 4) {
			cmds = append(cmds, oneOf(v, v.kinds...)())
		}
		if v.level() >= level7 && v.oneIn(6) {
			cmds = append(cmds, v.limitJobs())
		}
		if v.burst > 0 && v.oneIn(8) {
			cmds = append(cmds, v.results()...)
		}
		v.commit(cmds...)
	}
}

// useUpBudget returns commands after which an entry may change no further execution, as in a crowd. They start one
// trigger with a huge record, which is much quicker than a real crowd. They need feature level 5.
func (v *varied) useUpBudget() []*command.Command {
	if rec, _ := v.state("huge"); rec == nil {
		v.putNow("huge", &store.Definition{Handler: "absent"})
		v.entry(&command.Command{Now: v.now, Note: strings.Repeat("n", workBytesMax), Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "huge", Execution: "x", At: 1}}})
	}
	return []*command.Command{
		{Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: "huge", Execution: "x", At: v.now}}},
		{Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: "huge", ExpectAt: v.now}}},
	}
}

// commit makes an entry of those commands that are not nil, and that the feature level knows.
func (v *varied) commit(cmds ...*command.Command) {
	v.cursors = nil
	cmds = slices.DeleteFunc(cmds, func(c *command.Command) bool { return c == nil || !v.hasty && !fitLevel(c, v.level()) })
	for _, c := range cmds {
		if c.Now == 0 {
			c.Now = v.now
			if v.oneIn(4) {
				c.Id = fmt.Appendf(nil, "%016d", len(v.logs)*1_000+v.pick(1_000))
			}
		}
	}
	if len(cmds) == 0 {
		return
	}
	for i, res := range v.entry(cmds...) {
		if next := continuation(cmds[i], res); next != nil {
			v.cursors = append(v.cursors, next)
		}
	}
}

// continuation returns the command that does the work which another has left, nil if there is none.
func continuation(c *command.Command, res *command.Result) *command.Command {
	next := &command.Command{Body: proto.CloneOf(c).Body}
	switch b := next.Body.(type) {
	case *command.Command_Expire:
		b.Expire.After = res.Cursor
	case *command.Command_Resolve:
		b.Resolve.After = res.Cursor
	case *command.Command_Forget:
		b.Forget.After = res.Cursor
	case *command.Command_CancelBackfill:
		b.CancelBackfill.From = res.Cursor
	case *command.Command_Delete:
		if res.Changed && res.Count > 0 {
			return next
		}
	}
	if res.Cursor == "" {
		return nil
	}
	return next
}

// allTraits returns changes of a definition, which each make one feature likely.
func (v *varied) allTraits() []func(*store.Definition) {
	overlap := store.Overlap(v.pick(7))
	return []func(*store.Definition){
		func(d *store.Definition) { d.Overlap = overlap },
		func(d *store.Definition) { d.Overlap = oneOf(v, allowAll, allowAll, overlap) },
		func(d *store.Definition) {
			d.HasTriggerOverlap, d.TriggerOverlap = v.oneIn(2), store.Overlap(v.pick(7))
		},
		func(d *store.Definition) { d.Handler, d.Webhook, d.NodeLabels = oneOf(v, "h", "h", "k"), nil, nil },
		func(d *store.Definition) { d.EveryNode, d.Sticky, d.MaxRuns, d.FixedDelay = !v.oneIn(4), false, 0, 0 },
		func(d *store.Definition) { d.EveryNode, d.Sticky = false, true },
		func(d *store.Definition) {
			d.ConcurrencyKey, d.ConcurrencyLimit = oneOf(v, "p", "p", "q"), int64(1+v.pick(3))
		},
		func(d *store.Definition) { d.ConcurrencyKey, d.ConcurrencyLimit = "p", 3; v.placeRate(d) },
		func(d *store.Definition) {
			d.ConcurrencyKey, d.ConcurrencyLimit, d.RateLimit, d.RatePerGroup, d.RatePeriod = "", 0, 0, 0, 0
		},
		func(d *store.Definition) { d.StartDeadline = oneOf(v, 0, second, 4*second) },
		func(d *store.Definition) {
			d.EveryNode, d.FixedDelay, d.Until = false, oneOf(v, second/2, 2*second), oneOf(v, 0, 0, v.now+5*second)
			d.Schedule = fmt.Sprint("@delay ", d.FixedDelay)
		},
		func(d *store.Definition) {
			d.EveryNode, d.MaxRuns, d.RemoveAfter = false, int64(1+v.pick(3)), v.oneIn(2)
		},
		func(d *store.Definition) { d.RemoveAfter = true },
		func(d *store.Definition) { d.Schedule, d.FixedDelay = "", 0 },
		func(d *store.Definition) { d.PauseOnFailure, d.PauseAfterFailures, d.RemoveAfter = false, 0, false },
		func(d *store.Definition) { d.Delivery, d.Retry.MaxAttempts = store.Delivery_DELIVERY_AT_LEAST_ONCE, 15 },
		func(d *store.Definition) {
			d.Retry.MaxLost, d.Retry.MaxElapsed = int32(v.pick(3)), int64(v.pick(3))*3*second
		},
		func(d *store.Definition) { d.Priority, d.SucceedWithin = int32(v.pick(3)), int64(v.pick(3))*second },
		func(d *store.Definition) { d.Payload = make([]byte, v.pick(2)*command.MaxImplicitVersionSize) },
		func(d *store.Definition) { d.BufferMax, d.PerGroup = int64(v.pick(3)), int64(v.pick(3)) },
		v.follow,
		func(d *store.Definition) {
			if v.level() >= level6 {
				d.Parallel, d.PauseGroupOnFailure = int64(v.pick(3)), v.oneIn(2)
			}
		},
	}
}

// putTyped creates or replaces a job, with the traits of the scenario.
func (v *varied) putTyped() *command.Command {
	c := v.put()
	put := c.GetPut()
	for _, trait := range v.traits {
		trait(put.Definition)
	}
	return v.complete(put)
}

// edit changes one thing about a job, or nothing.
func (v *varied) edit() *command.Command {
	job := v.job()
	rec, st := v.state(job)
	if rec == nil || rec.Deleted {
		return v.putTyped()
	}
	put := &command.Put{Job: job, Definition: rec.Definition, NextDue: oneOf(v, st.NextDue, st.NextDue, v.now+second)}
	oneOf(v, append(v.allTraits(), func(d *store.Definition) { d.Description += "." })...)(put.Definition)
	return v.complete(put)
}

// complete fills in what the proposer of a Put has read.
func (v *varied) complete(put *command.Put) *command.Command {
	if rec, st := v.state(put.Job); rec != nil && !rec.Deleted {
		put.BaseVersion, put.BaseDue, put.BaseWithdrawn = rec.Version, (&jobState{state: st}).nextDue(), st.Withdrawn
	}
	if v.level() >= level8 && v.oneIn(2) {
		put.Definition.Misfire = store.Misfire_MISFIRE_ALL
		if rec, st := v.state(put.Job); st.RemovedByItself {
			put.ReturnsFrom = rec.Version
		}
	}
	if v.expires {
		put.Definition.Expires = oneOf(v, 0, second, 2*second, 6*second, 20*second)
	}
	put.LeftOut = v.leftOut()
	if put.Definition.Schedule == "" || v.oneIn(20) {
		put.NextDue = never
	}
	if v.oneIn(10) {
		put.HasExpect, put.ExpectVersion, put.RollbackTo = true, oneOf(v, 0, 1, put.BaseVersion), uint64(v.pick(2))
	}
	return &command.Command{Actor: "ann", Note: "why", Body: &command.Command_Put{Put: put}}
}

// announce opens the session of a node that can mostly work.
func (v *varied) announce() *command.Command {
	c := v.session()
	c.GetOpen().Handlers = oneOf(v, []string{"h", "k"}, []string{"h", "k"}, []string{"h"}, []string{"k"})
	c.GetOpen().Capacity = oneOf(v, 0, 1, 2, 4, int64(max(v.burst, 9)))
	return c
}

// nodeEnds takes the next step in the end of a node.
func (v *varied) nodeEnds() *command.Command {
	node := v.node()
	if sess := v.f.sessions[node]; sess != nil && sess.Expired {
		return &command.Command{Body: &command.Command_Forget{Forget: &command.Forget{Node: node, Incarnation: v.inc[node]}}}
	}
	return oneOf(v,
		&command.Command{Body: &command.Command_Expire{Expire: &command.Expire{Node: node, Incarnation: v.inc[node], Term: 1}}},
		&command.Command{Body: &command.Command_Resolve{Resolve: &command.Resolve{Node: node, Incarnation: v.inc[node]}}})
}

// plan answers an entry of the due index whose time is near. After a wrong clock, it also answers later ones.
func (v *varied) plan() *command.Command {
	var due []store.DueEntry
	v.view(func(r *store.Reader) error {
		return r.Due(math.MinInt64, func(d store.DueEntry) (bool, error) {
			if d.At <= v.now+second || v.drifts && v.oneIn(4) {
				due = append(due, d)
			}
			return len(due) < 8, nil
		})
	})
	if len(due) == 0 {
		return barrierCommand()
	}
	switch d := oneOf(v, due...); d.Kind {
	case store.DueTick:
		return v.fire()
	case store.DueRate:
		return &command.Command{Body: &command.Command_CheckRate{CheckRate: &command.CheckRate{Key: d.Exec, At: d.At}}}
	case store.DueCall:
		return &command.Command{Body: &command.Command_OpenCall{OpenCall: &command.OpenCall{Job: d.Job, At: d.At}}}
	case store.DueResume:
		return v.endPause(d)
	case store.DueTrigger:
		return &command.Command{Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: d.Job, ExpectAt: d.At}}}
	default:
		ready := &command.Ready{Job: d.Job, Execution: d.Exec, ReadyAt: d.At, Deadline: d.Kind == store.DueDeadline, Expiry: d.Kind == store.DueExpiry}
		if v.oneIn(10) {
			ready.Missed = store.Reason_REASON_CATCH_UP
		}
		return &command.Command{Body: &command.Command_Ready{Ready: ready}}
	}
}

// result is a report of a node, with more of its details.
func (v *varied) result() *command.Command {
	c := v.report()
	if f := c.GetFinish(); f != nil {
		f.Status = oneOf(v, f.Status, store.Status_STATUS_SUCCEEDED, store.Status_STATUS_FAILED)
		switch v.pick(12) {
		case 0:
			f.Started, f.Status = never, store.Status_STATUS_CANCELED
		case 1:
			f.HttpStatus, f.Progress = 503, &store.Progress{Done: 1}
		case 2:
			f.Error, f.Stack, f.Truncated = "x"+strings.Repeat("é", errorKept), "stack", true
		}
	}
	if back := c.GetHandBack(); back != nil && back.Started {
		back.StartedAt, back.Output, back.Log = v.now, []byte("so far"), v.logged()
	}
	return c
}

// results end the attempts on all nodes in the same way.
func (v *varied) results() (cmds []*command.Command) {
	status := oneOf(v, store.Status_STATUS_SUCCEEDED, store.Status_STATUS_FAILED)
	for _, key := range sortedKeys(v.live)[:min(len(v.live), 500)] {
		a := v.live[key]
		delete(v.live, key)
		cmds = append(cmds, &command.Command{Now: v.now, Body: &command.Command_Finish{Finish: &command.Finish{
			Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Status: status, Started: v.now, Ended: v.now, RetryAt: v.now + second,
			Declined: status == store.Status_STATUS_FAILED && a.Execution.Token%2 == 0 && v.f.st.Level() >= level6,
		}}})
	}
	return cmds
}

// triggerBurst repeats one trigger many times, in one group, in a group each, or without.
func (v *varied) triggerBurst() {
	model, groupEach := v.trigger().GetTrigger(), v.grouped && v.oneIn(3)
	model.HasOverlap, model.Overlap = true, oneOf(v, allowAll, allowAll, allowAll, oneByOne, store.Overlap_OVERLAP_BUFFER_ALL)
	if v.oneIn(2) {
		model.HasOverlap, model.Overlap, model.At = false, 0, never
	}
	if v.grouped && v.oneIn(2) {
		model.Group = "x"
	}
	var cmds []*command.Command
	for i := range v.burst {
		one := proto.CloneOf(model)
		one.Execution += fmt.Sprintf("%04d", i)
		if one.Key != "" {
			one.Key += fmt.Sprint("-", i)
		}
		if groupEach {
			one.Group = fmt.Sprint(i)
		}
		cmds = append(cmds, &command.Command{Now: v.now, Body: &command.Command_Trigger{Trigger: one}})
	}
	for some := range slices.Chunk(cmds, 250) {
		v.commit(some...)
	}
}

// repair is a command about one of a job's newest executions that suits its state.
func (v *varied) repair() *command.Command {
	job := v.job()
	var newest []ledgerRecord
	v.view(func(r *store.Reader) error {
		return r.ExecutionsReverse(job, "", func(exec string, x *store.Execution) (bool, error) {
			if isUnfinished(x) || IsRedrivable(x) || v.mayMakeUp(x) || v.oneIn(8) {
				newest = append(newest, ledgerRecord{exec, x})
			}
			return len(newest) < 12, nil
		})
	})
	if len(newest) == 0 {
		return nil
	}
	switch one := oneOf(v, newest...); {
	case one.x.ParentCount > 0 && v.level() >= command.Level9 && v.oneIn(2):
		drop := &command.DropResults{Job: job, Execution: one.exec, Before: oneOf(v, never, v.now)}
		return &command.Command{Body: &command.Command_DropResults{DropResults: drop}}
	case v.mayMakeUp(one.x):
		return v.makeUp(job, one)
	case one.x.Wait == onNode && v.level() >= level8 && v.oneIn(4):
		keep := &command.KeepPayload{Job: job, Execution: one.exec, Token: one.x.Token, Replace: v.level() >= command.Level9}
		return &command.Command{Body: &command.Command_KeepPayload{KeepPayload: keep}}
	case !isUnfinished(one.x):
		return &command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: job, Execution: one.exec, StartOver: v.oneIn(3), Queue: v.oneIn(2)}}}
	case QueuedAfter(one.x, v.now) || v.oneIn(20):
		return &command.Command{Body: &command.Command_RewindQueued{RewindQueued: &command.RewindQueued{Job: job, Execution: one.exec, By: oneOf(v, second, 3*minute)}}}
	case one.x.Slot != "" && v.oneIn(2):
		return &command.Command{Body: &command.Command_FreeSlot{FreeSlot: &command.FreeSlot{Job: job, Execution: one.exec}}}
	case v.oneIn(2):
		return &command.Command{Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: job, Execution: one.exec, At: v.soon()}}}
	default:
		return &command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: job, Execution: one.exec, Terminate: v.oneIn(3), UnlessStarted: v.oneIn(3)}}}
	}
}

func (v *varied) mayMakeUp(x *store.Execution) bool {
	return store.NeverRan(x) && v.level() >= level8
}

// makeUp runs a record that never ran, or one end of its range.
func (v *varied) makeUp(job string, one ledgerRecord) *command.Command {
	c := &command.MakeUp{Job: job, Execution: one.exec, InBulk: v.oneIn(2)}
	switch x := one.x; {
	case x.RangeCount <= 1 || x.RangeTo <= x.Due:
	case v.oneIn(2):
		c.Due = []int64{x.Due}
	default:
		c.Due, c.CountBefore, c.LastBefore = []int64{x.RangeTo}, x.RangeCount-1, x.RangeTo-1
	}
	return &command.Command{Body: &command.Command_MakeUp{MakeUp: c}}
}

// passed is the range of a job's due times from due until now, nil if there is none.
func (v *varied) passed(due int64, reason store.Reason) *command.Span {
	if due == never || due > v.now {
		return nil
	}
	return &command.Span{From: due, To: v.now, Count: 2, More: v.oneIn(4), Status: store.Status_STATUS_MISSED, Reason: reason}
}

// resumeLate is a resume that records the due times of the pause.
func (v *varied) resumeLate() *command.Command {
	c := v.resume()
	c.GetResume().Paused = v.passed(c.GetResume().BaseDue, store.Reason_REASON_PAUSED)
	return c
}

// correct is a Fire without runs: due times have passed, or the clock was set back.
func (v *varied) correct() *command.Command {
	job := v.job()
	rec, st := v.state(job)
	f := &command.Fire{Job: job, Generation: rec.GetGeneration(), Version: rec.GetVersion(), ExpectDue: st.NextDue, BaseWithdrawn: st.Withdrawn, NextDue: v.now + second}
	if span := v.passed(st.NextDue, store.Reason_REASON_CATCH_UP); span != nil {
		f.Spans = []*command.Span{span}
	} else if from, ok := store.KeyDue(st.LastRange); ok {
		f.Spans = []*command.Span{{From: from, To: from, Count: uint64(v.pick(2))}}
	}
	return &command.Command{Body: &command.Command_Fire{Fire: f}}
}

func (v *varied) prune() *command.Command {
	if v.level() >= level8 && v.oneIn(2) {
		shed := &command.Shed{Executions: v.pruneExpired(never).GetPruneExpired().Executions, OnlyDetails: v.oneIn(3)}
		return &command.Command{Body: &command.Command_Shed{Shed: shed}}
	}
	if v.level() >= level6 && v.oneIn(2) {
		return v.pruneExpired(oneOf(v, v.now, v.now-10*second))
	}
	return &command.Command{Body: &command.Command_Prune{Prune: &command.Prune{
		Job: v.job(), Before: oneOf(v, never, v.now, v.now-10*second), Keep: oneOf[uint64](v, 0, 1, 5), Limit: oneOf[uint32](v, 0, 0, 2),
		KeepVersions: uint64(v.pick(3)), ReplacedBefore: v.now - int64(v.pick(5))*second,
	}}}
}

// remove deletes a job, as a proposer that has read it does.
func (v *varied) remove() *command.Command {
	job := v.job()
	rec, st := v.state(job)
	if !v.oneIn(3) { // a job that is gone soon shows little
		return nil
	}
	return &command.Command{Actor: oneOf(v, "ann", "chronos"), Body: &command.Command_Delete{Delete: &command.Delete{
		Job: job, HasExpect: v.oneIn(4), ExpectVersion: oneOf(v, 1, rec.GetVersion()), BaseVersion: rec.GetVersion(), BaseDue: st.NextDue,
		BaseWithdrawn: st.Withdrawn, Overdue: v.passed(st.NextDue, store.Reason_REASON_DELETED), Retired: v.oneIn(2), DropTriggers: !v.oneIn(4),
	}}}
}

// limitJobs is the command of a node that is short of memory, or no longer.
func (v *varied) limitJobs() *command.Command {
	c := &command.LimitJobs{Node: v.node()}
	c.Incarnation = v.inc[c.Node]
	for _, job := range v.jobs {
		if v.oneIn(2) {
			c.Limits = append(c.Limits, &store.JobLimit{Job: job, Attempts: oneOf[int64](v, 1, 1, 3)})
		}
	}
	return &command.Command{Body: &command.Command_LimitJobs{LimitJobs: c}}
}

// lock takes or releases a named lock.
func (v *varied) lock() (c *command.Command) {
	node := v.node()
	c = &command.Command{Body: &command.Command_Acquire{Acquire: &command.Acquire{Name: "l", Node: node, Incarnation: v.inc[node], Holder: oneOf(v, "1", "2")}}}
	v.view(func(r *store.Reader) error {
		lock, err := r.Held("l")
		if v.oneIn(2) {
			c.Body = &command.Command_Release{Release: &command.Release{Name: "l", Token: lock.GetToken() - uint64(v.pick(2))}}
		}
		return err
	})
	return c
}

// repeat sends a recent command again, as after a change of the leader.
func (v *varied) repeat() *command.Command {
	batch, err := command.Decode(oneOf(v, v.logs[max(0, len(v.logs)-6):]...).Data)
	if err != nil {
		v.t.Fatal(err)
	}
	if c := oneOf(v, batch.Commands...); c.GetOpen() == nil { // a node does not go back to an earlier incarnation
		return c
	}
	return nil
}

func (s *scenario) view(read func(*store.Reader) error) {
	s.t.Helper()
	if err := s.f.st.View(read); err != nil {
		s.t.Fatal(err)
	}
}

// fieldLevels has the feature level of each command and field that the first release did not know.
var fieldLevels = map[uint32]string{
	level2: "Command.forget Command.hold Open.labels Definition.node_labels Definition.every_node Definition.sticky " +
		"Definition.concurrency_key Definition.concurrency_limit Definition.succeed_within",
	level3: "Retry.max_lost",
	level4: "Command.start_triggers Command.move_trigger Command.skip_run Command.check_rate Command.checkpoint Command.report_progress " +
		"Command.index_failures Command.prune_events Command.cancel_backfill Trigger.at Pause.until Resume.expect_until Delete.drop_triggers " +
		"Backfill.counted Cancel.unless_started Finish.log Finish.progress HandBack.output HandBack.log Prune.keep_versions Prune.replaced_before " +
		"Redrive.start_over Definition.follow Definition.trigger_overlap Definition.has_trigger_overlap Definition.pause_after_failures " +
		"Definition.rate_limit Definition.rate_period",
	level5: "Command.free_slot Command.rewind_queued Trigger.group Trigger.replace Trigger.max_delay Pause.hold_all Delete.retired " +
		"Ready.missed Redrive.queue ReportProgress.log Definition.per_group",
	level6: "Command.prune_expired Finish.retry Finish.sleep",
}

// fitLevel clears the fields of a command that a feature level does not know, and reports whether a command is left.
func fitLevel(c *command.Command, level uint32) bool {
	var unknown []string
	for since, names := range fieldLevels {
		if since > level {
			unknown = append(unknown, strings.Fields(names)...)
		}
	}
	var fit func(m protoreflect.Message)
	fit = func(m protoreflect.Message) {
		m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
			name := string(field.Parent().Name() + "." + field.Name())
			queues := field.Name() == "overlap" && value.Enum() == oneByOne.Number() && level < level4
			if queues || slices.Contains(unknown, name) {
				m.Clear(field)
			} else if field.Message() != nil && !field.IsList() {
				fit(value.Message())
			}
			return true
		})
	}
	fit(c.ProtoReflect())
	return c.Body != nil
}
