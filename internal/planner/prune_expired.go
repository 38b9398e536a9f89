package planner

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Most records expire by the default age, one in each of many jobs. The query index tells their ends, so
// each round reads only the records that have expired since the round before, and one command names hundreds.
// The index is in the order of due times, so a round also passes the entries of all that may have ended then. For
// executions that end days after their due time, those are the entries of days.
//
// So a record that has to stay is read once. If it stays as a previous success, the end of the execution that
// releases it brings it up again (janitor.observe). In rarer cases, such as an edit of the job's limit, the
// scan of all jobs finds it.

const (
	// expiredPerCommand is how many records one command names.
	expiredPerCommand = 500
	// sampleSize is how many of them withoutKept reads at first.
	sampleSize = 16
	// longLedger is the number of records above which a job gets a Prune of its own. That moves the start of
	// the job's searches past the removed records, which they would otherwise pass until a compaction.
	longLedger = 2_000
	// lateEnd is how long the commit of an end may take. With a shorter Retention.Age, rounds overlap.
	lateEnd = int64(time.Minute)
)

// expiresByIndex reports whether pruneExpired removes the old records of a job.
func expiresByIndex(job *store.Job, st *store.Schedule) bool {
	return raftfsm.HasDefaultAge(job) && st.GetRows() <= longLedger
}

// pruneExpired removes the records that have passed the default age since the last round, and the old successes in
// news. It reports whether it can: that needs a default age, feature level 6 and a complete query index.
func (j *janitor) pruneExpired(ctx context.Context, news *news) (byIndex bool, err error) {
	err = j.cfg.View(func(r *store.Reader) error {
		index, err := r.QueryIndex()
		byIndex = j.cfg.Retention.Age > 0 && r.Applied().GetLevel() >= raftfsm.Level6 && index.GetComplete()
		return err
	})
	if news.stateReplaced {
		j.expiredBefore = minTime
	}
	if err != nil || !byIndex {
		return false, err
	}
	now := j.cfg.time().UnixNano()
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

// removeNamed removes the executions whose IDs list returns, as far as they ended before cutoff and may go.
func (j *janitor) removeNamed(ctx context.Context, cutoff int64, list func(*store.Reader) ([]string, error)) error {
	j.giveWay(ctx)
	var ids []string
	err := j.cfg.View(func(r *store.Reader) (err error) {
		if ids, err = list(r); err == nil {
			ids, err = withoutKept(r, ids)
		}
		return err
	})
	for size := len(ids); err == nil && len(ids) > 0; {
		prune := &raftfsm.PruneExpired{Before: cutoff, Executions: ids[:min(size, len(ids))]}
		var results []*raftfsm.Result
		results, err = j.cfg.Propose(ctx, []*raftfsm.Command{{Now: j.cfg.time().UnixNano(), Body: &raftfsm.Command_PruneExpired{PruneExpired: prune}}})
		if err != nil || results[0].Code != raftfsm.Code_CODE_OK { // after a refusal, the scan of all jobs finds them
			break
		}
		// Few records with attachments fit into a command, and names that it does not reach only fill the log.
		done := int(results[0].Count)
		ids, size = ids[done:], 2*done+1
	}
	return cmp.Or(err, ctx.Err())
}

// withoutKept sorts IDs of executions, and leaves out records that stay, which would cost each node a read, and room
// in the log. Usually none stays, and the state machine judges each anyway. So it reads all only if a sample has one.
func withoutKept(r *store.Reader, ids []string) (_ []string, err error) {
	r.InOrder()
	slices.Sort(ids)
	var job *store.Job
	var st *store.Schedule
	read := "" // the ID of that job
	isKept := func(id string) bool {
		jobID, exec, _ := store.SplitID(id)
		if jobID != read {
			var jobErr, stateErr error
			job, jobErr = r.Job(jobID)
			st, stateErr = r.Schedule(jobID)
			read, err = jobID, cmp.Or(err, jobErr, stateErr)
		}
		isNewestSuccess := slices.Contains(st.GetNewestSuccesses(), exec)
		return !expiresByIndex(job, st) || isNewestSuccess && st.EndedKeyedTriggers == 0 // otherwise its key may expire
	}
	for i := 0; i < len(ids); i += len(ids)/sampleSize + 1 {
		if isKept(ids[i]) {
			ids = slices.DeleteFunc(ids, isKept)
			break
		}
	}
	return ids, err
}
