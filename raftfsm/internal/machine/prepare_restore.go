package machine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Settled is the result of Settle.
type Settled struct {
	Jobs   int
	Lost   int    // executions that were unfinished
	Missed uint64 // due times that had passed
	Held   int    // jobs that were paused, because their schedules cannot be read
}

// Passed is called for a job whose next due time is not after now. It returns the due times up to
// now that have no record yet, and the next one after now.
type Passed func(job string, rec *store.Job, st *store.Schedule) (span *command.Span, next int64, err error)

// Settle brings the state of a backup, which nothing else uses, up to a time without running
// anything. Unfinished executions end as lost, because they probably ran after the backup was
// taken, and passed due times are recorded as missed. The result has no unfinished execution,
// no due time up to now, and no nodes. A state that contradicts itself is store.ErrCorrupt: the
// state machine relies on facts that it does not check again (store.Tx.NoExecution).
func Settle(ctx context.Context, st *store.Store, now int64, passed Passed) (out Settled, err error) {
	if sequence := st.Applied().GetSequence(); sequence > sequenceMax {
		return out, fmt.Errorf("%w: its newest token is %d", store.ErrCorrupt, sequence)
	}
	defer func() { // a damaged backup must not end the program
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: it cannot be settled: %v", store.ErrCorrupt, p)
		}
	}()
	return settle(ctx, st, now, passed)
}

// sequenceMax bounds the tokens of a backup, so that later ones do not overflow.
const sequenceMax = 1 << 62

// settle makes a state from a backup fit to go on from now. Executions that were unfinished in the
// backup end as lost, and due times since then are recorded as missed. At the end it checks the
// result.
func settle(ctx context.Context, st *store.Store, now int64, passed Passed) (Settled, error) {
	m, err := New(st, command.Level)
	if err != nil {
		return Settled{}, err
	}
	s := &settler{st: st, now: now, passed: passed, m: m}
	s.beginTx()
	defer func() { s.tx.Discard() }()
	if err := s.forgetFollowers(); err != nil {
		return s.out, err
	}
	if err := s.forgetRates(); err != nil {
		return s.out, err
	}
	for from := ""; ; {
		ids, next, err := s.jobsFrom(from)
		if err != nil {
			return s.out, err
		}
		for _, id := range ids {
			if ctx.Err() != nil {
				return s.out, ctx.Err()
			}
			if err := s.settleJob(id); err != nil {
				return s.out, fmt.Errorf("job %s: %w", id, asCorrupt(err))
			}
		}
		if from = next; from == "" {
			break
		}
	}
	if err := s.tx.Commit(); err != nil {
		return s.out, err
	}
	return s.out, st.View(func(r *store.Reader) error {
		if err := s.checkDueIndex(r); err != nil {
			return err
		}
		return r.CheckLoadable(ctx)
	})
}

// asCorrupt marks an error that means a damaged backup here.
func asCorrupt(err error) error {
	if errors.Is(err, errNoRecord) {
		return fmt.Errorf("%w: %w", store.ErrCorrupt, err)
	}
	return err
}

// settler settles a state job by job, in transactions of bounded size.
type settler struct {
	st     *store.Store
	m      *Machine
	now    int64
	passed Passed
	out    Settled

	tx *store.Tx
	e  *entry

	due uint64 // entries of the due index that the schedules call for
}

func (s *settler) beginTx() {
	s.tx = s.st.Begin()
	s.e = &entry{
		m: s.m, tx: s.tx, eff: &command.Effects{}, applied: s.tx.Applied(), now: s.now,
		cmd: &command.Command{Now: s.now, Actor: "chronos", Note: "restored from a backup"},
	}
}

func (s *settler) commitTx() error {
	if err := s.tx.Commit(); err != nil {
		return err
	}
	s.beginTx()
	return nil
}

// jobsFrom lists up to touchedMax jobs, beginning with the ID from. next is the ID to go on with,
// "" after the last job.
func (s *settler) jobsFrom(from string) (ids []string, next string, err error) {
	err = s.st.View(func(r *store.Reader) error {
		return r.Jobs(from, func(id string, _ func() (*store.Job, error)) (bool, error) {
			if len(ids) == touchedMax {
				next = id
				return false, nil
			}
			ids = append(ids, id)
			return true, nil
		})
	})
	return ids, next, err
}

// settleJob ends the unfinished executions of a job, and brings its schedule up to now.
func (s *settler) settleJob(id string) error {
	if err := s.checkJob(id); err != nil {
		return err
	}
	for more := true; more; {
		var err error
		if more, err = s.endUnfinished(id); err != nil {
			return err
		}
	}
	if err := s.settleTriggers(id); err != nil {
		return err
	}
	sub, err := s.e.loadJob(id)
	if err != nil {
		return err
	}
	if sub.job != nil {
		s.out.Jobs++
		if sub.st.SucceedFrom != 0 { // it may have succeeded since the backup
			s.e.restartSuccessTimer(sub)
		}
	}
	if sub.job != nil && sub.st.NextDue != 0 && sub.st.NextDue <= s.now {
		if err := s.recordPassed(sub); err != nil {
			return err
		}
	}
	if err := checkLastDue(s.tx, id, sub.st); err != nil {
		return err
	}
	if err := s.e.changeRate(nil, sub.job.GetDefinition()); err != nil { // first, because a removed job leaves its rate
		return err
	}
	if err := s.e.removeIfDone(sub); err != nil {
		return err
	}
	if err := s.restoreFollower(sub); err != nil {
		return err
	}
	for _, at := range []int64{sub.st.NextDue, sub.st.PauseUntil, sub.st.NextTrigger} {
		if at != 0 {
			s.due++
		}
	}
	if err := s.e.saveJob(sub); err != nil {
		return err
	}
	if Full(s.tx) {
		return s.commitTx()
	}
	return nil
}

