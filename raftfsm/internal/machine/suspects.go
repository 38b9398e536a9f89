package machine

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// An execution that ends its process takes all attempts of that node along, and they would meet again each time. So
// after repeated losses an execution is a suspect, until one of its attempts reports a result. A node has one trial at
// a time, in which it runs one suspect beside its other work. Thousands would take too long that way, so they share
// trials, which get narrower with each loss.
//
// Most crashes have other causes, and trials of long handlers take hours. So after two losses a suspect waits only a few
// minutes, and then runs beside the trial. Each of the next two losses makes it more patient.
//
// A suspect that is turned away waits like a retry, and asks again. In a queue, it would block the items behind it.

const (
	suspectAfter = 2 // losses
	// trialNarrowing is the factor by which each loss narrows a trial.
	trialNarrowing = 32

	// briefWait is how long an execution waits for trials in all, if it has just become a suspect.
	briefWait = 3 * minute

	// The next trial begins beside one that has lasted this long, because some handlers never return. See
	// patienceWith.
	shortPatience = 60 * minute
	longPatience  = 24 * shortPatience

	// The suspects that a node turns away ask again one after the other. So about asksPerPlace of them ask for each place
	// that becomes free, however many wait. The time between two that ask for one place has limits.
	asksPerPlace = 4
	askGapMin    = second / 10
	askGapMax    = 10 * second
)

func isSuspect(x *store.Execution) bool { return x.GetTrialWidth() > 0 }

// hasLastChance reports whether one more loss would end an execution.
func hasLastChance(job *jobState, x *store.Execution) bool {
	return x.Losses+1 == job.definitionOrNil().GetRetry().GetMaxLost()
}

// waitsOnlyBriefly reports whether the losses of a suspect justify no more than briefWait. With its last chance it waits
// in any case, because it would otherwise end together with the cause.
func (e *entry) waitsOnlyBriefly(job *jobState, x *store.Execution) bool {
	return x.LossesInRow <= suspectAfter && !hasLastChance(job, x) && e.follows(suspicionGrowsWithLosses)
}

// patienceWith returns how long a suspect waits for one trial. Other jobs, such as a frequent schedule, must not
// wait for a long job, unless they are the likely cause.
func (e *entry) patienceWith(trial *store.Trial, job *jobState, x *store.Execution) int64 {
	waitsLong := x.LossesInRow > suspectAfter+1 || job.id == trial.Job
	if !e.follows(suspicionGrowsWithLosses) {
		waitsLong = x.Losses > suspectAfter || job.kind() == trial.Kind
	}
	if waitsLong {
		return longPatience
	}
	return shortPatience
}

// ranApart reports whether the newest attempt of an execution had a trial of its own. Other suspects may have run beside
// it if they wait only briefly.
func (e *entry) ranApart(job *jobState, x *store.Execution, lostTogether int) bool {
	return x.TrialWidth == 1 && (lostTogether == 1 || !e.waitsOnlyBriefly(job, x))
}

// isLostAgainSoon reports whether the newest loss of an execution is a repeated one. A handler that runs for weeks meets
// unrelated crashes.
func (e *entry) isLostAgainSoon(x *store.Execution) bool {
	n := len(x.History)
	return x.Losses >= suspectAfter && n > 1 && e.now-max(x.History[n-2].Ended, x.ReadyAt) < longPatience
}

// suspectIfLostOften decides whether the next attempt of an execution is a trial. Its last one was among so many
// that were lost together.
func (e *entry) suspectIfLostOften(job *jobState, x *store.Execution, lostTogether int) {
	isRepeated := e.isLostAgainSoon(x)
	if e.follows(suspicionGrowsWithLosses) {
		if !isRepeated {
			x.LossesInRow = 0
		}
		x.LossesInRow++
		isRepeated = x.LossesInRow >= suspectAfter
	}
	switch {
	case !e.follows(suspectsRunApart):
	case hasLastChance(job, x):
		x.TrialWidth = 1
	case !isRepeated:
		x.TrialWidth = 0
	default:
		candidates := cmp.Or(x.TrialWidth, uint32(lostTogether))
		x.TrialWidth = (candidates + trialNarrowing - 1) / trialNarrowing
	}
}

// clearSuspicion forgets the losses that make an execution a suspect.
func clearSuspicion(x *store.Execution) {
	x.TrialWidth = 0
	x.LossesInRow = 0
}

// trialOn returns the trial that a suspect has to respect on a node, nil if there is none.
func (e *entry) trialOn(node string, job *jobState, x *store.Execution) *store.Trial {
	trial := e.m.sessions[node].Trial
	age := e.now - trial.GetAdmittedAt()
	clockWasSetBack := age < -shortPatience
	if trial.GetRunning() == 0 || age >= e.patienceWith(trial, job, x) || clockWasSetBack {
		return nil
	}
	return trial
}

