package planner

import (
	"math"
	"slices"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// pruneCommandIfNeeded returns the command that removes old records and versions of a job. It returns
// nil if the job keeps to its limits for their number and age, with some slack. A limit of 0 means none.
// If byIndex is set, it skips the check of the age for jobs whose old records pruneExpired finds in the index.
func (j *janitor) pruneCommandIfNeeded(r *store.Reader, id string, job *store.Job, st *store.Schedule, byIndex bool, now int64) (_ *raftfsm.Command, err error) {
	maxAge := effectiveLimit(job.Definition.KeepAge, int64(j.cfg.Retention.Age))
	maxRecords := effectiveLimit(job.Definition.KeepCount, j.cfg.Retention.Count)
	maxVersions := effectiveLimit(job.Definition.KeepVersions, j.cfg.Retention.Versions)
	if maxRecords > 0 {
		ahead, err := countAhead(r, id, st, now)
		if err != nil {
			return nil, err
		}
		maxRecords += ahead // records of future due times are kept in addition
	}
	cutoff := retentionCutoff(job, maxAge, now)
	hasAgeLimit := cutoff != 0
	leftToIndex := byIndex && expiresByIndex(job, st)
	tooOld := false
	if hasAgeLimit && !leftToIndex {
		if tooOld, err = hasOldHistory(r, id, job, st, cutoff, now); err != nil {
			return nil, err
		}
	}
	tooManyVersions, err := hasRemovableVersion(r, id, job, st, maxVersions, now)
	if err != nil {
		return nil, err
	}
	canForgetJob := job.Deleted && st.Rows == 0 && job.UpdatedAt < cutoff // deleted long ago, and no record is left
	needed := tooOld || tooManyVersions || canForgetJob || hasTooManyRecords(st, maxRecords)
	if !needed {
		return nil, nil
	}
	limit := uint32(min(st.Rows+st.BareKeys+slackMin, 500)) // the lower it is, the more commands share a log entry
	prune := &raftfsm.Prune{Job: id, Before: cutoff, Keep: maxRecords, Limit: limit}
	if tooManyVersions {
		prune.KeepVersions = maxVersions
		prune.ReplacedBefore = versionsNeededFrom(st, now)
	}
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
func hasTooManyRecords(st *store.Schedule, maxCount uint64) bool {
	ended := st.Rows - min(st.Rows, store.Unfinished(st)+st.KeptForGroups+st.Owed+st.EndedChildren) // Rows counts all records; min prevents an underflow
	ended -= min(ended, st.EndedKeyedTriggers)                                                      // triggers with an idempotency key are removed by age only
	slack := max(maxCount/slackShare, slackMin)
	return maxCount > 0 && ended > maxCount+slack
}

// hasOldHistory reports whether a job has history from before cutoff for retention to work on: executions,
// triggers, or records of who changed the job.
func hasOldHistory(r *store.Reader, id string, job *store.Job, st *store.Schedule, cutoff, now int64) (bool, error) {
	if createdSinceCutoff := job.Version == 1 && cutoff <= job.CreatedAt && job.CreatedAt <= now; createdSinceCutoff {
		return false, nil // it has nothing older, which saves the scans
	}
	exempt := store.LastingSuccesses(st) // they stay at any age, as long as the job exists
	if job.Deleted {
		exempt = nil
	}
	if hasOthers := st.Rows > uint64(len(exempt)); hasOthers {
		if found, err := executionsNeedPrune(r, id, st, exempt, cutoff); found || err != nil {
			return found, err
		}
	}
	if found, err := hasOldTrigger(r, id, st, exempt, cutoff); found || err != nil {
		return found, err
	}
	if found, err := hasOldBareKey(r, id, st, cutoff); found || err != nil {
		return found, err
	}
	return hasOldChange(r, id, cutoff)
}

// hasOldBareKey reports whether a job has the key of a shed execution that ended before cutoff.
func hasOldBareKey(r *store.Reader, id string, st *store.Schedule, cutoff int64) (found bool, err error) {
	if st.BareKeys == 0 {
		return false, nil
	}
	err = r.BareKeys(id, math.MinInt64, func(oldest *store.BareKey) bool {
		found = oldest.EndedAt < cutoff
		return false
	})
	return found, err
}

// effectiveLimit returns the retention limit that applies to a job, 0 for no limit. The job's own setting is
// 0 to use the default, and negative for no limit.
func effectiveLimit[T int64 | uint64](own int64, byDefault T) T {
	if own == 0 {
		return byDefault
	}
	return T(max(own, 0))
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

// hasRemovableVersion reports whether retention can now remove an old version of a job's definition. The
// newest keep versions stay; 0 keeps all.
func hasRemovableVersion(r *store.Reader, id string, job *store.Job, st *store.Schedule, keep uint64, now int64) (bool, error) {
	switch {
	case keep == 0 || job.Deleted || job.Version <= keep:
		return false, nil
	case raftfsm.TooBusyForVersions(st): // too many unfinished executions to check which versions they use
		return false, nil
	}
	return isOldestVersionRemovable(r, id, st, job.Version-keep, versionsNeededFrom(st, now))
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

// skippedMax is how many records executionsNeedPrune skips at the beginning of a ledger. If there are more,
// a Prune remembers where the others begin.
const skippedMax = 1_000

// executionsNeedPrune reports whether a job's oldest removable execution ended before cutoff, so that a Prune
// command is needed. It also asks for one if the search has to skip very many records: a Prune moves the
// start of the search (PruneFrom) past them.
func executionsNeedPrune(r *store.Reader, id string, st *store.Schedule, exempt []string, cutoff int64) (needed bool, err error) {
	skipped := 0
	err = r.Executions(id, st.PruneFrom, func(exec string, x *store.Execution) (more bool, _ error) {
		switch {
		case slices.Contains(exempt, exec): // stays at any age
			return true, nil
		case x.Status == store.Status_STATUS_PENDING, x.KeptForGroup, x.InEndedTriggers: // it stays, or is left to hasOldTrigger
			skipped++
			needed = skipped == skippedMax
			return !needed, nil
		}
		needed = x.EndedAt < cutoff
		return false, nil
	})
	return needed, err
}

// hasOldTrigger reports whether retention can remove a triggered execution that ended before cutoff, or
// its idempotency key. exempt names executions whose records stay at any age.
func hasOldTrigger(r *store.Reader, id string, st *store.Schedule, exempt []string, cutoff int64) (bool, error) {
	if st.EndedKeyedTriggers > 0 { // triggers with an idempotency key
		if found, err := hasOldTriggerOfKind(r, id, store.KeyedTrigger, exempt, cutoff); found || err != nil {
			return found, err
		}
	}
	if st.Owed > 0 {
		if found, err := hasOldTriggerOfKind(r, id, store.OwedWork, exempt, cutoff); found || err != nil {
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
