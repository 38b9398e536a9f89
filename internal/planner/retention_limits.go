package planner

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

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