func hasRoomInTrial(trial *store.Trial, x *store.Execution) bool {
	return trial == nil || (trial.Width == x.TrialWidth && trial.Running < trial.Width)
}

// turnsAway reports whether an execution is a suspect that has to wait for the trial on a node.
func (e *entry) turnsAway(node string, job *jobState, x *store.Execution) bool {
	if !isSuspect(x) {
		return false
	}
	trial := e.trialOn(node, job, x)
	return !hasRoomInTrial(trial, x) && e.canWaitUntil(job, x, e.nextTimeToAsk(trial, x)+second)
}

// canWaitUntil reports whether briefWait, Retry.MaxElapsed and Job.Expires let a suspect wait until a time.
func (e *entry) canWaitUntil(job *jobState, x *store.Execution, at int64) bool {
	sinceLoss := at - store.NewestAttempt(x).GetEnded() // negative after a clock was set back
	if e.waitsOnlyBriefly(job, x) && max(sinceLoss, -sinceLoss) > briefWait {
		return false
	}
	if limit := job.definition().Retry.GetMaxElapsed(); limit > 0 && sinceLoss > limit && e.follows(deadlineNeedsResult) {
		return false // it may have no deadline, but the job wants no later attempt
	}
	return !isPast(e.retryDeadlineOf(job, x), at) && !isExpiredAt(job, x, at)
}

// nextTimeToAsk returns when a suspect that is turned away now asks again.
func (e *entry) nextTimeToAsk(trial *store.Trial, x *store.Execution) int64 {
	latest := e.now + shortPatience
	last := trial.BookedUntil
	if last < e.now || last > latest { // the latter after a clock was set back
		last = e.now
	}
	expected := max(e.now-trial.AdmittedAt, trial.LastDuration)
	gap := min(max(expected/asksPerPlace, askGapMin), askGapMax)
	return min(last+gap/int64(x.TrialWidth), latest)
}

// waitForTrial has a suspect that a node turns away ask again later.
func (e *entry) waitForTrial(job *jobState, exec string, x *store.Execution, node string) error {
	trial := proto.CloneOf(e.m.sessions[node].Trial)
	trial.BookedUntil = e.nextTimeToAsk(trial, x)
	if err := e.putTrial(node, trial); err != nil {
		return err
	}
	x.TurnedAwayAt = e.now
	return e.stepAside(job, exec, x, trial.BookedUntil)
}

// joinTrial counts an attempt that a node has just got, if it is that of a suspect.
func (e *entry) joinTrial(job *jobState, x *store.Execution) error {
	if !isSuspect(x) {
		return nil
	}
	x.TurnedAwayAt = never
	trial := proto.CloneOf(e.trialOn(x.Node, job, x))
	if !hasRoomInTrial(trial, x) { // it could not wait, so its loss would prove nothing
		x.TrialWidth = 0
		return nil
	}
	if trial == nil {
		old := e.m.sessions[x.Node].Trial
		trial = &store.Trial{Width: x.TrialWidth, FirstToken: x.Token, BookedUntil: old.GetBookedUntil(), LastDuration: old.GetLastDuration()}
	}
	trial.Running++
	trial.AdmittedAt = e.now
	trial.Kind = job.kind()
	if e.follows(suspicionGrowsWithLosses) {
		trial.Job = job.id
	}
	return e.putTrial(x.Node, trial)
}

// leaveTrial uncounts an attempt that leaves its node, if it is in the present trial there.
func (e *entry) leaveTrial(x *store.Execution) error {
	if !isSuspect(x) || !e.sessionLives(x.Node, x.Incarnation) {
		return nil
	}
	trial := proto.CloneOf(e.m.sessions[x.Node].Trial)
	if trial.GetRunning() == 0 || x.Token < trial.FirstToken {
		return nil
	}
	trial.Running--
	trial.LastDuration = e.now - x.ReadyAt
	return e.putTrial(x.Node, trial)
}

// forgetInTrials removes the ID of an erased job from the nodes' trials, which stay after their attempts have ended.
func (e *entry) forgetInTrials(job string) error {
	for _, node := range slices.Sorted(maps.Keys(e.m.sessions)) {
		if e.m.sessions[node].Trial.GetJob() != job {
			continue
		}
		trial := proto.CloneOf(e.m.sessions[node].Trial)
		trial.Job = ""
		if err := e.putTrial(node, trial); err != nil {
			return err
		}
	}
	return nil
}

func (e *entry) putTrial(node string, trial *store.Trial) error {
	sess := e.m.sessions[node]
	setValue(e, &sess.Trial, trial)
	return e.tx.PutSession(node, sess.Session)
}
