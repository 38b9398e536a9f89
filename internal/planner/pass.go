package planner

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// pass plans the next tasks that are due by now plus the look-ahead.
func (p *Planner) pass(ctx context.Context) error {
	began := p.now()
	work, err := p.collect()
	if err == nil && len(work) > 0 {
		err = p.propose(ctx, work)
	}
	if err != nil {
		p.crowd = crowd{} // its counts include runs that the failed pass has not created
	}
	took := p.now() - began
	handedOver := ctx.Err() != nil && took <= misfireAfter
	p.attendance.notePass(began, ((err == nil && took <= stalledAfter) || handedOver) && !p.diskFull)
	return err
}

// item is one command, and the task that it answers.
type item struct {
	task
	cmd *raftfsm.Command
}

// isBarrier reports whether the command is the empty one that lets the state machine continue its
// work. Only that one answers no due entry.
func (it item) isBarrier() bool { return it.Kind == 0 }

// byDueThenPriority orders tasks by due time. Among equal due times the highest priority comes first, and
// so receives free capacity first. Then comes the order of the due index, in which the store reads fastest.
func byDueThenPriority(a, b task) int {
	if a.At != b.At || a.rank.priority != b.rank.priority {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(b.rank.priority, a.rank.priority))
	}
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Job, b.Job), cmp.Compare(a.Exec, b.Exec))
}

// sortTasks orders the tasks of a pass. Those whose time has come all compete for the same free slots, as after an
// outage, so they rank like queued executions: by priority and waiting time.
func sortTasks(tasks []task, now int64) {
	slices.SortFunc(tasks, byDueThenPriority)
	due := sort.Search(len(tasks), func(i int) bool { return tasks[i].At > now })
	rankOf := func(t task) int64 { return raftfsm.Rank(t.At, t.rank.priority) }
	slices.SortStableFunc(tasks[:due], func(a, b task) int { return cmp.Compare(rankOf(a), rankOf(b)) })
}

// collect returns the commands for the tasks whose turn has come, in order. If the state machine has
// left work for the next log entry, it adds a Barrier, an empty command.
func (p *Planner) collect() (work []item, err error) {
	p.refreshDiskFull()
	now := p.now()
	// The horizon moves by whole seconds, because to begin a read costs more than an entry does.
	if step, needed := p.agenda.startRead(now - now%int64(time.Second) + horizon); needed {
		if err := p.viewInOrder(func(r *store.Reader) error { return p.readAhead(r, step, now) }); err != nil {
			return nil, err
		}
	}
	p.lineUpNew()
	for _, t := range p.hold.release(now) {
		p.agenda.planAgain(t, now)
	}
	now = p.now()
	p.attendance.sign(now, pulse) // the machine may have slept meanwhile
	t := p.attendance.at(now)
	tasks, machineHasWorkLeft := p.agenda.take(t.now, cmp.Or(p.passLength, batchMax))
	if len(tasks) > 0 {
		work, err = p.planAll(tasks, t)
	}
	if machineHasWorkLeft && (p.diskFull || err != nil) { // a later pass sends the Barrier
		p.agenda.barrierStillNeeded()
	} else if machineHasWorkLeft {
		work = append(work, item{cmd: &raftfsm.Command{Now: t.now, Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}}})
	}
	return work, err
}

// viewInOrder calls fn with a reader for many jobs in the order of their IDs.
func (p *Planner) viewInOrder(fn func(*store.Reader) error) error {
	return p.cfg.View(func(r *store.Reader) error {
		r.InOrder()
		return fn(r)
	})
}