// checkJob refuses a job, deleted or not, whose records are incomplete.
func (s *settler) checkJob(id string) error {
	sub, err := s.e.loadJob(id)
	switch {
	case err != nil:
		return err
	case sub.rec.GetDefinition() == nil:
		return fmt.Errorf("%w: it has no definition", store.ErrCorrupt)
	case sub.rec.Generation == 0 || sub.rec.Generation != sub.st.Generation:
		return fmt.Errorf("%w: it is of generation %d, and its schedule of %d", store.ErrCorrupt, sub.rec.Generation, sub.st.Generation)
	}
	return nil
}

// endUnfinished ends unfinished executions of a job as lost, as many as one transaction may hold.
// more reports whether it has to be called again.
func (s *settler) endUnfinished(id string) (more bool, err error) {
	sub, err := s.e.loadJob(id)
	if err != nil || sub.countUnfinished() == sub.st.Triggers {
		return false, err
	}
	some, err := s.e.listSomeUnfinished(sub, s.e.withinBounds)
	if err != nil {
		return false, err
	}
	queued, err := s.e.listQueued(sub, s.e.withinBounds)
	if err != nil {
		return false, err
	}
	if some = append(some, queued...); len(some) == 0 {
		return false, fmt.Errorf("%w: it counts %d unfinished executions and has none", store.ErrCorrupt, sub.countUnfinished())
	}
	for _, one := range some {
		x := one.x
		if x.Wait == store.Wait_WAIT_ASSIGNED {
			x.Losses++
			addAttempt(x, &store.Attempt{
				Number: x.Attempts, Node: x.Node, Token: x.Token, Version: x.Version, Started: min(x.ReadyAt, s.now), Ended: s.now,
				Status: store.Status_STATUS_LOST, Reason: store.Reason_REASON_RESTORE,
				Error: "the job was restored from a backup that was taken before this attempt ended",
			})
		}
		x.RecallAt = 0
		if err := s.e.endQuietly(sub, one.exec, x, store.Status_STATUS_LOST, store.Reason_REASON_RESTORE); err != nil {
			return false, err
		}
	}
	s.out.Lost += len(some)
	if err := s.e.saveJob(sub); err != nil {
		return false, err
	}
	return true, s.commitTx()
}

// recordPassed records the due times up to now as missed, and sets the next one. A job whose
// schedule cannot be read is paused. Otherwise all of that time would be due once it can be read.
func (s *settler) recordPassed(sub *jobState) error {
	span, next, err := s.passed(sub.id, sub.job, sub.st)
	if err != nil {
		s.out.Held++
		return s.e.pauseSchedule(sub, "chronos", fmt.Sprintf("when the job was restored from a backup its schedule could not be read: %.300v", err))
	}
	if err := s.e.clearNextDue(sub); err != nil {
		return err
	}
	sub.st.CatchingUp, sub.st.CaughtUp = false, 0
	if span != nil {
		s.out.Missed += span.Count
		if err := s.e.recordRange(sub, span); err != nil {
			return err
		}
	}
	if sub.job.Definition.FixedDelay > 0 {
		return s.e.scheduleAfterDelay(sub, &store.Execution{Generation: sub.job.Generation})
	}
	sub.st.Exhausted = next == 0
	return s.e.setNextDue(sub, next)
}

// keyReader lists the keys of a ledger, of a store or as a transaction sees it.
type keyReader interface {
	ExecutionKeys(job, from string, fn func(exec string) bool) error
}

// checkLastDue refuses a ledger with an occurrence after the schedule's last due time, because
// fireRuns takes all later ones for new.
func checkLastDue(r keyReader, job string, st *store.Schedule) (err error) {
	beyond := ""
	walk := r.ExecutionKeys(job, store.KeyFloor(st.LastDue), func(exec string) bool {
		due, ok := store.KeyDue(exec)
		if ok && due > st.LastDue && store.KeyOccurrence(exec) == store.ScheduledKey(due, st.Generation) {
			beyond = exec
		}
		return beyond == ""
	})
	if walk == nil && beyond != "" {
		return fmt.Errorf("%w: it has an execution %s, and none should be due after %d", store.ErrCorrupt, beyond, st.LastDue)
	}
	return walk
}

