package planner

import (
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A clock that runs ahead moves schedules on to times that are still to come. After its correction,
// the schedules would stand still until then. So the planner moves them back, to the first due time
// after now that has not run. Due times that were recorded as missed meanwhile run when they come.
// What has run stays as it is.

// compareWithLog compares the clock with the newest time in the log when a planner starts, because
// another planner may have used a clock that ran ahead. back is by how much, nil if it did not.
func (p *Planner) compareWithLog(now int64) (back *stepBack, isUnset bool, err error) {
	err = p.cfg.View(func(r *store.Reader) error {
		logTime := r.Applied().GetLogTime()
		isUnset = p.logIfUnset(r, now)
		if logTime > now+clockSlack {
			back = &stepBack{since: now, by: logTime - now}
		}
		return nil
	})
	return back, isUnset, err
}

// moveBack corrects the schedule of one job after the clock was set back. A clock that ran ahead
// has moved the schedule on to a due time that is too late. moveBack returns the commands that move
// it to the first due time that has not run, none if it is there.
func (p *Planner) moveBack(r *store.Reader, id string, job *store.Job, st *store.Schedule, sched *schedule.Schedule, back *stepBack, now int64) (out []*raftfsm.Command) {
	def := job.Definition
	if def.MaxRuns > 0 && st.Runs >= uint64(def.MaxRuns) {
		return nil
	}
	if def.FixedDelay > 0 {
		if next := back.afterEnd(def, st, now); next != 0 {
			return moveTo(r, id, job, st, next, now)
		}
		return nil
	}
	next, err := nextNotRun(r, sched, id, st, back.since)
	if err != nil || next == 0 {
		return nil // tick reports what cannot be read
	}
	switch {
	case st.NextDue == 0 || st.NextDue > next:
		out = moveTo(r, id, job, st, next, now)
	default:
		next = st.NextDue
	}
	return append(out, p.correctMissedRecords(r, id, job, st, sched, back.since, next, now)...)
}

// afterEnd returns the corrected due time of a job with a fixed delay whose last execution ended while
// the clock ran ahead; else 0. The delay counts from that end, so the job would wait too long. What had
// passed of the delay before the clock was set back counts, except for a job without a due time: then
// the whole delay begins again.
func (b *stepBack) afterEnd(def *store.Definition, st *store.Schedule, now int64) int64 {
	switch {
	case store.Unfinished(st) > st.Triggers:
		return 0 // it counts from an end to come
	case st.NextDue > now+def.FixedDelay+clockSlack:
		return min(max(st.NextDue-b.by, now), now+def.FixedDelay)
	case st.NextDue == 0 && st.Exhausted && st.LastEnd > now+clockSlack && (def.Until == 0 || now+def.FixedDelay <= def.Until):
		return now + def.FixedDelay
	}
	return 0
}

// moveTo returns the commands that give a job another next due time. That is one Fire, which does
// nothing if somebody pauses the job at the same time. Members below level 4 do not carry it out if
// the job has no next due time, or if that counts from an end.
func moveTo(r *store.Reader, id string, job *store.Job, st *store.Schedule, next, now int64) []*raftfsm.Command {
	if r.Applied().GetLevel() < raftfsm.Level4 && (st.NextDue == 0 || job.Definition.FixedDelay > 0) {
		return restart(id, job, st, next, now)
	}
	return []*raftfsm.Command{{Now: now, Body: &raftfsm.Command_Fire{Fire: &raftfsm.Fire{
		Job: id, Generation: job.Generation, Version: job.Version, ExpectDue: st.NextDue, NextDue: next, BaseWithdrawn: st.Withdrawn,
	}}}}
}

// restartNote is the note of the pause during which a job is moved to another due time.
const restartNote = "the clock was set back: the schedule goes on by the time that it shows now"

// restart moves a job below level 4. If the planner stops between the two commands, the next planner
// completes the move; see finishRestart. A pause that somebody asks for between them is lost.
func restart(id string, job *store.Job, st *store.Schedule, next, now int64) []*raftfsm.Command {
	return []*raftfsm.Command{
		{Now: now, Actor: restartActor, Note: restartNote, Body: &raftfsm.Command_Pause{Pause: &raftfsm.Pause{Job: id}}},
		resume(id, job, st.NextDue, st.Withdrawn, next, now),
	}
}

// restartActor is the actor of the pause during which a job is moved.
const restartActor = "chronos"

func resume(id string, job *store.Job, stood int64, withdrawn uint64, next, now int64) *raftfsm.Command {
	return &raftfsm.Command{Now: now, Actor: restartActor, Note: restartNote, Body: &raftfsm.Command_Resume{Resume: &raftfsm.Resume{
		Job: id, BaseVersion: job.Version, BaseDue: stood, BaseWithdrawn: withdrawn, NextDue: next,
	}}}
}

// halfRestarted reports whether a planner was stopped while it moved a job.
func halfRestarted(st *store.Schedule) bool {
	return st.Paused && st.PauseActor == restartActor && st.PauseNote == restartNote
}

// finishRestart returns the command that resumes a job for which halfRestarted is true.
func finishRestart(id string, job *store.Job, st *store.Schedule, sched *schedule.Schedule, now int64) []*raftfsm.Command {
	next := nextAfter(sched, now)
	if delay := job.Definition.FixedDelay; delay > 0 {
		next = now + delay
	}
	return []*raftfsm.Command{resume(id, job, st.PausedDue, st.Withdrawn, next, now)}
}

// shortenWaits corrects waits that a fast clock has made too long: for the next attempt after a
// failure, or for a start deadline. Each ends after the time that it was meant to last.
//
// While there are unfinished executions that were created ahead of the clock, such waits may
// follow. For example, an execution that waits for another one gets its start deadline later.
func (p *Planner) shortenWaits(back *stepBack, now int64) error {
	var deadlines []deadline
	unfinished := false
	err := p.cfg.View(func(r *store.Reader) error {
		err := r.Active("", "", "", func(job, exec string, _ *store.Active) (bool, error) {
			x, err := r.Execution(job, exec)
			unfinished = x.GetCreatedAt() > now+clockSlack
			return !unfinished, err
		})
		if err != nil || !unfinished {
			return err
		}
		return r.Due(now+clockSlack, func(e store.DueEntry) (bool, error) {
			if e.Kind != store.DueReady && e.Kind != store.DueDeadline {
				return true, nil
			}
			x, err := r.Execution(e.Job, e.Exec)
			if err != nil || x == nil {
				return true, err
			}
			from := x.CreatedAt
			if n := len(x.History); n > 0 {
				from = x.History[n-1].Ended
			}
			if e.Kind == store.DueDeadline {
				from = x.ReadyAt
			}
			if from <= now+clockSlack {
				return true, nil
			}
			at := min(max(e.At-back.by, now), now+max(e.At-from, 0))
			if e.Kind == store.DueDeadline {
				deadlines = append(deadlines, deadline{e, at})
			} else if !p.agenda.isHeld(e) {
				p.agenda.hold(e, at)
			}
			return true, nil
		})
	})
	p.janitor.clock.setDeadlines(deadlines, unfinished || err != nil)
	p.poke()
	return err
}

// deadline is a start deadline that passes earlier than the state says.
type deadline struct {
	entry store.DueEntry
	at    int64
}

// command returns the command that ends an execution which has not started by the deadline. Below
// level 3 the state machine uses the time of the command, so that has to be the deadline's.
func (d deadline) command() *raftfsm.Command {
	return &raftfsm.Command{Now: d.entry.At + 1, Body: &raftfsm.Command_Ready{Ready: &raftfsm.Ready{
		Job: d.entry.Job, Execution: d.entry.Exec, ReadyAt: d.entry.At, Deadline: true,
	}}}
}

// runRecordedAsMissed returns the command that runs those due times of a Fire which a fast clock
// has recorded as missed. The Fire itself would find the record, and run nothing. It returns nil if
// there are none, or if the command was already committed.
func runRecordedAsMissed(r *store.Reader, def *store.Definition, st *store.Schedule, fire *raftfsm.Fire, now int64) (*raftfsm.Command, error) {
	if def.EveryNode || def.FixedDelay > 0 {
		return nil, nil
	}
	body := &raftfsm.Backfill{Job: fire.Job, Id: "clock"}
	for _, run := range fire.Runs {
		if run.Due > st.LastDue {
			continue // it has no record
		}
		x, err := r.Execution(fire.Job, store.ScheduledKey(run.Due, fire.Generation))
		if err != nil {
			return nil, err
		}
		if x == nil || hasRun(x) {
			continue
		}
		done, err := r.Execution(fire.Job, store.ExecutionKey(run.Due, store.Origin_ORIGIN_BACKFILL, body.Id))
		if err != nil {
			return nil, err
		}
		if done == nil {
			body.Due = append(body.Due, run.Due)
			now = max(now, run.StartAt) // it begins when it is due
		}
	}
	if len(body.Due) == 0 {
		return nil, nil
	}
	return &raftfsm.Command{Now: now, Actor: restartActor, Note: missedNote, Body: &raftfsm.Command_Backfill{Backfill: body}}, nil
}

const missedNote = "recorded as missed while the clock ran ahead"