// planAll returns the commands for tasks. After an error, the next pass repeats them all.
func (p *Planner) planAll(tasks []task, t present) ([]item, error) {
	sortTasks(tasks, t.now)
	work := make([]item, 0, len(tasks)+1)
	err := p.viewInOrder(func(r *store.Reader) error {
		if err := p.crowd.watch(r, tasks, t.now); err != nil {
			return err
		}
		p.payloads = payloadCount{}
		p.series = SeriesReader{Reader: r}
		defer func() { p.series = SeriesReader{} }()
		p.passLength = min(2*cmp.Or(p.passLength, batchMax), batchMax)
		for i, e := range tasks {
			if p.payloads.bytes >= passBytesMax {
				// The next pass takes only as many tasks as have fit, so that ranks decide which wait, and not due times.
				p.passLength = min(p.passLength, i)
				p.agenda.planAgain(e, t.now)
			} else if cmd := p.plan(r, e, t); cmd != nil {
				p.payloads.readAndAdd(r, e.Job)
				work = append(work, item{e, cmd})
			}
		}
		return nil
	})
	if err != nil {
		for _, e := range tasks {
			p.agenda.planAgain(e, t.now)
		}
	}
	return work, err
}

// plan returns the command for a task. It returns nil if the task is outdated, or has to wait and is put
// aside for a later pass.
func (p *Planner) plan(r *store.Reader, e task, t present) *raftfsm.Command {
	if e.Kind != store.DueTick { // planFire checks these by the job's schedule state
		if exists, err := r.HasDue(e.DueEntry); err == nil && !exists {
			return nil
		}
	}
	if p.waitsForRoom(r, e.DueEntry) {
		p.agenda.revisitAt(e, t.now+fullDiskDelay) // so that it does not block the jobs that do run
		return nil
	}
	if earliest := earliestCommitTime(e.DueEntry); earliest > t.now && !p.isEarlyCall(e, t.now) {
		p.agenda.revisitAt(e, earliest)
		return nil
	}
	if p.holds(r, e, t.now) {
		return nil
	}
	// A time beyond the look-ahead is from a wrong clock, and shortenWaits has asked for the command now.
	if e.Kind == store.DueReady && e.At > t.now && e.At <= t.now+int64(p.cfg.LookAhead) {
		if from := p.readyFrom(r, e); from > t.now {
			p.agenda.revisitAt(e, from)
			return nil
		}
	}
	return p.commandFor(r, e, t)
}

// isEarlyCall reports whether shortenWaits has asked for the timer of a call, which a wrong clock has put beyond the look-ahead.
func (p *Planner) isEarlyCall(e task, now int64) bool {
	return e.Kind == store.DueCall && e.At > now+int64(p.cfg.LookAhead)+clockSlack
}

// waitsForRoom reports whether a full disk holds the command for a due entry. A full state holds only those that add executions.
func (p *Planner) waitsForRoom(r *store.Reader, e store.DueEntry) bool {
	if !p.diskFull && !p.stateFull {
		return false
	}
	job, addsExecutions := e.Job, e.Kind == store.DueTick
	if e.Kind == store.DueChildren {
		l, _ := r.ChildList(store.ChildListOf(e)) // the state machine reports what cannot be read
		job, addsExecutions = l.GetJob(), store.BearsChildren(l)
	}
	return (p.diskFull || addsExecutions) && !runsOnFullDisk(r, job)
}

// readyFrom returns from when on a node may get an execution that waits for a time. Only a job's scheduled run after its
// jitter comes ahead of that time, because no other execution gives way to work that could use its slot meanwhile.
func (p *Planner) readyFrom(r *store.Reader, e task) int64 {
	if store.KeyGeneration(e.Exec) == 0 { // only the keys of scheduled runs have a generation
		return e.At
	}
	x, _ := r.Execution(e.Job, e.Exec) // the state machine reports what cannot be read
	if x.GetAttempts() == 0 && !x.GetNotAhead() && x.GetGroup() == "" {
		return minTime
	}
	return p.endOfJitter(r, e, x)
}

// earliestCommitTime returns from when on the command for a due entry may be committed. Most are
// committed ahead of their time, so that no disk write delays the start.
func earliestCommitTime(e store.DueEntry) int64 {
	if isGroupTick(e) {
		return e.At // so no edit or pause has to take the run back
	}
	switch e.Kind {
	case store.DueResume, store.DueRate:
		return e.At // committed ahead, it would end the pause or the rate limit too early
	case store.DueCall:
		return e.At // until then, further items may join the call
	case store.DueTrigger:
		return e.At // until then, the trigger may still be moved or canceled
	case store.DueDeadline, store.DueExpiry:
		return e.At + 1 // the execution may still start at e.At
	}
	return minTime
}

