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
	until := time.Now().Add(randomDuration(c.rand, c.w.profile.Unit, 20*c.w.profile.Unit))
	return c.call("pause", job, "until "+formatTime(until.UnixNano()), func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
		return nil, s.PauseWith(ctx, job, chronos.PauseOptions{Until: until, Note: "simulated"})
	})
}

// skipRun reads a job's next due time from a random node, and calls SkipRun for it. It saves that
// time in the logged call, so that checkSkipRun can verify the skip.
func (c *caller) skipRun(job string) *call {
	return c.call("skip", job, "", func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
		got, err := s.Get(ctx, job)
		if err != nil {
			return nil, err
		}
		due := got.State.NextDue
		if due.IsZero() {
			return nil, fmt.Errorf("%w: it has no next run", chronos.ErrConflict)
		}
		saveDue := func() { logged.expect = uint64(nanos(due)) }
		return saveDue, s.SkipRun(ctx, job, due)
	})
}

// checkSkipRun checks that no attempt started for a due time that an acknowledged SkipRun had
// skipped. It ignores skips that a Resume may have undone.
func (k *checker) checkSkipRun(id string, dump *jobDump) {
	for _, c := range k.byJob[id] {
		if c.op != "skip" || !c.acked() || k.mayHaveResumed(id, c) {
			continue
		}
		k.log.count("skipped runs checked", 1)
		skippedDue := c.expect
		for _, r := range dump.records {
			if r.Origin == chronos.OriginSchedule && uint64(nanos(r.Due)) == skippedDue && r.Attempt > 0 {
				k.violation("skip", id, nanos(r.Due), "%s skipped this run, and it took place: %s", c.id, formatRecord(r))
			}
		}
	}
}

// mayHaveResumed reports whether a Resume may have taken effect after a skip, which it ends.
func (k *checker) mayHaveResumed(id string, skip *call) bool {
	return slices.ContainsFunc(k.byJob[id], func(c *call) bool {
		return c.op == "resume" && (c.end >= skip.begin || c.uncertain || c.endPos == 0)
	})
}

// checkOverlapSkips checks the default overlap policy: no scheduled execution may run that was
// created while the previous one was unfinished. It ignores edited jobs, whose policy may have
// changed.
func (k *checker) checkOverlapSkips(id string, dump *jobDump) {
	p := k.planOf(dump, 1)
	if len(dump.versions) != 1 || p == nil || p.Overlap != "" || p.After > 0 {
		return
	}
	byTarget := map[string][]chronos.Execution{} // a job for every node applies the policy per node
	for _, r := range dump.records {
		if r.Origin == chronos.OriginSchedule && r.Ran() && !k.redriven[r.ID] {
			byTarget[r.Target] = append(byTarget[r.Target], r)
		}
	}
	for _, rows := range byTarget {
		slices.SortFunc(rows, func(a, b chronos.Execution) int { return cmp.Compare(nanos(a.CreatedAt), nanos(b.CreatedAt)) })
		for i := 1; i < len(rows); i++ {
			if p.Misfire == chronos.MisfireAll && waitsBehindLateRuns(dump, rows[:i+1]) || waitsBehindInterruptedRun(rows[i], rows[i-1]) {
				continue
			}
			k.log.count("skips checked", 1)
			if previous := rows[i-1]; previous.CreatedAt.Before(rows[i].CreatedAt) && previous.EndedAt.After(rows[i].CreatedAt) {
				k.violation("overlap", id, nanos(rows[i].CreatedAt), "was let in while another one was unfinished: %s, and before %s", formatRecord(rows[i]), formatRecord(previous))
			}
		}
	}
}

// waitsBehindInterruptedRun reports whether a run is late because of an outage that may have held up the previous run, too.
// It then waits, and is not skipped.
func waitsBehindInterruptedRun(run, previous chronos.Execution) bool {
	hadBegun := len(previous.Attempts) > 0 && previous.Attempts[0].Started.Before(run.CreatedAt)
	return run.CreatedAt.Sub(run.Due) > time.Second && hadBegun && !previous.CreatedAt.After(run.Due)
}

// waitsBehindLateRuns reports whether the last of some runs belongs to a catch-up: a due time was recorded late, or has
// waited behind an item or a backfill, and the job has not been idle since.
func waitsBehindLateRuns(dump *jobDump, runs []chronos.Execution) bool {
	last := len(runs) - 1
	first := last
	for first > 0 && !runs[first-1].EndedAt.Before(runs[first].CreatedAt) {
		first--
	}
	return slices.ContainsFunc(dump.records, func(r chronos.Execution) bool {
		if r.Origin != chronos.OriginSchedule {
			return !r.CreatedAt.After(runs[first].CreatedAt) && (!r.Final() || r.EndedAt.After(runs[first].CreatedAt))
		}
		wasLate := r.CreatedAt.Sub(r.Due) > time.Second
		return wasLate && !r.CreatedAt.Before(runs[first].CreatedAt) && !r.CreatedAt.After(runs[last].CreatedAt)
	})
}
