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
	sweepEvery          = time.Minute
	sweepEverySimulated = time.Hour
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
	cfg               Config
	mu                sync.Mutex
	jobsWithEndedRuns map[string]bool // jobs in which something ended since the last sweep
	scanFrom          string          // where the scan of all jobs continues
	running           bool            // run is active; otherwise jobsWithEndedRuns stays empty
}

func newJanitor(cfg Config) *janitor {
	return &janitor{cfg: cfg, jobsWithEndedRuns: map[string]bool{}}
}

// observe remembers the jobs in which an execution has ended, for the next sweep of old records. It
// reports whether the janitor runs, which it does only on the node that plans.
func (j *janitor) observe(eff *raftfsm.Effects) (thisNodePlans bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, c := range eff.Changes {
		if j.running && c.Kind == raftfsm.ExecutionEnded {
			j.jobsWithEndedRuns[c.Job] = true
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
	if j.cfg.SimulatedClock { // a test that skips years would spend most of its time here
		every = sweepEverySimulated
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
	j.running, j.jobsWithEndedRuns = on, map[string]bool{}
}

// sweep removes old records of the jobs in which something ended since the last sweep, and of some
// others. Over time, it comes to all jobs.
func (j *janitor) sweep(ctx context.Context, now time.Time) error {
	j.mu.Lock()
	jobsWithEndedRuns := j.jobsWithEndedRuns
	j.jobsWithEndedRuns = map[string]bool{}
	j.mu.Unlock()

	work, err := j.findJobsToPrune(jobsWithEndedRuns, now.UnixNano())
	if err != nil {
		return err
	}
	return j.commitUntilDone(ctx, work)
}

// commitUntilDone commits the commands of queue in batches. One command does limited work, so it goes to
// the end of the queue again while it has work left.
func (j *janitor) commitUntilDone(ctx context.Context, queue []*raftfsm.Command) error {
	const commandsPerBatch = 100
	for len(queue) > 0 {
		batch := queue[:min(len(queue), commandsPerBatch)]
		results, err := j.cfg.Propose(ctx, batch)
		if err != nil {
			return err
		}
		queue = queue[len(batch):]
		for i, res := range results {
			if hasWorkLeft(batch[i], res) {
				queue = append(queue, batch[i])
			}
		}
	}
	return nil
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
// jobs in jobsWithEndedRuns, and at the next jobsPerScan jobs in the order of IDs.
func (j *janitor) findJobsToPrune(jobsWithEndedRuns map[string]bool, now int64) ([]*raftfsm.Command, error) {
	var work []*raftfsm.Command
	check := func(r *store.Reader, id string, job *store.Job) error {
		c, err := j.cleanupCommand(r, id, job, now)
		if c != nil {
			work = append(work, c)
		}
		return err
	}
	err := j.cfg.View(func(r *store.Reader) error {
		for id := range jobsWithEndedRuns {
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

// cleanupCommand returns the command that cleans up after a job, nil if none is needed. Normally that
// removes old records. For a deleted job with unfinished executions it repeats the Delete, which ends
// them: the node that began the deletion may be gone.
func (j *janitor) cleanupCommand(r *store.Reader, id string, job *store.Job, now int64) (*raftfsm.Command, error) {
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
	return j.pruneCommandIfNeeded(r, id, job, st, now)
}

// pruneCommandIfNeeded returns the command that removes old records and versions of a job. It returns
// nil if the job keeps to its limits for their number and age, with some slack.
func (j *janitor) pruneCommandIfNeeded(r *store.Reader, id string, job *store.Job, st *store.Schedule, now int64) (*raftfsm.Command, error) {
	age, count := j.limitsOf(job) // 0: no limit
	cutoff := retentionCutoff(job, age, now)
	if count > 0 {
		ahead, err := countAhead(r, id, st, now)
		if err != nil {
			return nil, err
		}
		count += ahead // records of future due times are kept in addition
	}
	tooMany := hasTooManyRecords(st, age, count)
	tooOld, err := j.hasOldHistory(r, id, job, st, cutoff, now)
	if err != nil {
		return nil, err
	}
	// A deleted job without records is removed itself, once the deletion is old enough.
	onlyTombstone := job.Deleted && st.Rows == 0 && job.UpdatedAt < cutoff
	keepVersions, replacedBefore, err := j.versionLimitsIfExceeded(r, id, job, st, now)
	tooManyVersions := keepVersions > 0
	needed := tooMany || tooOld || onlyTombstone || tooManyVersions
	if err != nil || !needed {
		return nil, err
	}
	const recordsPerCommand = 500
	prune := &raftfsm.Prune{Job: id, Before: cutoff, Keep: count, Limit: recordsPerCommand, KeepVersions: keepVersions, ReplacedBefore: replacedBefore}
	return &raftfsm.Command{Now: now, Body: &raftfsm.Command_Prune{Prune: prune}}, nil
}

// retentionCutoff returns the time before which a job's history is too old to keep, 0 without a maxAge. A
// deleted job must stay known for rememberFor, or adding it again could run a recent due time twice.
// During that period, the cutoff is no later than the deletion.
func retentionCutoff(job *store.Job, maxAge, now int64) (cutoff int64) {
	if maxAge > 0 {
		cutoff = now - maxAge
	}
	if deletedAt := job.UpdatedAt; job.Deleted && now-deletedAt < rememberFor {
		return min(cutoff, deletedAt)
	}
	return cutoff
}

// hasTooManyRecords reports whether a job has clearly more ended executions on record than maxCount.
// Tolerating a few more (slack) lets one command remove many records. A limit of 0 means none.
func hasTooManyRecords(st *store.Schedule, maxAge int64, maxCount uint64) bool {
	ended := st.Rows - min(st.Rows, store.Unfinished(st)) // Rows counts all records; min prevents an underflow
	if maxAge > 0 {
		ended -= min(ended, st.EndedKeyedTriggers) // triggers with an idempotency key are removed by age only
	}
	slack := max(maxCount/slackShare, slackMin)
	return maxCount > 0 && ended > maxCount+slack
}

// hasOldHistory reports whether a job has a record from before cutoff that retention can remove: of
// an execution, or of who changed the job.
func (j *janitor) hasOldHistory(r *store.Reader, id string, job *store.Job, st *store.Schedule, cutoff, now int64) (bool, error) {
	exempt := st.NewestSuccesses // they stay at any age, as long as the job exists
	if job.Deleted {
		exempt = nil
	}
	if found, err := executionsNeedPrune(r, id, st, exempt, cutoff); found || err != nil {
		return found, err
	}
	createdByFastClock := job.CreatedAt > now // the creator's clock ran ahead, so edits may look older
	isNew := job.Version == 1 && job.CreatedAt >= cutoff && !createdByFastClock
	if isNew { // it cannot have an older change, which saves a scan
		return false, nil
	}
	return hasOldChange(r, id, cutoff)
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

// hasOldChange reports whether a record of who changed a job is from before cutoff.
// The first record is the oldest unless a clock ran ahead, so it reads only the first few.
func hasOldChange(r *store.Reader, id string, cutoff int64) (found bool, err error) {
	read := 0
	err = r.Changes(id, func(_ store.ChangeID, c *store.JobChange) (bool, error) {
		read++
		found = c.At < cutoff
		return !found && read < changesLookedAt, nil
	})
	return found, err
}

// versionLimitsIfExceeded returns the limits for removing old versions of a job, zeros if none can be
// removed. The newest keep versions stay. An older one is removed if it was replaced before
// replacedBefore, unless it is still in use; the state machine checks that.
func (j *janitor) versionLimitsIfExceeded(r *store.Reader, id string, job *store.Job, st *store.Schedule, now int64) (keep uint64, replacedBefore int64, err error) {
	keep = j.cfg.Retention.Versions
	if own := job.Definition.KeepVersions; own != 0 { // negative: no limit
		keep = uint64(max(own, 0))
	}
	if keep == 0 || job.Deleted || job.Version <= keep {
		return 0, 0, nil
	}
	// Older members cannot remove versions. A job with very many unfinished executions has to wait,
	// because the removal reads them all.
	if r.Applied().GetLevel() < raftfsm.Level4 || raftfsm.TooBusyForVersions(st) {
		return 0, 0, nil
	}
	replacedBefore = versionsNeededFrom(st, now)
	removable, err := isOldestVersionRemovable(r, id, st, job.Version-keep, replacedBefore)
	if err != nil || !removable {
		return 0, 0, err
	}
	return keep, replacedBefore, nil
}

// versionsNeededFrom returns how far back a job's versions must reach: an hour, or to a due time that has
// been overdue for longer. The versions since then decide whether a missed due time still runs.
func versionsNeededFrom(st *store.Schedule, now int64) int64 {
	from := now - rememberFor
	for _, unhandledDue := range []int64{st.NextDue, st.PausedDue} {
		if unhandledDue != 0 {
			from = min(from, unhandledDue)
		}
	}
	return from
}

// isOldestVersionRemovable reports whether a job has a version that is old enough to be removed. The
// oldest decides: its number must be at most maxNumber, and the second oldest must have replaced it before
// cutoff.
func isOldestVersionRemovable(r *store.Reader, id string, st *store.Schedule, maxNumber uint64, cutoff int64) (removable bool, err error) {
	oldest := uint64(0)
	err = r.Versions(id, st.PruneVersionsFrom, func(n uint64, v *store.Version) (more bool, _ error) {
		if oldest == 0 {
			oldest = n
			return oldest <= maxNumber, nil
		}
		removable = v.At < cutoff // v is the second oldest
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

// skippedMax is how many records oldestEnded skips at the beginning of a ledger. If there are more,
// a Prune remembers where the others begin.
const skippedMax = 1_000

// executionsNeedPrune reports whether a job needs a Prune command, which removes old records. It does if
// an execution that is not in exempt ended before cutoff, or an idempotency key has expired.
//
// It also does if looking for the oldest ended execution takes too long, because many records that must be
// skipped, such as unfinished ones, come first. The Prune then stores a later starting point
// (st.PruneFrom) for the next look.
func executionsNeedPrune(r *store.Reader, id string, st *store.Schedule, exempt []string, cutoff int64) (bool, error) {
	if cutoff == 0 { // no limit on the age
		return false, nil
	}
	oldest, searchTooLong, err := oldestEnded(r, id, st, exempt)
	tooOld := oldest != nil && oldest.EndedAt < cutoff
	if needed := tooOld || searchTooLong; needed || err != nil {
		return needed, err
	}
	return hasOldTrigger(r, id, st, exempt, cutoff) // oldestEnded skips triggers that are listed by their end time
}

// oldestEnded returns a job's first ended execution, nil if there is none. Its age tells the caller whether
// to propose a Prune, the command that removes old records. It reads from st.PruneFrom, a position that
// Prune saves. It skips records in exempt, those that wait or run (both are PENDING), and triggers that
// the caller checks in their own index (InEndedTriggers).
//
// Skipping many records at each call is slow. So it gives up after skippedMax (searchTooLong), and a Prune
// then moves PruneFrom past them. Below feature level 4, a Prune cannot do that, so it reads on.
func oldestEnded(r *store.Reader, id string, st *store.Schedule, exempt []string) (oldest *store.Execution, searchTooLong bool, err error) {
	skipped := 0
	err = r.Executions(id, st.PruneFrom, func(exec string, x *store.Execution) (more bool, _ error) {
		if slices.Contains(exempt, exec) {
			return true, nil
		}
		if hasEnded := x.Status != store.Status_STATUS_PENDING; hasEnded && !x.InEndedTriggers {
			oldest = x
			return false, nil
		}
		skipped++
		searchTooLong = skipped == skippedMax && r.Applied().GetLevel() >= raftfsm.Level4
		return !searchTooLong, nil
	})
	return oldest, searchTooLong, err
}

// hasOldTrigger reports whether retention can remove a triggered execution that ended before cutoff, or
// its idempotency key. exempt names executions whose records stay at any age.
func hasOldTrigger(r *store.Reader, id string, st *store.Schedule, exempt []string, cutoff int64) (bool, error) {
	if st.EndedKeyedTriggers > 0 { // triggers with an idempotency key
		if found, err := hasOldTriggerOfKind(r, id, store.KeyedTrigger, exempt, cutoff); found || err != nil {
			return found, err
		}
	}
	if st.EndedTimedTriggers > 0 { // triggers that were made for a given time
		return hasOldTriggerOfKind(r, id, store.TimedTrigger, exempt, cutoff)
	}
	return false, nil
}

// hasOldTriggerOfKind reports whether retention has work to do on a job's triggers of one kind that ended
// before cutoff. exempt names executions whose records stay at any age.
func hasOldTriggerOfKind(r *store.Reader, id string, kind store.EndedTriggerKind, exempt []string, cutoff int64) (found bool, err error) {
	err = r.EndedTriggers(id, kind, func(t store.TriggerEntry) (more bool, err error) {
		if t.At >= cutoff { // they come oldest first
			return false, nil
		}
		if !slices.Contains(exempt, t.Exec) {
			found = true
			return false, nil
		}
		found, err = ownsIdempotencyKey(r, id, t.Exec) // the record stays, but its key expires
		return !found, err
	})
	return found, err
}

// ownsIdempotencyKey reports whether the execution exec of job id was triggered with an idempotency
// key that still refers to it.
func ownsIdempotencyKey(r *store.Reader, id, exec string) (bool, error) {
	x, err := r.Execution(id, exec)
	if err != nil || x.GetKey() == "" {
		return false, err
	}
	ref, err := r.TriggerKey(id, x.Key)
	return ref.GetExecution() == exec, err
}
