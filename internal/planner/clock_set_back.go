package planner

import (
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
			noticed := moment{p.now(), r.Applied().GetSequence()} // not now, which is older than this view
			setBack = &clockSetBack{rewindTo: now, amount: newestInLog - now, noticed: noticed}
		}
		return nil
	})
	return setBack, ownClockUnset, err
}

// rewind returns the commands that move the job back after a fast clock was set back; none if the job is
// not affected.
func (c *jobCorrector) rewind(setBack *clockSetBack) []*raftfsm.Command {
	if maxRunsUsedUp(c.job.Definition, c.st) && !isOfGroup(c.id) {
		return nil
	}
	if c.job.Definition.FixedDelay > 0 {
		return c.rewindFixedDelay(setBack.amount)
	}
	return c.rewindSchedule(setBack.rewindLimit(c.lastChange(), c.now))
}

// A moment says when something happened: by a clock, which may be wrong, and by the order of the log.
type moment struct {
	at       int64
	sequence uint64
}

// lastChange returns when the job was last changed, for example put or resumed. Without a readable record of
// that, as in formats 1 to 3, it returns the time of the last put and the sequence of the creation.
func (c *jobCorrector) lastChange() moment {
	last := moment{c.job.UpdatedAt, c.job.Generation}
	if isOfGroup(c.id) {
		return last
	}
	// An error is ignored, so that one damaged record does not keep all jobs from being corrected.
	_ = c.r.ChangesReverse(c.id, nil, func(_ string, sequence store.ChangeID, newest *store.JobChange) (more bool, _ error) {
		last = moment{newest.At, uint64(sequence)}
		return false, nil
	})
	return last
}

// rewindLimit returns how far a job may move back after the clock was set back. With a step at 12:00, a job
// that is created at 12:01 must not run earlier due times. A change that a fast clock has dated sets no limit.
func (b *clockSetBack) rewindLimit(lastChange moment, now int64) int64 {
	wasInFuture := lastChange.sequence <= b.noticed.sequence && lastChange.at > b.noticed.at // made earlier, but dated later
	isInFuture := lastChange.at > now+clockSlack
	if wasInFuture || isInFuture {
		return b.rewindTo
	}
	return max(b.rewindTo, min(lastChange.at, now)) // another node's clock may be slightly ahead
}

// rewindSchedule returns the commands that move the job back to its first due time after rewindTo that has
// not run. If the clock jumped from 12:30 to 15:30 and back, an hourly job moves from 16:00 to 13:00, and
// the records that call 13:00 and 14:00 missed are removed.
func (c *jobCorrector) rewindSchedule(rewindTo int64) (out []*raftfsm.Command) {
	firstNotRun, err := nextNotRun(c.r, c.sched, c.id, c.st, rewindTo)
	if err != nil || firstNotRun == 0 {
		return nil // the planner reports an unreadable job when it is due
	}
	nextDue := c.st.NextDue
	if nextDue == 0 || nextDue > firstNotRun { // the fast clock has ended the schedule, or moved it too far
		nextDue = firstNotRun
		out = c.moveTo(nextDue)
	}
	return append(out, c.correctMissedRecords(rewindTo, nextDue)...)
}

// rewindFixedDelay is for a job that is due a fixed delay after each run ends. If the last run ended while
// the clock was fast, the job would wait too long. The commands make it due at most one delay from now.
func (c *jobCorrector) rewindFixedDelay(setBackBy int64) []*raftfsm.Command {
	def := c.job.Definition
	st := c.st
	if hasRunInProgress := store.Unfinished(st) > st.WaitingTriggers; hasRunInProgress && st.NextDue == 0 {
		return nil // its end sets the due time
	}
	oneDelayFromNow := c.now + def.FixedDelay
	if st.NextDue > oneDelayFromNow+clockSlack {
		return c.moveTo(min(max(st.NextDue-setBackBy, c.now), oneDelayFromNow))
	}
	// The fast clock may also have passed the job's end date (Until) too early. A group passes it during a pause, too.
	ranByFastClock := st.Exhausted && st.LastEnd > c.now+clockSlack
	endedByFastClock := st.NextDue == 0 && (ranByFastClock || isOfGroup(c.id))
	hasTimeLeft := def.Until == 0 || oneDelayFromNow <= def.Until
	if endedByFastClock && hasTimeLeft {
		return c.moveTo(oneDelayFromNow)
	}
	return nil
}

// moveTo returns the commands that give the job another next due time: one Fire that runs nothing.
func (c *jobCorrector) moveTo(next int64) []*raftfsm.Command {
	fire := emptyFire(c.id, c.job, c.st)
	fire.NextDue = next
	return []*raftfsm.Command{c.command(fire)}
}

// moveNote is the note of the pause during which formats 1 to 3 moved a job to another due time. A crash can have left one.
const moveNote = "the clock was set back: the schedule goes on by the time that it shows now"

// plannerActor is the actor of the planner's own commands.
const plannerActor = "chronos"

// resumeAt returns the command that resumes the job with the due time next. The Base fields describe the job
// as it was read, so that the state machine refuses the command if the job has changed since.
func (c *jobCorrector) resumeAt(next int64) *raftfsm.Command {
	dueAtPause := StoredJob{Job: c.job, State: c.st}.Due()
	resume := &raftfsm.Resume{Job: c.id, BaseVersion: c.job.Version, BaseDue: dueAtPause, BaseWithdrawn: c.st.Withdrawn, NextDue: next}
	return &raftfsm.Command{Now: c.now, Actor: plannerActor, Note: moveNote, Body: &raftfsm.Command_Resume{Resume: resume}}
}

// isPausedForMove reports whether a planner has paused a job to give it another due time, and has stopped
// before it resumed the job. It reports false if a restore has taken over the pause to hold the job.
func isPausedForMove(st *store.Schedule) bool {
	return st.Paused && !st.PauseHoldsAll && st.PauseActor == plannerActor && st.PauseNote == moveNote
}

// finishMoveByPause completes an interrupted moveByPause, which changes a job's due time by pausing and
// resuming it. It returns the missing Resume command. The schedule continues from now.
func (c *jobCorrector) finishMoveByPause() []*raftfsm.Command {
	next := nextAfter(c.sched, c.now)
	if delay := c.job.Definition.FixedDelay; delay > 0 {
		next = c.now + delay
	}
	return []*raftfsm.Command{c.resumeAt(next)}
}

// mayRewind reports whether a job may move back to the time now. It must not if the clock only seems to have
// been corrected, and is in fact behind.
func (b *clockSetBack) mayRewind(job *store.Job, st *store.Schedule, now int64) bool {
	return b.trustOwnClock || !clockSeemsBehind(job, st, now)
}

// clockSeemsBehind guesses which clock is wrong if a job was created in the future: this node's, which shows
// now (true), or the one that created the job (false).
func clockSeemsBehind(job *store.Job, st *store.Schedule, now int64) bool {
	createdInFutureBy := job.CreatedAt - now
	if createdInFutureBy <= clockSlack {
		return false // the clocks do not contradict each other
	}
	looksLikeWrongZone := createdInFutureBy <= zoneSlack // as when this machine takes local time for UTC
	jobInUseFor := max(st.LastDue, st.LastEnd, job.UpdatedAt) - job.CreatedAt
	otherClockProven := jobInUseFor >= clockProvenAfter // somebody would have noticed a wrong clock by then
	return looksLikeWrongZone || otherClockProven
}
