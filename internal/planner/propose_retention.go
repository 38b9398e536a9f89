package planner

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Retention says how much of a job's ledger is kept, and how many versions of its definition; 0 sets
// no limit.
type Retention struct {
	Age      time.Duration
	Count    uint64
	Versions uint64
}

const (
	sweepEvery       = time.Minute
	sweepEverySteady = time.Hour
	// changesLookedAt is how many changes of a job are looked at for an old one. The first is the oldest,
	// unless a clock ran ahead.
	changesLookedAt = 100
	// slackShare lets a ledger grow a little beyond its limit, so that records are removed in
	// batches: a tenth, and at least slackMin.
	slackShare = 10
	slackMin   = 16
	// jobsPerScan is how many jobs a sweep looks at besides those in which something ended, because
	// records also age in idle and deleted jobs.
	jobsPerScan = 2_000
)

// rememberFor is how long at least a deleted job is remembered, whatever its retention. A Put of
// the same job must not run a due time again that has just passed. So rememberFor must be longer
// than latePutMax, with a margin because clocks may differ.
const rememberFor = int64(time.Hour)

// janitor proposes what retention demands. It only finds the jobs and reads the clock; the state
// machine decides which records to remove.
type janitor struct {
	cfg      Config
	mu       sync.Mutex
	withEnds map[string]bool // jobs in which something ended since the last sweep
	scanFrom string          // where the scan of all jobs continues
	running  bool            // run is active; otherwise withEnds stays empty
}

func newJanitor(cfg Config) *janitor {
	return &janitor{cfg: cfg, withEnds: map[string]bool{}}
}

// noteEnded remembers the jobs in which an execution has ended, for the next sweep of old records. It
// reports whether the janitor runs, which it does only on the node that plans.
func (j *janitor) noteEnded(eff *raftfsm.Effects) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, c := range eff.Changes {
		if j.running && c.Kind == raftfsm.ExecutionEnded {
			j.withEnds[c.Job] = true
		}
	}
	return j.running
}

// run removes old records and events once a minute, until ctx ends. It also builds the index of
// failed executions, which the state of an older release or a backup lacks. It has its own goroutine,
// so that this delays no fire.
func (j *janitor) run(ctx context.Context) {
	j.setRunning(true)
	defer j.setRunning(false)
	every := sweepEvery
	if j.cfg.SimulatedClock { // simulated years would spend most of their time here
		every = sweepEverySteady
	}
	for sleep(ctx, every) {
		if err := j.sweep(ctx, j.cfg.time()); err != nil && ctx.Err() == nil {
			j.cfg.Logger.Log(ctx, raftfsm.RetryLevel(err), "chronos: retention is held up and will be tried again", "error", err)
		}
		if err := j.removeOldEvents(ctx); err != nil && ctx.Err() == nil {
			j.cfg.Logger.Log(ctx, raftfsm.RetryLevel(err), "chronos: retention is held up and will be tried again", "error", err)
		}
		if err := j.completeFailureIndex(ctx); err != nil && ctx.Err() == nil {
			j.cfg.Logger.Log(ctx, raftfsm.RetryLevel(err), "chronos: cannot complete the index of failures yet; retrying", "error", err)
		}
	}
}

// setRunning notes whether retention runs on this node, and forgets the jobs seen so far.
func (j *janitor) setRunning(on bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.running, j.withEnds = on, map[string]bool{}
}

// sweep removes old records of the jobs in which something ended since the last sweep, and of some
// others. Over time, it comes to all jobs.
func (j *janitor) sweep(ctx context.Context, now time.Time) error {
	j.mu.Lock()
	withEnds := j.withEnds
	j.withEnds = map[string]bool{}
	j.mu.Unlock()

	work, err := j.findJobsToPrune(withEnds, now.UnixNano())
	if err != nil {
		return err
	}
	for len(work) > 0 {
		n := min(len(work), 100)
		if work, err = j.propose(ctx, work, n); err != nil {
			return err
		}
	}
	return nil
}

