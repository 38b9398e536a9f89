package planner

import (
	"context"
	"slices"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A clock that runs ahead moves schedules on to times that are still to come. After its correction,
// the schedules would stand still until then. So the planner moves them back, to the first due time
// after now that has not run. Due times that were recorded as missed meanwhile run when they come.
// What has run stays as it is.

// inferSetBackFromLog detects a clock that was set back without this process seeing it: the Raft log
// then has times that lie in the future. setBack is nil if it has none. ownClockUnset means that this
// machine has not learned the time since it booted, so the comparison says nothing.
func (p *Planner) inferSetBackFromLog(now int64) (setBack *clockSetBack, ownClockUnset bool, err error) {
	err = p.cfg.View(func(r *store.Reader) error {
		newestInLog := r.Applied().GetLogTime()
		ownClockUnset = p.detectUnsetClock(r, now)
		if newestInLog > now+clockSlack {
			setBack = &clockSetBack{rewindTo: now, amount: newestInLog - now}
		}
		return nil
	})
	return setBack, ownClockUnset, err
}

// rewindSchedule corrects the schedule of one job after the clock was set back. A clock that ran ahead
// has moved the schedule on to a due time that is too late. rewindSchedule returns the commands that move
// it to the first due time that has not run, and that remove the records which call future due
// times missed.
func (p *Planner) rewindSchedule(r *store.Reader, id string, job *store.Job, st *store.Schedule, sched *schedule.Schedule, setBack *clockSetBack, now int64) (out []*raftfsm.Command) {
	def := job.Definition
	if maxRunsUsedUp(def, st) {
		return nil
	}
	if def.FixedDelay > 0 {
		if next := setBack.correctFixedDelay(def, st, now); next != 0 {
			return setNextDueCommands(r, id, job, st, next, now)
		}
		return nil
	}
	firstNotRun, err := nextNotRun(r, sched, id, st, setBack.rewindTo)
	if err != nil || firstNotRun == 0 {
		return nil // planFire reports what cannot be read
	}
	nextDue := st.NextDue
	if nextDue == 0 || nextDue > firstNotRun { // the fast clock has ended the schedule, or moved it too far
		nextDue = firstNotRun
		out = setNextDueCommands(r, id, job, st, nextDue, now)
	}
	return append(out, p.correctMissedRecords(r, id, job, st, sched, setBack.rewindTo, nextDue, now)...)
}

// correctFixedDelay returns a new next due time for a job that is due a fixed delay after each
// execution ends; 0 if it needs none. If the last one ended while the clock ran ahead, the job would
// wait too long. The new time is at most one delay from now. Errors up to clockSlack are ignored.
func (b *clockSetBack) correctFixedDelay(def *store.Definition, st *store.Schedule, now int64) int64 {
	scheduleEndedByFastClock := st.NextDue == 0 && st.Exhausted && st.LastEnd > now+clockSlack
	hasRunInProgress := store.Unfinished(st) > st.WaitingTriggers // triggers for a later time do not count
	switch {
	case hasRunInProgress:
		return 0 // its end sets the due time
	case st.NextDue > now+def.FixedDelay+clockSlack: // more than a whole delay away
		corrected := st.NextDue - b.amount // moved back as far as the clock
		return min(max(corrected, now), now+def.FixedDelay)
	case scheduleEndedByFastClock && (def.Until == 0 || now+def.FixedDelay <= def.Until):
		return now + def.FixedDelay // only the wrong clock had passed the end of the schedule
	}
	return 0
}

// setNextDueCommands returns the commands that give a job another next due time: normally one Fire that runs
// nothing. Below feature level 4, a Fire cannot move a job with a fixed delay or without a due
// time. Such a job is paused and resumed instead.
func setNextDueCommands(r *store.Reader, id string, job *store.Job, st *store.Schedule, next, now int64) []*raftfsm.Command {
	if r.Applied().GetLevel() < raftfsm.Level4 && (st.NextDue == 0 || job.Definition.FixedDelay > 0) {
		return moveByPause(id, job, st, next, now)
	}
	fire := emptyFire(id, job, st)
	fire.NextDue = next
	return []*raftfsm.Command{{Now: now, Body: &raftfsm.Command_Fire{Fire: fire}}}
}

// moveNote is the note of the pause during which a job is moved to another due time.
const moveNote = "the clock was set back: the schedule goes on by the time that it shows now"

// moveByPause gives a job the due time next by pausing and resuming it. This detour is for jobs that an
// older state machine cannot move directly. If the planner stops between the two commands, the next
// planner resumes the job. A pause that somebody asks for between them is lost.
func moveByPause(id string, job *store.Job, st *store.Schedule, next, now int64) []*raftfsm.Command {
	return []*raftfsm.Command{
		{Now: now, Actor: plannerActor, Note: moveNote, Body: &raftfsm.Command_Pause{Pause: &raftfsm.Pause{Job: id}}},
		resumeAfterMove(id, job, st, next, now),
	}
}

// plannerActor is the actor of the pause during which a job is moved.
const plannerActor = "chronos"

// resumeAfterMove returns the second of two commands, Pause and Resume, with which the planner changes a
// job's due time to next. The Base fields describe the job as the planner read it. The state machine
// refuses the command if the job's version or due time has changed since, or an unstarted run was deleted.
func resumeAfterMove(id string, job *store.Job, st *store.Schedule, next, now int64) *raftfsm.Command {
	dueAtPause := StoredJob{Job: job, State: st}.Due()
	return &raftfsm.Command{Now: now, Actor: plannerActor, Note: moveNote, Body: &raftfsm.Command_Resume{Resume: &raftfsm.Resume{
		Job: id, BaseVersion: job.Version, BaseDue: dueAtPause, BaseWithdrawn: st.Withdrawn, NextDue: next,
	}}}
}

// isPausedForMove reports whether a planner has paused a job to give it another due time, and has
// stopped before it resumed the job.
func isPausedForMove(st *store.Schedule) bool {
	return st.Paused && st.PauseActor == plannerActor && st.PauseNote == moveNote
}

// finishMoveByPause completes an interrupted moveByPause, which changes a job's due time by pausing and
// resuming it. It returns the missing Resume command. The schedule continues from now.
func finishMoveByPause(id string, job *store.Job, st *store.Schedule, sched *schedule.Schedule, now int64) []*raftfsm.Command {
	next := nextAfter(sched, now)
	if delay := job.Definition.FixedDelay; delay > 0 {
		next = now + delay
	}
	return []*raftfsm.Command{resumeAfterMove(id, job, st, next, now)}
}

// shortenWaits is for a clock that ran ahead and was set back. Delayed attempts and start deadlines from
// that period are now too far away: a retry after 10 s might wait an hour. It computes earlier times for
// them, which the planner keeps in memory. The stored times do not change.
func (p *Planner) shortenWaits(setBack *clockSetBack, now int64) error {
	future := now + clockSlack
	var deadlines []correctedDeadline
	anyCreatedByFastClock := false
	err := p.cfg.View(func(r *store.Reader) (err error) {
		anyCreatedByFastClock, err = anyActiveCreatedAfter(r, future)
		if err != nil || !anyCreatedByFastClock {
			return err
		}
		return waitsBegunAfter(r, future, func(e store.DueEntry, began int64) {
			correctedEnd := setBack.correctWaitEnd(began, e.At, now)
			if e.Kind == store.DueDeadline {
				deadlines = append(deadlines, correctedDeadline{e, correctedEnd})
			} else if alreadyRescheduled := p.agenda.isPutAside(e); !alreadyRescheduled {
				p.agenda.revisitAt(e, correctedEnd) // the attempt is planned then, before its stored time
			}
		})
	})
	moreToCorrect := anyCreatedByFastClock || err != nil // such executions may begin further waits
	p.clock.setCorrectedDeadlines(deadlines, moreToCorrect)
	p.wakeUp()
	return err
}

// waitsBegunAfter calls fn for each due entry with which an execution waits for its next attempt (DueReady)
// or its start deadline, if that wait began after the given time.
func waitsBegunAfter(r *store.Reader, after int64, fn func(e store.DueEntry, began int64)) error {
	return r.Due(after, func(e store.DueEntry) (more bool, _ error) {
		if e.Kind != store.DueReady && e.Kind != store.DueDeadline {
			return true, nil
		}
		x, err := r.Execution(e.Job, e.Exec)
		if err != nil || x == nil {
			return true, err
		}
		if began := waitingSince(x, e.Kind); began > after {
			fn(e, began)
		}
		return true, nil
	})
}

// correctWaitEnd returns when a wait, such as for a retry, ends after the clock was set back. start and
// end are its times by the clock that ran ahead. The end moves back as far as the clock did, but lies
// between now and one whole wait from now.
func (b *clockSetBack) correctWaitEnd(start, end, now int64) int64 {
	corrected, wholeWait := max(end-b.amount, now), max(end-start, 0)
	return min(corrected, now+wholeWait)
}

// anyActiveCreatedAfter reports whether an active execution of any job was created after a time.
func anyActiveCreatedAfter(r *store.Reader, after int64) (found bool, err error) {
	err = r.Active("", "", "", func(job, exec string, _ *store.Active) (bool, error) {
		x, err := r.Execution(job, exec)
		found = x.GetCreatedAt() > after
		return !found, err
	})
	return found, err
}

// waitingSince returns when an execution began to wait for its start deadline or its next attempt.
func waitingSince(x *store.Execution, kind store.DueKind) int64 {
	if kind == store.DueDeadline {
		return x.ReadyAt
	}
	if n := len(x.History); n > 0 {
		return x.History[n-1].Ended
	}
	return x.CreatedAt
}

// correctedDeadline is a start deadline that passes earlier than the state says.
type correctedDeadline struct {
	entry store.DueEntry
	at    int64
}

// deadlinePassedCommand returns the command that ends an execution which has not started by its deadline.
func deadlinePassedCommand(deadline store.DueEntry, commandTime int64) *raftfsm.Command {
	return &raftfsm.Command{Now: commandTime, Body: &raftfsm.Command_Ready{Ready: &raftfsm.Ready{
		Job: deadline.Job, Execution: deadline.Exec, ReadyAt: deadline.At, Deadline: true,
	}}}
}

// backfillWronglyMissed is for a clock that ran ahead and was then set back. Due times that were recorded as
// missed in between now come up again. The Fire command would find those records, and run nothing. A backfill
// can run them, because its executions have other keys than scheduled ones.
//
// It returns the Backfill command for such due times of fire. It returns nil if there are none, or if that
// command was already committed.
func backfillWronglyMissed(r *store.Reader, def *store.Definition, st *store.Schedule, fire *raftfsm.Fire, now int64) (*raftfsm.Command, error) {
	if def.EveryNode {
		return nil, nil // its keys end in node names, so the check below would never find the backfill
	}
	if def.FixedDelay > 0 {
		return nil, nil // its Fire picks a time without a record
	}
	commandTime := now
	body := &raftfsm.Backfill{Job: fire.Job, Id: "clock"} // a fixed ID, so that its executions are found again below
	for _, run := range fire.Runs {
		if run.Due > st.LastDue {
			continue // later than the newest record
		}
		x, err := r.Execution(fire.Job, store.ScheduledKey(run.Due, fire.Generation))
		if err != nil {
			return nil, err
		}
		if x == nil || !wasPassedOver(x) {
			continue
		}
		backfilled, err := r.Execution(fire.Job, store.ExecutionKey(run.Due, store.Origin_ORIGIN_BACKFILL, body.Id))
		if err != nil {
			return nil, err
		}
		if backfilled == nil {
			body.Due = append(body.Due, run.Due)
			commandTime = max(commandTime, run.StartAt) // a backfill starts at the command's time, which must not be early
		}
	}
	if len(body.Due) == 0 {
		return nil, nil
	}
	return &raftfsm.Command{Now: commandTime, Actor: plannerActor, Note: missedNote, Body: &raftfsm.Command_Backfill{Backfill: body}}, nil
}

const missedNote = "recorded as missed while the clock ran ahead"

// correctionsPerFireMax limits how many records one Fire corrects.
const correctionsPerFireMax = 500

// correctMissedRecords is for a clock that ran ahead and was then corrected to setBackTo. The job's history
// may now list due times as missed that are still to come. It returns the commands that remove or shorten
// those records. The job's next due time stays at nextDue.
//
// Members below feature level 3 do not know such a command, so the wrong records stay there.
func (p *Planner) correctMissedRecords(r *store.Reader, id string, job *store.Job, st *store.Schedule, sched *schedule.Schedule, setBackTo, nextDue, commandTime int64) []*raftfsm.Command {
	hasFutureRecords := st.LastDue > setBackTo
	canMissDueTimes := job.Definition.FixedDelay <= 0 // with a fixed delay, a job runs however late it is
	if r.Applied().GetLevel() < raftfsm.Level3 || !hasFutureRecords || !canMissDueTimes {
		return nil
	}
	corrections, hasOwnRecord, err := findWrongRecords(r, id, st, setBackTo)
	if err != nil {
		return nil // the records stay; planning reports a job that it cannot read
	}
	var out []*raftfsm.Command
	// The corrections travel in Fires that run nothing. Each is a span, a range of due times, and
	// replaces the record that begins at the same time.
	for part := range slices.Chunk(corrections, correctionsPerFireMax) {
		for _, span := range part {
			if !deletesRecord(span) {
				p.recount(r, id, st, sched, span, hasOwnRecord)
			}
		}
		fire := emptyFire(id, job, st)
		fire.ExpectDue, fire.NextDue, fire.Spans = nextDue, nextDue, part
		out = append(out, &raftfsm.Command{Now: commandTime, Body: &raftfsm.Command_Fire{Fire: fire}})
	}
	return out
}

// shortenRecord returns the correction that makes the record which begins at due end at newEnd.
func shortenRecord(due, newEnd int64) *raftfsm.Span { return &raftfsm.Span{From: due, To: newEnd} }

// deleteRecord returns the correction that deletes the record which begins at due: a span without an end.
func deleteRecord(due int64) *raftfsm.Span { return &raftfsm.Span{From: due} }

// deletesRecord reports whether a correction has no end, and so deletes its record.
func deletesRecord(correction *raftfsm.Span) bool { return correction.To == 0 }

// findWrongRecords is for a clock that ran ahead and was set back to correctedNow. If it jumped from 12:00
// to 15:00 and back, an hourly job may have 13:00 and 14:00 on record as missed, although they are still
// to come. The corrections delete such records. A record can also cover a range, from Due to RangeTo; if a
// part of that has really passed, they shorten it instead.
//
// The caller then counts the due times in each shortened range. hasOwnRecord tells it which to leave out,
// because they have a separate record that stays.
func findWrongRecords(r *store.Reader, id string, st *store.Schedule, correctedNow int64) (corrections []*raftfsm.Span, hasOwnRecord map[int64]bool, err error) {
	hasOwnRecord = map[int64]bool{}
	err = scheduledRecords(r, id, st.Generation, "", func(_ string, x *store.Execution) bool {
		coversOneDueTime := x.RangeTo == 0
		last := max(x.Due, x.RangeTo)
		switch {
		case last <= correctedNow || !wasPassedOver(x): // the record is right
			hasOwnRecord[x.Due] = coversOneDueTime
		case x.Due > correctedNow: // all of it is still to come
			corrections = append(corrections, deleteRecord(x.Due))
		default: // a part is still to come
			corrections = append(corrections, shortenRecord(x.Due, correctedNow))
		}
		return true
	})
	return corrections, hasOwnRecord, err
}

// recount prepares the shortening of a record that covers a range of missed due times. span is the part
// that stays. recount sets its Count to the number of due times in it, and To to the last of them. It
// leaves out due times with a record of their own, and counts by the schedule that the job had when the
// record was made.
func (p *Planner) recount(r *store.Reader, id string, st *store.Schedule, sched *schedule.Schedule, span *raftfsm.Span, hasOwnRecord map[int64]bool) {
	sched = p.scheduleOfRecord(r, id, store.ScheduledKey(span.From, st.Generation), sched)
	until := span.To
	span.To = span.From
	for due := span.From; due != 0 && due <= until; due = nextAfter(sched, due) {
		if span.Count == recountMax { // too many to count: More marks Count as a lower bound
			span.More, span.To = true, until
			return
		}
		if due == span.From || !hasOwnRecord[due] { // the record at From is this one
			span.Count, span.To = span.Count+1, due
		}
	}
}

// scheduleOfRecord returns the schedule whose missed due times a record of a job covers. If that cannot
// be read any more, it returns current.
func (p *Planner) scheduleOfRecord(r *store.Reader, id, key string, current *schedule.Schedule) *schedule.Schedule {
	x, err := r.Execution(id, key)
	if err != nil || x == nil {
		return current
	}
	version := x.Version
	if x.Reason == store.Reason_REASON_EDIT {
		version-- // an edit records the due times of the version that it replaces
	}
	v, err := r.Version(id, version)
	if err != nil || v.GetDefinition().GetSchedule() == "" {
		return current
	}
	sched, err := p.cfg.Schedules.Get(v.Definition.Schedule, id)
	if err != nil {
		return current
	}
	return sched
}

// recheckRates has the rate limits of concurrency keys checked now if their next check is far ahead.
// That happens after a wrong clock was set back, and their executions would wait for all that time.
func (p *Planner) recheckRates(ctx context.Context, now int64) error {
	var work []*raftfsm.Command
	for from := ""; ; {
		work = work[:0]
		err := p.cfg.View(func(r *store.Reader) error {
			// Places is the state of one concurrency key. At CheckAt, its rate limit may let more executions start.
			return r.ConcurrencyKeys(from, func(key string, keyState *store.Places) (bool, error) {
				from = key + "\x00" // the next batch begins after this key
				if keyState.CheckAt > now+clockSlack {
					work = append(work, &raftfsm.Command{Now: now, Body: &raftfsm.Command_CheckRate{CheckRate: &raftfsm.CheckRate{Key: key, At: keyState.CheckAt}}})
				}
				return len(work) < batchMax, nil
			})
		})
		if err != nil || len(work) == 0 {
			return err
		}
		if _, err := p.cfg.Propose(ctx, work); err != nil {
			return err
		}
	}
}
