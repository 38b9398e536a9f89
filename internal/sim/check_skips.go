package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// pauseForAWhile pauses a job until a time that is not far away.
func (c *caller) pauseForAWhile(job string) *call {
	until := time.Now().Add(between(c.r, c.w.pro.Unit, 20*c.w.pro.Unit))
	return c.call("pause", job, "until "+clock(until.UnixNano()), func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
		return nil, s.PauseUntil(ctx, job, until, "simulated")
	})
}

// skipRun skips the next run of a job, as a node shows it.
func (c *caller) skipRun(job string) *call {
	return c.call("skip", job, "", func(ctx context.Context, s *chronos.Scheduler, k *call) (func(), error) {
		got, err := s.Get(ctx, job)
		if err != nil {
			return nil, err
		}
		due := got.State.NextDue
		if due.IsZero() {
			return nil, fmt.Errorf("%w: it has no next run", chronos.ErrConflict)
		}
		return func() { k.expect = uint64(nanos(due)) }, s.SkipRun(ctx, job, due)
	})
}

// checkSkipRun checks that a run which was to be skipped did not take place.
func (k *checker) checkSkipRun(id string, j *jobDump) {
	for _, c := range k.byJob[id] {
		if c.op != "skip" || !c.acked() || k.mayHaveResumed(id, c) {
			continue
		}
		k.log.count("skipped runs checked", 1)
		for _, r := range j.rows {
			if r.Origin == chronos.OriginSchedule && uint64(nanos(r.Due)) == c.expect && r.Attempt > 0 {
				k.fault("skip", id, nanos(r.Due), "%s skipped this run, and it took place: %s", c.seq, row(r))
			}
		}
	}
}

// mayHaveResumed reports whether a Resume may have taken effect after a skip, which it ends.
func (k *checker) mayHaveResumed(id string, skip *call) bool {
	return slices.ContainsFunc(k.byJob[id], func(c *call) bool {
		return c.op == "resume" && (c.end >= skip.begin || c.unsure || c.endPos == 0)
	})
}

// checkOverlapSkips checks that a due time is skipped if an earlier execution of the job is unfinished,
// which is the default. It looks only at jobs that were put once, because an edit may allow both.
func (k *checker) checkOverlapSkips(id string, j *jobDump) {
	p := k.planOf(j, 1)
	if len(j.versions) != 1 || p == nil || p.Overlap != "" || p.After > 0 {
		return
	}
	byTarget := map[string][]chronos.Execution{}
	for _, r := range j.rows {
		if r.Origin == chronos.OriginSchedule && r.Ran() && !k.redriven[r.ID] {
			byTarget[r.Target] = append(byTarget[r.Target], r)
		}
	}
	for _, rows := range byTarget {
		slices.SortFunc(rows, func(a, b chronos.Execution) int { return cmp.Compare(nanos(a.CreatedAt), nanos(b.CreatedAt)) })
		for i := 1; i < len(rows); i++ {
			k.log.count("skips checked", 1)
			if before := rows[i-1]; before.CreatedAt.Before(rows[i].CreatedAt) && before.EndedAt.After(rows[i].CreatedAt) {
				k.fault("overlap", id, nanos(rows[i].CreatedAt), "was let in while another one was unfinished: %s, and before %s", row(rows[i]), row(before))
			}
		}
	}
}