// propose commits the first n commands of work, and returns the others. One command does limited work,
// so it appends those that have to be repeated.
func (j *janitor) propose(ctx context.Context, work []*raftfsm.Command, n int) ([]*raftfsm.Command, error) {
	results, err := j.cfg.Propose(ctx, work[:n])
	if err != nil {
		return nil, err
	}
	rest := work[n:]
	for i, res := range results {
		if hasWorkLeft(work[i], res) {
			rest = append(rest, work[i])
		}
	}
	return rest, nil
}

// hasWorkLeft reports whether a Prune or Delete command has to be sent again, because each does limited
// work. A Prune reports how many old records it removed; at its limit, more may remain. A Delete
// reports how many executions of its job are left.
func hasWorkLeft(cmd *raftfsm.Command, res *raftfsm.Result) bool {
	if prune := cmd.GetPrune(); prune != nil {
		removed := res.Count
		return removed > 0 && removed >= uint64(prune.Limit)
	}
	executionsLeft := res.Count
	return executionsLeft > 0
}

// findJobsToPrune returns the commands for jobs with too many or too old records. It looks at the
// jobs in withEnds, and at the next jobsPerScan jobs in the order of IDs.
func (j *janitor) findJobsToPrune(withEnds map[string]bool, now int64) ([]*raftfsm.Command, error) {
	var work []*raftfsm.Command
	check := func(r *store.Reader, id string, job *store.Job) error {
		c, err := j.pruneCommand(r, id, job, now)
		if c != nil {
			work = append(work, c)
		}
		return err
	}
	err := j.cfg.View(func(r *store.Reader) error {
		for id := range withEnds {
			job, err := r.Job(id)
			if err != nil {
				return err
			}
			if err := check(r, id, job); err != nil {
				return err
			}
		}
		n, next := 0, ""
		err := r.Jobs(j.scanFrom, func(id string, decode func() (*store.Job, error)) (bool, error) {
			if n == jobsPerScan {
				next = id
				return false, nil
			}
			n++
			job, err := decode()
			if err != nil {
				return false, err
			}
			return true, check(r, id, job)
		})
		j.scanFrom = next
		return err
	})
	return work, err
}

// pruneCommand returns the command that cleans up after a job, nil if none is needed. Normally that
// removes old records. For a deleted job with unfinished executions it repeats the Delete, which ends
// them: the node that began the deletion may be gone.
func (j *janitor) pruneCommand(r *store.Reader, id string, job *store.Job, now int64) (*raftfsm.Command, error) {
	if job == nil {
		return nil, nil
	}
	st, err := r.Schedule(id)
	if err != nil || st == nil {
		return nil, err
	}
	if job.Deleted && store.Unfinished(st) > 0 {
		// HasExpect without a version means "only if no such job exists", so a new job with this ID stays.
		return &raftfsm.Command{Now: now, Body: &raftfsm.Command_Delete{Delete: &raftfsm.Delete{Job: id, HasExpect: true}}}, nil
	}
	return j.pruneIfOverLimits(r, id, job, st, now)
}

// pruneIfOverLimits returns the command that removes old records and versions of a job. It returns
// nil if the job keeps to its limits for their number and age, with some slack.
func (j *janitor) pruneIfOverLimits(r *store.Reader, id string, job *store.Job, st *store.Schedule, now int64) (*raftfsm.Command, error) {
	age, count := j.limitsOf(job) // 0: no limit
	before := int64(0)            // records that ended earlier are too old
	if age > 0 {
		before = now - age
	}
	if count > 0 {
		ahead, err := countAhead(r, id, st, now)
		if err != nil {
			return nil, err
		}
		count += ahead // records of future due times are kept in addition
	}
	// Keep a recent deletion: if the job is added again, that shows which due times it has had already.
	if job.Deleted && now-job.UpdatedAt < rememberFor {
		before = min(before, job.UpdatedAt)
	}
	tooMany := hasTooManyRecords(st, age, count)
	tooOld, err := j.hasOldHistory(r, id, job, st, before, now)
	if err != nil {
		return nil, err
	}
	// A deleted job without records is removed itself, once the deletion is old enough.
	onlyTombstone := job.Deleted && st.Rows == 0 && before > job.UpdatedAt
	const recordsPerCommand = 500
	prune := &raftfsm.Prune{Job: id, Before: before, Keep: count, Limit: recordsPerCommand}
	oldVersions, err := j.limitVersions(r, job, st, prune, now)
	needed := tooMany || tooOld || onlyTombstone || oldVersions
	if err != nil || !needed {
		return nil, err
	}
	return &raftfsm.Command{Now: now, Body: &raftfsm.Command_Prune{Prune: prune}}, nil
}

