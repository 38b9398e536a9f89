package chronos

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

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
// its job does not repair it. Redrive does, unless it fails again.
//
// The cost depends on the number of these failures. Above 10,000 of them in all jobs together, the result may be
// 10 seconds old.
func (s *Scheduler) UnrepairedFailures(ctx context.Context, job string) (map[string]JobFailures, error) {
	if job != "" {
		if err := checkID("job", job); err != nil {
			return nil, err
		}
	}
	shared, err := s.sharedUnrepaired(ctx, job)
	return maps.Clone(shared), err
}

// unrepairedCounts keeps the results of readUnrepaired that were costly.
type unrepairedCounts struct {
	mu   sync.Mutex
	kept map[string]unrepairedCount // by the job that was asked for; "" is all
}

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
	if job == "" || !hasAll {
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
func (s *Scheduler) sharedUnrepaired(ctx context.Context, job string) (map[string]JobFailures, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if byJob := s.unrepaired.fresh(job); byJob != nil {
		return byJob, nil
	}
	var ofOthers ledger.PassedEntries
	byJob, read, err := s.readUnrepaired(ledger.CountPassed(ctx, &ofOthers), job)
	if err == nil && read+ofOthers.Passed > manyFailures {
		s.unrepaired.keep(job, byJob)
	}
	return byJob, err
}

// endsOfJob are the recent failures under one job ID.
type endsOfJob struct {
	all  []int64
	last ledger.Row
}

// readUnrepaired reads the unrepaired failures of a job, or of all. read is how many failures it has looked at.
func (s *Scheduler) readUnrepaired(ctx context.Context, job string) (byJob map[string]JobFailures, read int, err error) {
	selected, err := Query{Job: job, Stage: StageFailed, EndedFrom: s.now().Add(-unrepairedFor)}.ledger()
	if err != nil {
		return nil, 0, err
	}
	selected.WithoutRecords = true
	ends := map[string]*endsOfJob{}
	for row, err := range ledger.Executions(ctx, s.source(), selected) {
		if err != nil {
			return nil, 0, err
		}
		e := ends[row.Job]
		if e == nil {
			e = &endsOfJob{}
			ends[row.Job] = e
		}
		if e.all, read = append(e.all, row.EndedAt), read+1; row.EndedAt > e.last.EndedAt {
			e.last = ledger.Row{ID: row.ID, EndedAt: row.EndedAt}
		}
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
func addUnrepaired(r *store.Reader, ids []string, ends map[string]*endsOfJob, byJob map[string]JobFailures) error {
	for _, id := range ids {
		rec, err := r.Job(id)
		if err != nil {
			return err
		}
		if rec == nil || rec.Deleted {
			continue
		}
		e := ends[id]
		if own := slices.DeleteFunc(e.all, func(at int64) bool { return at < rec.CreatedAt }); len(own) > 0 {
			byJob[id] = JobFailures{Count: len(own), Last: e.last.ID, LastEnd: timeFrom(e.last.EndedAt)}
		}
	}
	return nil
}