// commandFor returns the command for a task, nil if the task is outdated or has to wait.
func (p *Planner) commandFor(r *store.Reader, e task, t present) *raftfsm.Command {
	cmd := &raftfsm.Command{Now: t.now}
	switch e.Kind {
	case store.DueResume:
		return p.endPause(r, e, t.now)
	case store.DueRate: // a rate limit may let more executions start
		concurrencyKey := e.Exec // this kind of entry has no execution, and reuses the field
		cmd.Body = &raftfsm.Command_CheckRate{CheckRate: &raftfsm.CheckRate{Key: concurrencyKey, At: e.At}}
	case store.DueTick: // the next due time of the job's schedule
		fire := p.fireOrPutAside(r, e, t)
		if fire == nil {
			return nil
		}
		cmd.Body = &raftfsm.Command_Fire{Fire: fire}
	case store.DueReady: // the next attempt of an execution may start
		ready := p.readyCommand(r, e, t)
		if ready == nil {
			return nil
		}
		cmd.Body = &raftfsm.Command_Ready{Ready: ready}
	case store.DueDeadline: // an execution has not started in time
		return deadlinePassedCommand(e.DueEntry, t.now)
	case store.DueExpiry:
		cmd.Body = &raftfsm.Command_Ready{Ready: &raftfsm.Ready{Job: e.Job, Execution: e.Exec, ReadyAt: e.At, Expiry: true}}
	case store.DueChildren:
		cmd.Body = &raftfsm.Command_AdvanceChildren{AdvanceChildren: &raftfsm.AdvanceChildren{List: store.ChildListOf(e.DueEntry)}}
	case store.DueCall:
		cmd.Body = &raftfsm.Command_OpenCall{OpenCall: &raftfsm.OpenCall{Job: e.Job, At: e.At}}
	case store.DueTrigger: // a trigger that was made for a later time
		cmd.Body = &raftfsm.Command_StartTriggers{StartTriggers: &raftfsm.StartTriggers{Job: e.Job, ExpectAt: e.At}}
	}
	return cmd
}

// fireOrPutAside returns the Fire for a job that is due, or nil if there is nothing to commit now. After an
// error it puts the task aside, so that other jobs continue: briefly if the store cannot be read, for
// longer if the job's schedule is invalid.
func (p *Planner) fireOrPutAside(r *store.Reader, e task, t present) *raftfsm.Fire {
	fire, err := p.planFire(r, e, t)
	if err == nil {
		if fire != nil {
			p.agenda.clearTrouble(e.Job)
		}
		return fire
	}
	if _, ok := errors.AsType[*scheduleError](err); ok {
		p.putAsideUnplannable(e, t.now, err)
	} else {
		p.agenda.revisitAt(e, t.now+int64(retryDelay))
		p.logRetry(err)
	}
	return nil
}

// putAsideUnplannable keeps a job that cannot be planned away from the planner for unplannableDelay. The other
// jobs continue, and Trouble returns this one.
func (p *Planner) putAsideUnplannable(e task, now int64, err error) {
	p.agenda.revisitAt(e, now+unplannableDelay)
	if p.agenda.setTrouble(e.DueEntry, err.Error()) {
		p.cfg.Logger.Error("chronos: job cannot be scheduled, put it again with a valid definition", "job", e.Job, "error", err,
			"advice", "correct the schedule; if its time zone is unknown, import time/tzdata")
	}
}

// propose commits the commands of work. After an error, the next pass plans them all again. A task whose
// command was refused is planned again after a delay.
func (p *Planner) propose(ctx context.Context, work []item) error {
	cmds := make([]*raftfsm.Command, len(work))
	for i, it := range work {
		cmds[i] = it.cmd
	}
	results, err := p.cfg.Propose(ctx, cmds)
	if err != nil {
		now := p.now()
		for _, it := range work {
			if it.isBarrier() {
				p.agenda.barrierStillNeeded()
			} else {
				p.agenda.planAgain(it.task, now)
			}
		}
		return err
	}
	p.putAsideRefused(work, results)
	return nil
}