// hasTooManyRecords reports whether a job has clearly more ended executions on record than maxCount.
// The slack lets one command remove many records. A limit of 0 means none.
func hasTooManyRecords(st *store.Schedule, maxAge int64, maxCount uint64) bool {
	ended := st.Rows - min(st.Rows, store.Unfinished(st)) // Rows counts all records; min prevents an underflow
	if maxAge > 0 {
		ended -= min(ended, st.EndedKeyedTriggers) // triggers with an idempotency key are removed by age only
	}
	slack := max(maxCount/slackShare, slackMin)
	return maxCount > 0 && ended > maxCount+slack
}

// hasOldHistory reports whether a job has a record from before a time that retention can remove: of
// an execution, or of who changed the job.
func (j *janitor) hasOldHistory(r *store.Reader, id string, job *store.Job, st *store.Schedule, before, now int64) (bool, error) {
	exempt := st.NewestSuccesses // they stay at any age, as long as the job exists
	if job.Deleted {
		exempt = nil
	}
	if found, err := j.hasOlderThan(r, id, st, exempt, before); found || err != nil {
		return found, err
	}
	isNew := job.Version == 1 && before <= job.CreatedAt && job.CreatedAt <= now
	if isNew { // it cannot have an older change, which saves a scan
		return false, nil
	}
	return hasOldChange(r, id, before)
}

// limitsOf returns how long and how many records a job keeps; 0 sets no limit.
func (j *janitor) limitsOf(job *store.Job) (age int64, count uint64) {
	age, count = int64(j.cfg.Retention.Age), j.cfg.Retention.Count
	if keep := job.Definition.KeepAge; keep != 0 { // negative: no limit
		age = max(keep, 0)
	}
	if keep := job.Definition.KeepCount; keep != 0 {
		count = uint64(max(keep, 0))
	}
	return age, count
}

// hasOldChange reports whether a record of who changed a job is from before a time.
// The first record is the oldest unless a clock ran ahead, so it reads only the first few.
func hasOldChange(r *store.Reader, id string, before int64) (found bool, err error) {
	read := 0
	err = r.Changes(id, func(_ store.ChangeID, c *store.JobChange) (bool, error) {
		read++
		found = c.At < before
		return !found && read < changesLookedAt, nil
	})
	return found, err
}

// limitVersions reports whether a job has too many versions, and if so sets the limits for them in
// prune. Versions stay that were in force within the last hour or since the next due time, because
// they decide whether a missed due time still runs.
func (j *janitor) limitVersions(r *store.Reader, job *store.Job, st *store.Schedule, prune *raftfsm.Prune, now int64) (found bool, err error) {
	keep := j.cfg.Retention.Versions
	if own := job.Definition.KeepVersions; own != 0 { // negative: no limit
		keep = uint64(max(own, 0))
	}
	if keep == 0 || job.Deleted || job.Version <= keep {
		return false, nil
	}
	// Older members cannot remove versions. A job with very many unfinished executions has to wait,
	// because the removal reads them all.
	if r.Applied().GetLevel() < raftfsm.Level4 || raftfsm.TooBusyForVersions(st) {
		return false, nil
	}
	before := now - rememberFor // only versions that were replaced earlier may be removed
	for _, due := range []int64{st.NextDue, st.PausedDue} {
		if due != 0 {
			before = min(before, due)
		}
	}
	found, err = isOldestVersionRemovable(r, prune.Job, st, job.Version-keep, before)
	if found {
		prune.KeepVersions, prune.ReplacedBefore = keep, before
	}
	return found, err
}

