package planner

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Most records expire by the default age, one in each of many jobs. The query index has their end times, so
// each round reads only the records that have expired since the previous round, and one command removes
// hundreds. But the index is sorted by due time, so a round also passes the entries of all executions that may
// have ended in that period. If executions end days after their due time, it passes several days of entries.
//
// The rounds thus see an expired record once, even if it has to stay. If it stays as the previous success of an
// unfinished execution, janitor.observe notes it again when that execution ends. In rarer cases, such as an
// edit of the job's limit, the scan of all jobs finds it.

const (
	// expiredPerCommand is how many records one command names.
	expiredPerCommand = 500
	// sampleSize is how many records withoutKept checks to decide whether to check all.
	sampleSize = 16
	// longLedger is the number of records above which a job gets a Prune command of its own. Prune moves the start
	// of the job's scans past the removed records. Otherwise each scan would pass them until a compaction.
	longLedger = 2_000
	// lateEnd is how long after the end of an execution its result may be committed. If Retention.Age is shorter,
	// the periods of the rounds overlap, so that they miss no such record.
	lateEnd = int64(time.Minute)
)

// expiresByIndex reports whether pruneExpired removes the old records of a job.
func expiresByIndex(job *store.Job, st *store.Schedule) bool {
	return raftfsm.HasDefaultAge(job) && st.GetRows() <= longLedger
}

// pruneExpired removes the records that have passed the default age since the last round, and
// news.oldSuccesses. It needs a default age and a complete query index. Without them, it
// removes nothing and reports false.
func (j *janitor) pruneExpired(ctx context.Context, news *news) (byIndex bool, err error) {
	err = j.cfg.View(func(r *store.Reader) error {
		index, err := r.QueryIndex()
		byIndex = j.cfg.Retention.Age > 0 && index.GetComplete()
		return err
	})
	if news.stateReplaced {
		j.expiredBefore = minTime
	}
	if err != nil || !byIndex {
		return false, err
	}
	now := j.present().UnixNano()
	cutoff := now - int64(j.cfg.Retention.Age)
	j.mu.Lock()
	j.expiredKeys = store.KeyFloor(cutoff) // before the first read, so that observe misses no end
	j.mu.Unlock()
	scan := store.NewEndedScan(store.Period{From: j.expiredBefore, To: cutoff - 1})
	for err == nil && !scan.Done() {
		err = j.removeNamed(ctx, cutoff, func(r *store.Reader) ([]string, error) { return scan.Next(r, expiredPerCommand) })
	}
	for err == nil && !news.oldSuccesses.isEmpty() {
		for ids := range slices.Chunk(news.oldSuccesses.takePart(), expiredPerCommand) {
			if err == nil {
				err = j.removeNamed(ctx, cutoff, func(*store.Reader) ([]string, error) { return ids, nil })
			}
		}
	}
	j.expiredBefore = min(cutoff, now-lateEnd)
	return true, err
}

// removeNamed proposes to remove the executions whose IDs list returns. The state machine removes an execution
// only if it ended before cutoff and is no longer needed.
func (j *janitor) removeNamed(ctx context.Context, cutoff int64, list func(*store.Reader) ([]string, error)) error {
	j.giveWay(ctx)
	var ids []string
	err := j.cfg.View(func(r *store.Reader) (err error) {
		if ids, err = list(r); err != nil {
			return err
		}
		ids, err = withoutKept(r, ids)
		return err
	})
	size := len(ids)
	for err == nil && len(ids) > 0 {
		prune := &raftfsm.PruneExpired{Before: cutoff, Executions: ids[:min(size, len(ids))]}
		var results []*raftfsm.Result
		results, err = j.cfg.Propose(ctx, []*raftfsm.Command{{Now: j.cfg.time().UnixNano(), Body: &raftfsm.Command_PruneExpired{PruneExpired: prune}}})
		if err != nil || results[0].Code != raftfsm.Code_CODE_OK { // after a refusal, the scan of all jobs finds them
			break
		}
		// A command removes only a few records if they have attachments, and the IDs that it does not reach waste
		// room in the log. So the next command names about twice as many records as this command has handled.
		done := int(results[0].Count)
		ids = ids[done:]
		size = 2*done + 1
	}
	return cmp.Or(err, ctx.Err())
}

// withoutKept sorts IDs of executions, and drops the IDs of records that have to stay. Each would cost a read
// on every node, and room in the log. Usually no record stays, and the state machine checks each anyway. So
// withoutKept checks all IDs only if it finds such a record in a sample.
func withoutKept(r *store.Reader, ids []string) (_ []string, err error) {
	r.InOrder()
	slices.Sort(ids)
	var job *store.Job
	var st *store.Schedule
	read := "" // the ID of the job whose records are in job and st
	isKept := func(id string) bool {
		jobID, exec, _ := store.SplitID(id)
		if jobID != read {
			var jobErr, stateErr error
			job, jobErr = r.Job(jobID)
			st, stateErr = r.Schedule(jobID)
			read = jobID
			err = cmp.Or(err, jobErr, stateErr)
		}
		isNewestSuccess := slices.Contains(store.LastingSuccesses(st), exec)
		keyMayExpire := st.GetEndedKeyedTriggers() > 0 // an idempotency key expires even if its record stays
		return !expiresByIndex(job, st) || (isNewestSuccess && !keyMayExpire)
	}
	for i := 0; i < len(ids); i += len(ids)/sampleSize + 1 {
		if isKept(ids[i]) {
			ids = slices.DeleteFunc(ids, isKept)
			break
		}
	}
	return ids, err
}
