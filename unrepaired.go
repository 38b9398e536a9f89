package chronos

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

const (
	// unrepairedFor is how long a failure counts against its job.
	unrepairedFor = 24 * time.Hour
	// A count of more than manyFailures is reused for reuseFailuresFor. So dashboards and scrapes do not add to the
	// load of a large outage.
	manyFailures     = 10_000
	reuseFailuresFor = 10 * time.Second
)

// JobFailures describes the unrepaired failures of a job.
type JobFailures struct {
	Count   int
	Last    string    // the ID of the execution that has ended last
	LastEnd time.Time // its end
}

// UnrepairedFailures returns the unrepaired failures by the IDs of their jobs: of one job, or of all if job is "".
// Jobs that have none are left out, and so are deleted jobs.
//
// An unrepaired failure is an execution in StageFailed that has ended within the last 24 hours. A later success of
// its job does not repair it. Redrive does, unless it fails again, and so does a later trigger with Replace.
//
// The cost depends on the number of these failures. Above 10,000 of them in all jobs together, the result may be
// 10 seconds old.
func (s *Scheduler) UnrepairedFailures(ctx context.Context, job string) (map[string]JobFailures, error) {
	if job != "" {
		if err := checkID("job", job); err != nil {
			return nil, err
		}
	}
	shared, err := s.sharedUnrepaired(ctx, job, bridge.ScopeOf(ctx).Bounds)
	return maps.Clone(shared), err
}

// unrepairedCounts keeps the results of readUnrepaired that were costly.
type unrepairedCounts struct {
	mu   sync.Mutex
	kept map[string]unrepairedCount // by the job that was asked for; "" is all, and newestOnly the newest of all
}

// newestOnly is no ID of a job. It stands for a result that bridge.Bounds has cut.
const newestOnly = "*"

type unrepairedCount struct {
	byJob map[string]JobFailures
	at    time.Time
}

// fresh returns a recent result for a job, or for all if job is "". It returns nil if there is none.
func (c *unrepairedCounts) fresh(job string) map[string]JobFailures {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.kept, func(_ string, one unrepairedCount) bool { return time.Since(one.at) >= reuseFailuresFor })
	all, hasAll := c.kept[""]
	if job == "" || job == newestOnly || !hasAll {
		return c.kept[job].byJob
	}
	if failures, ok := all.byJob[job]; ok {
		return map[string]JobFailures{job: failures}
	}
	return map[string]JobFailures{}
}

func (c *unrepairedCounts) keep(job string, byJob map[string]JobFailures) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept == nil {
		c.kept = map[string]unrepairedCount{}
	}
	c.kept[job] = unrepairedCount{byJob, time.Now()}
}

// sharedUnrepaired returns the unrepaired failures of a job, or of all. The caller must not change the map.
func (s *Scheduler) sharedUnrepaired(ctx context.Context, job string, bounds *bridge.Bounds) (map[string]JobFailures, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if bounds == nil || job != "" { // the failures of one job are always complete
		bounds = &bridge.Bounds{}
	}
	if byJob := s.unrepaired.fresh(job); byJob != nil && (bounds.Failures == 0 || len(byJob) <= bounds.Failures) {
		return byJob, nil
	}
	if byJob := s.unrepaired.fresh(newestOnly); byJob != nil && bounds.Failures > 0 {
		bounds.FailuresCut = true
		return byJob, nil
	}
	var ofOthers bridge.PassedEntries
	byJob, read, err := s.readUnrepaired(ctx, job, bounds.Failures, &ofOthers)
	if bounds.Failures > 0 && read > bounds.Failures {
		job, bounds.FailuresCut = newestOnly, true
	}
	if err == nil && read+ofOthers.Passed > manyFailures {
		s.unrepaired.keep(job, byJob)
	}
	return byJob, err
}

// failureEnd is a recent failure.
type failureEnd struct {
	exec string
	at   int64
}

// readUnrepaired reads the unrepaired failures of a job, or of all. read is how many failures it has looked at. Unless
// most is 0, it takes only so many of the newest; read is then higher if there are more.
func (s *Scheduler) readUnrepaired(ctx context.Context, job string, most int, passed *bridge.PassedEntries) (byJob map[string]JobFailures, read int, err error) {
	selected, err := Query{Job: job, Stage: StageFailed, EndedFrom: s.now().Add(-unrepairedFor)}.ledger()
	if err != nil {
		return nil, 0, err
	}
	selected.Passed = passed
	selected.WithoutRecords = true
	ends := map[string][]failureEnd{}
	for row, err := range ledger.Executions(ctx, s.source(), selected) {
		if err != nil {
			return nil, 0, err
		}
		if read++; most > 0 && read > most {
			break
		}
		ends[row.Job] = append(ends[row.Job], failureEnd{row.Exec, row.EndedAt})
	}
	byJob = make(map[string]JobFailures, len(ends))
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(ends)), ledger.PageSize) {
		if err := s.begin(ctx); err != nil {
			return nil, 0, err
		}
		if err := s.view(func(r *store.Reader) error { return addUnrepaired(r, ids, ends, byJob) }); err != nil {
			return nil, 0, err
		}
	}
	return byJob, read, nil
}

// addUnrepaired adds the failures of some jobs to byJob. It leaves out those of a deleted job, even if a new one
// has its ID, because nobody can redrive them.
func addUnrepaired(r *store.Reader, ids []string, ends map[string][]failureEnd, byJob map[string]JobFailures) error {
	for _, id := range ids {
		rec, err := r.Job(id)
		if err != nil {
			return err
		}
		if rec == nil || rec.Deleted {
			continue
		}
		own, err := withoutSuperseded(r, id, slices.DeleteFunc(ends[id], func(e failureEnd) bool { return e.at < rec.CreatedAt }))
		if err != nil {
			return err
		}
		if len(own) > 0 {
			last := slices.MaxFunc(own, func(a, b failureEnd) int { return cmp.Compare(a.at, b.at) })
			byJob[id] = JobFailures{Count: len(own), Last: store.JoinID(id, last.exec), LastEnd: timeFrom(last.at)}
		}
	}
	return nil
}

// withoutSuperseded removes the failures of a job that a trigger with Replace has followed. Only their records say so,
// and the job says when that last happened.
func withoutSuperseded(r *store.Reader, job string, ends []failureEnd) (kept []failureEnd, _ error) {
	st, err := r.Schedule(job)
	if err != nil || st.GetLastSuperseded() == 0 {
		return ends, err
	}
	for _, e := range ends {
		if e.at <= st.LastSuperseded {
			if x, err := r.Execution(job, e.exec); err != nil {
				return nil, err
			} else if x.GetSuperseded() {
				continue
			}
		}
		kept = append(kept, e)
	}
	return kept, nil
}