// isOldestVersionRemovable reports whether retention can remove at least one version of a job. The
// oldest decides: its number must be at most maxNumber, and the second oldest must have replaced it
// earlier than before.
func isOldestVersionRemovable(r *store.Reader, id string, st *store.Schedule, maxNumber uint64, before int64) (removable bool, err error) {
	oldest := uint64(0)
	err = r.Versions(id, st.PruneVersionsFrom, func(n uint64, v *store.Version) (more bool, _ error) {
		if oldest == 0 {
			oldest = n
			return oldest <= maxNumber, nil
		}
		removable = v.At < before // v is the second oldest
		return false, nil
	})
	return removable, err
}

// countAhead counts the records of due times that are still to come, because a clock ran ahead.
// Without these records the due times would run again. They are kept in addition to the configured
// number.
func countAhead(r *store.Reader, id string, st *store.Schedule, now int64) (n uint64, err error) {
	if st.LastDue <= now+clockSlack { // even the newest record is not in the future
		return 0, nil
	}
	err = r.ExecutionKeys(id, store.KeyFloor(now+1), func(string) bool {
		n++
		return true
	})
	return n, err
}

// skippedMax is how many records hasOlderThan skips at the beginning of a ledger. If there are more,
// a Prune remembers where the others begin.
const skippedMax = 1_000

// hasOlderThan reports whether a job has an execution that ended before a time, apart from those in
// exempt. It reads the records oldest first, and the first ended one decides. Triggers that have an
// index of their own (Kept) are skipped, and checked in that index.
//
// The search starts at a bookmark, st.LedgerFrom. From feature level 4 on, skipping skippedMax records
// also gives true: the caller then sends a Prune, which moves the bookmark and shortens the next
// search.
func (j *janitor) hasOlderThan(r *store.Reader, id string, st *store.Schedule, exempt []string, before int64) (found bool, err error) {
	if before == 0 { // no limit on the age
		return false, nil
	}
	skipped := 0
	err = r.Executions(id, st.PruneFrom, func(exec string, x *store.Execution) (bool, error) {
		if slices.Contains(exempt, exec) {
			return true, nil
		}
		unfinished, inTriggerIndex := x.Status == store.Status_STATUS_PENDING, x.InEndedTriggers
		if unfinished || inTriggerIndex {
			skipped++
			found = skipped == skippedMax && r.Applied().GetLevel() >= raftfsm.Level4
			return !found, nil
		}
		found = x.EndedAt < before
		return false, nil
	})
	if found || err != nil {
		return found, err
	}
	return hasOldTrigger(r, id, st, exempt, before)
}

// hasOldTrigger reports whether retention can remove a triggered execution that ended before a time, or
// its idempotency key. It reads the two indexes that list a job's triggers by their end, oldest first.
// exempt names the job's newest successes, whose records stay at any age.
func hasOldTrigger(r *store.Reader, id string, st *store.Schedule, exempt []string, before int64) (found bool, err error) {
	indexSizes := map[store.EndedTriggerKind]uint64{
		store.KeyedTrigger: st.EndedKeyedTriggers, // triggers with an idempotency key
		store.TimedTrigger: st.EndedTimedTriggers, // triggers that were made for a given time
	}
	for index, entries := range indexSizes {
		if entries == 0 || found || err != nil {
			continue
		}
		err = r.EndedTriggers(id, index, func(t store.TriggerEntry) (more bool, err error) {
			isOld := t.At < before
			found = isOld
			if isOld && slices.Contains(exempt, t.Exec) { // the record stays, but its idempotency key has to expire
				found, err = hasItsKey(r, id, t.Exec)
			}
			return isOld && !found, err
		})
	}
	return found, err
}

// hasItsKey reports whether the execution exec of job id was triggered with an idempotency key that
// still refers to it. Retention then has that key to remove, even if the record stays.
func hasItsKey(r *store.Reader, id, exec string) (bool, error) {
	x, err := r.Execution(id, exec)
	if err != nil || x.GetKey() == "" {
		return false, err
	}
	ref, err := r.TriggerKey(id, x.Key)
	return ref.GetExecution() == exec, err
}
