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

// Settle prepares a backup for a restore at the time now, without running anything. st holds the backup,
// and nothing else may use it. Unfinished executions end as lost, because they probably ran after the
// backup. Due times up to now are recorded as missed. The callback passed computes them, because the state
// machine does not read schedules.
//
// An inconsistent backup fails with store.ErrCorrupt, because the state machine later trusts the state.
func Settle(ctx context.Context, st *store.Store, now int64, passed Passed) (out Settled, err error) {
	// The sequence counts fencing tokens. Only damage makes it this high, and new tokens could overflow.
	if sequence := st.Applied().GetSequence(); sequence > sequenceMax {
		return out, fmt.Errorf("%w: its newest token is %d", store.ErrCorrupt, sequence)
	}
	defer func() { // a damaged backup must not end the program
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: it cannot be settled: %v", store.ErrCorrupt, p)
		}
	}()
	return prepareRestore(ctx, st, now, passed)
}

// sequenceMax bounds the tokens of a backup, so that later ones do not overflow.
const sequenceMax = 1 << 62

// prepareRestore makes a state from a backup fit to go on from now. Executions that were unfinished
// in the backup end as lost, and due times since then are recorded as missed. At the end it checks
// the result.
func prepareRestore(ctx context.Context, st *store.Store, now int64, passed Passed) (Settled, error) {
	m, err := New(st, command.Level)
	if err != nil {
		return Settled{}, err
	}
	s := &restorePreparer{st: st, now: now, passed: passed, m: m}
	s.beginTx()
	defer func() { s.tx.Discard() }()
	// prepareJobs rebuilds both from the definitions: which jobs run after others, and their rate limits.
	if err := s.forgetFollowers(); err != nil {
		return s.out, err
	}
	if err := s.forgetRates(); err != nil {
		return s.out, err
	}
	if err := s.prepareJobs(ctx); err != nil {
		return s.out, err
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

// prepareJobs prepares all jobs of the backup. It reads their IDs page by page.
func (s *restorePreparer) prepareJobs(ctx context.Context) error {
	for from := ""; ; {
		ids, next, err := s.jobsFrom(from)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err := s.prepareJob(id); err != nil {
				return fmt.Errorf("job %s: %w", id, asCorrupt(err))
			}
		}
		if from = next; from == "" {
			break
		}
	}
	return nil
}

// asCorrupt marks an error that means a damaged backup here.
func asCorrupt(err error) error {
	if errors.Is(err, errNoRecord) {
		return fmt.Errorf("%w: %w", store.ErrCorrupt, err)
	}
	return err
}

// restorePreparer brings the state of a backup up to now, job by job, in transactions of bounded size.
type restorePreparer struct {
	st     *store.Store
	m      *Machine
	now    int64
	passed Passed
	out    Settled

	tx *store.Tx
	e  *entry

	dueEntries uint64 // entries of the due index that the schedules call for
}

func (s *restorePreparer) beginTx() {
	s.tx = s.st.Begin()
	s.e = &entry{
		m: s.m, tx: s.tx, eff: &command.Effects{}, applied: s.tx.Applied(), now: s.now,
		cmd: &command.Command{Now: s.now, Actor: "chronos", Note: "restored from a backup"},
	}
}

func (s *restorePreparer) commitTx() error {
	if err := s.tx.Commit(); err != nil {
		return err
	}
	s.beginTx()
	return nil
}

// jobsFrom lists up to workMax jobs, beginning with the ID from. next is the ID to go on with,
// "" after the last job.
func (s *restorePreparer) jobsFrom(from string) (ids []string, next string, err error) {
	err = s.st.View(func(r *store.Reader) error {
		return r.Jobs(from, func(id string, _ func() (*store.Job, error)) (bool, error) {
			if len(ids) == workMax {
				next = id
				return false, nil
			}
			ids = append(ids, id)
			return true, nil
		})
	})
	return ids, next, err
}

// prepareJob prepares one job of a backup for the restore. It ends the unfinished executions, and records
// passed triggers and due times as missed. It also registers again what prepareRestore has cleared: the
// job's rate limit, and after which jobs it runs.
func (s *restorePreparer) prepareJob(id string) error {
	if err := s.checkJob(id); err != nil {
		return err
	}
	for more := true; more; {
		var err error
		if more, err = s.endUnfinished(id); err != nil {
			return err
		}
	}
	if err := s.prepareTriggers(id); err != nil {
		return err
	}
	job, err := s.e.loadJob(id)
	if err != nil {
		return err
	}
	if job.exists() {
		s.out.Jobs++
		if job.state.SucceedFrom != 0 { // it may have succeeded since the backup, so it must not be overdue at once
			s.e.restartSuccessTimer(job)
		}
	}
	if job.exists() && job.state.NextDue != 0 && job.state.NextDue <= s.now {
		if err := s.recordPassed(job); err != nil {
			return err
		}
	}
	if err := checkLastDue(s.tx, id, job.state); err != nil {
		return err
	}
	// Register the rate limit first, because removeIfDone may delete the job, which unregisters it.
	if err := s.e.changeRate(nil, job.live.GetDefinition()); err != nil {
		return err
	}
	if err := s.e.removeIfDone(job); err != nil {
		return err
	}
	if err := s.restoreFollower(job); err != nil {
		return err
	}
	for _, at := range []int64{job.state.NextDue, job.state.PauseUntil, job.state.NextTrigger} {
		if at != 0 {
			s.dueEntries++ // checkDueIndex expects an entry for each
		}
	}
	if err := s.e.saveJob(job); err != nil {
		return err
	}
	if Full(s.tx) {
		return s.commitTx()
	}
	return nil
}

// checkJob refuses a job, deleted or not, whose records are incomplete.
func (s *restorePreparer) checkJob(id string) error {
	job, err := s.e.loadJob(id)
	switch {
	case err != nil:
		return err
	case job.record.GetDefinition() == nil:
		return fmt.Errorf("%w: it has no definition", store.ErrCorrupt)
	case job.record.Generation == 0 || job.record.Generation != job.state.Generation:
		return fmt.Errorf("%w: it is of generation %d, and its schedule of %d", store.ErrCorrupt, job.record.Generation, job.state.Generation)
	}
	return nil
}

// endUnfinished ends unfinished executions of a job as lost, as many as one transaction may hold.
// more reports whether it has to be called again.
func (s *restorePreparer) endUnfinished(id string) (more bool, err error) {
	job, err := s.e.loadJob(id)
	if err != nil || job.countUnfinished() == job.state.WaitingTriggers { // waiting triggers are left to prepareTriggers
		return false, err
	}
	some, err := s.e.listSomeUnfinished(job, s.e.countWorkIfFits)
	if err != nil {
		return false, err
	}
	queued, err := s.e.listQueued(job, s.e.countWorkIfFits)
	if err != nil {
		return false, err
	}
	if some = append(some, queued...); len(some) == 0 {
		return false, fmt.Errorf("%w: it counts %d unfinished executions and has none", store.ErrCorrupt, job.countUnfinished())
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
		if err := s.e.endWithoutFollowUp(job, one.exec, x, store.Status_STATUS_LOST, store.Reason_REASON_RESTORE); err != nil {
			return false, err
		}
	}
	s.out.Lost += len(some)
	if err := s.e.saveJob(job); err != nil {
		return false, err
	}
	return true, s.commitTx()
}

// recordPassed records the due times between the backup and now as missed, and sets the job's next one. A
// job whose schedule cannot be read is paused. Otherwise they would all be due once it can be read.
func (s *restorePreparer) recordPassed(job *jobState) error {
	span, next, err := s.passed(job.id, job.live, job.state) // the missed range, and the next due time
	if err != nil {
		s.out.Held++ // counts the jobs that the restore pauses
		return s.e.pauseSchedule(job, "chronos", fmt.Sprintf("when the job was restored from a backup its schedule could not be read: %.300v", err))
	}
	if err := s.e.clearNextDue(job); err != nil {
		return err
	}
	job.state.CatchingUp, job.state.CaughtUp = false, 0 // nothing is left to run late
	if span != nil {
		s.out.Missed += span.Count
		if err := s.e.recordRange(job, span); err != nil {
			return err
		}
	}
	if job.live.Definition.FixedDelay > 0 { // the delay counts as if a run had ended now
		return s.e.scheduleAfterDelay(job, &store.Execution{Generation: job.live.Generation})
	}
	job.state.Exhausted = next == 0
	return s.e.setNextDue(job, next)
}

// keyReader lists the keys of a ledger, of a store or as a transaction sees it.
type keyReader interface {
	ExecutionKeys(job, from string, fn func(exec string) bool) error
}

// checkLastDue refuses a backup in which a job has a scheduled execution after st.LastDue, the last due
// time that it has handled. fireRuns creates later executions without checking whether they exist.
func checkLastDue(r keyReader, job string, st *store.Schedule) (err error) {
	beyond := ""
	readErr := r.ExecutionKeys(job, store.KeyFloor(st.LastDue), func(exec string) bool {
		due, ok := store.KeyDue(exec)
		// Compare the key without its node. Triggers and executions of earlier generations do not match.
		if ok && due > st.LastDue && store.KeyOccurrence(exec) == store.ScheduledKey(due, st.Generation) {
			beyond = exec
		}
		return beyond == ""
	})
	if readErr == nil && beyond != "" {
		return fmt.Errorf("%w: it has an execution %s, and none should be due after %d", store.ErrCorrupt, beyond, st.LastDue)
	}
	return readErr
}

// checkDueIndex refuses a due index that does not match the schedules, because setNextDue does
// not look for other entries of a job.
func (s *restorePreparer) checkDueIndex(r *store.Reader) error {
	found := uint64(0)
	err := r.Due(math.MinInt64, func(d store.DueEntry) (bool, error) {
		st, err := r.Schedule(d.Job)
		// No execution is active after a restore, so each entry must be one of these times of a job.
		next := map[store.DueKind]int64{store.DueTick: st.GetNextDue(), store.DueResume: st.GetPauseUntil(), store.DueTrigger: st.GetNextTrigger()}
		if err == nil && (d.Exec != "" || d.At == 0 || next[d.Kind] != d.At) {
			err = fmt.Errorf("%w: job %s is due at %d, and its schedule does not say so", store.ErrCorrupt, d.Job, d.At)
		}
		found++
		return true, err
	})
	if err == nil && found != s.dueEntries {
		err = fmt.Errorf("%w: the schedules have %d due times, and the index has %d", store.ErrCorrupt, s.dueEntries, found)
	}
	return err
}

// prepareTriggers prepares the triggers of a job in a backup. It records those as missed whose time
// has passed, and keeps the others. Then it recounts them, because the backup may be damaged.
func (s *restorePreparer) prepareTriggers(id string) error {
	for more := true; more; {
		var err error
		if more, err = s.missTriggers(id); err != nil {
			return err
		}
	}
	job, err := s.e.loadJob(id)
	if err != nil {
		return err
	}
	before := job.state.WaitingTriggers
	job.state.WaitingTriggers, job.state.EndedKeyedTriggers, job.state.EndedTimedTriggers = 0, 0, 0
	count := func(n *uint64) func(store.TriggerEntry) (bool, error) {
		return func(store.TriggerEntry) (bool, error) {
			*n++
			return true, nil
		}
	}
	if err := s.tx.WaitingTriggers(id, store.TriggerEntry{At: s.now + 1}, count(&job.state.WaitingTriggers)); err != nil {
		return err
	}
	if job.state.WaitingTriggers != before {
		return fmt.Errorf("%w: it counts %d triggers that wait for their time, and has %d", store.ErrCorrupt, before, job.state.WaitingTriggers)
	}
	// Ended triggers are in two indexes: those with an idempotency key, and those with only a start time.
	if err := s.tx.EndedTriggers(id, store.KeyedTrigger, count(&job.state.EndedKeyedTriggers)); err != nil {
		return err
	}
	if err := s.tx.EndedTriggers(id, store.TimedTrigger, count(&job.state.EndedTimedTriggers)); err != nil {
		return err
	}
	if err := s.e.scheduleFirstTrigger(job); err != nil {
		return err
	}
	return s.e.saveJob(job)
}

// missTriggers ends the triggers of a job that should have started by now, or all if the job was
// deleted, as many as one transaction may. It reports whether there may be more.
func (s *restorePreparer) missTriggers(id string) (more bool, err error) {
	job, err := s.e.loadJob(id)
	if err != nil || job.state.WaitingTriggers == 0 {
		return false, err
	}
	passed, err := s.e.listTriggers(job, func(x *store.Execution) bool {
		return (x.ReadyAt <= s.now || !job.exists()) && s.e.countWorkIfFits(x)
	})
	if err != nil || len(passed) == 0 {
		return false, err
	}
	for _, one := range passed {
		if err := s.e.endWithoutFollowUp(job, one.exec, one.x, store.Status_STATUS_MISSED, store.Reason_REASON_RESTORE); err != nil {
			return false, err
		}
	}
	s.out.Missed += uint64(len(passed))
	if err := s.e.saveJob(job); err != nil {
		return false, err
	}
	return true, s.commitTx()
}

// forgetFollowers removes the records of which jobs run after which others from a backup. prepareJob
// writes them anew from the definitions. In the meantime no job follows another one, so the executions
// that the restore ends start no others.
func (s *restorePreparer) forgetFollowers() error {
	s.m.followers, s.m.firstPendingEnd = newFollowerIndex(), 0
	for {
		type key struct {
			job   string
			since uint64
		}
		var some []key
		err := s.tx.Followers(func(job string, since uint64, _ *store.Follower) (bool, error) {
			some = append(some, key{job, since})
			return len(some) < workMax, nil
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

// restoreFollower writes the record of whom a job in a backup follows, from its definition.
func (s *restorePreparer) restoreFollower(job *jobState) error {
	follow := job.live.GetDefinition().GetFollow()
	if follow == nil {
		return nil
	}
	return s.tx.PutFollower(job.id, job.live.Generation, &store.Follower{Generation: job.live.Generation, Follow: follow})
}

// forgetRates removes from a backup what concurrency keys have counted for rates, because those
// attempts started long ago. prepareJob registers the rates again from the definitions.
func (s *restorePreparer) forgetRates() error {
	for from := ""; ; {
		some := map[string]*store.Places{}
		err := s.tx.ConcurrencyKeys(from, func(key string, keyRecord *store.Places) (bool, error) {
			some[key], from = keyRecord, key+"\x00" // the next batch begins just after this key
			return len(some) < workMax, nil
		})
		if err != nil || len(some) == 0 {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(some)) {
			keyRecord := some[key]
			if err := s.e.setRateTimer(key, keyRecord, noTimer); err != nil {
				return err
			}
			keyRecord.Windows, keyRecord.RateExceeded = nil, false
			if err := s.e.saveKeyRecord(key, keyRecord); err != nil {
				return err
			}
		}
		if err := s.commitTx(); err != nil {
			return err
		}
	}
}