// checkDueIndex refuses a due index that does not match the schedules, because setNextDue does
// not look for other entries of a job.
func (s *settler) checkDueIndex(r *store.Reader) error {
	found := uint64(0)
	err := r.Due(math.MinInt64, func(d store.DueEntry) (bool, error) {
		st, err := r.Schedule(d.Job)
		next := map[store.DueKind]int64{store.DueTick: st.GetNextDue(), store.DueResume: st.GetPauseUntil(), store.DueTrigger: st.GetNextTrigger()}
		if err == nil && (d.Exec != "" || d.At == 0 || next[d.Kind] != d.At) {
			err = fmt.Errorf("%w: job %s is due at %d, and its schedule does not say so", store.ErrCorrupt, d.Job, d.At)
		}
		found++
		return true, err
	})
	if err == nil && found != s.due {
		err = fmt.Errorf("%w: the schedules have %d due times, and the index has %d", store.ErrCorrupt, s.due, found)
	}
	return err
}

// settleTriggers ends the waiting triggers of a job whose time has passed, and keeps the others. It
// counts the job's triggers anew.
func (s *settler) settleTriggers(id string) error {
	for more := true; more; {
		var err error
		if more, err = s.missTriggers(id); err != nil {
			return err
		}
	}
	sub, err := s.e.loadJob(id)
	if err != nil {
		return err
	}
	before := sub.st.Triggers
	sub.st.Triggers, sub.st.Keyed, sub.st.Timed = 0, 0, 0
	count := func(n *uint64) func(store.TriggerEntry) (bool, error) {
		return func(store.TriggerEntry) (bool, error) {
			*n++
			return true, nil
		}
	}
	if err := s.tx.Later(id, store.TriggerEntry{At: s.now + 1}, count(&sub.st.Triggers)); err != nil {
		return err
	}
	if sub.st.Triggers != before {
		return fmt.Errorf("%w: it counts %d triggers that wait for their time, and has %d", store.ErrCorrupt, before, sub.st.Triggers)
	}
	if err := s.tx.Kept(id, store.KeptForKey, count(&sub.st.Keyed)); err != nil {
		return err
	}
	if err := s.tx.Kept(id, store.KeptByEnd, count(&sub.st.Timed)); err != nil {
		return err
	}
	if err := s.e.watchFirstTrigger(sub); err != nil {
		return err
	}
	return s.e.saveJob(sub)
}

// missTriggers ends the triggers of a job that should have started by now, or all if the job was
// deleted, as many as one transaction may. It reports whether there may be more.
func (s *settler) missTriggers(id string) (more bool, err error) {
	sub, err := s.e.loadJob(id)
	if err != nil || sub.st.Triggers == 0 {
		return false, err
	}
	passed, err := s.e.listTriggers(sub, func(x *store.Execution) bool {
		return (x.ReadyAt <= s.now || sub.job == nil) && s.e.withinBounds(x)
	})
	if err != nil || len(passed) == 0 {
		return false, err
	}
	for _, one := range passed {
		if err := s.e.endQuietly(sub, one.exec, one.x, store.Status_STATUS_MISSED, store.Reason_REASON_RESTORE); err != nil {
			return false, err
		}
	}
	s.out.Missed += uint64(len(passed))
	if err := s.e.saveJob(sub); err != nil {
		return false, err
	}
	return true, s.commitTx()
}

// forgetFollowers removes the records of who follows whom from a backup. settleJob writes them anew
// from the definitions. In the meantime no job follows another one, so no execution has an end.
func (s *settler) forgetFollowers() error {
	s.m.followers, s.m.firstEnd = newFollowerIndex(), 0
	for {
		type key struct {
			job   string
			since uint64
		}
		var some []key
		err := s.tx.Followers(func(job string, since uint64, _ *store.Follower) (bool, error) {
			some = append(some, key{job, since})
			return len(some) < touchedMax, nil
		})
		if err != nil || len(some) == 0 {
			return err
		}
		for _, f := range some {
			if err := s.tx.DeleteFollower(f.job, f.since); err != nil {
				return err
			}
		}
		if err := s.commitTx(); err != nil {
			return err
		}
	}
}

// restoreFollower has a settled job follow others again.
func (s *settler) restoreFollower(sub *jobState) error {
	follow := sub.job.GetDefinition().GetFollow()
	if follow == nil {
		return nil
	}
	return s.tx.PutFollower(sub.id, sub.job.Generation, &store.Follower{Generation: sub.job.Generation, Follow: follow})
}

// forgetRates removes from a backup what concurrency keys have counted for rates, because those
// attempts started long ago. settleJob creates the windows again from the definitions.
func (s *settler) forgetRates() error {
	for from := ""; ; {
		some := map[string]*store.Places{}
		err := s.tx.AllPlaces(from, func(key string, p *store.Places) (bool, error) {
			some[key], from = p, key+"\x00"
			return len(some) < touchedMax, nil
		})
		if err != nil || len(some) == 0 {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(some)) {
			p := some[key]
			if err := s.e.setKeyCheck(key, p, 0); err != nil {
				return err
			}
			p.Windows, p.Blocked = nil, false
			if err := s.e.savePlaces(key, p); err != nil {
				return err
			}
		}
		if err := s.commitTx(); err != nil {
			return err
		}
	}
}
