package chronoshttp

import (
	"cmp"
	"math/bits"
	"slices"
	"sync"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
)

// A stratum is a sample of the jobs of one kind of work, or of several kinds.
type stratum struct {
	level int      // each job is in the sample with a chance of 1 in 2^level
	ids   []string // the jobs in the sample
	jobs  int      // how many jobs the sample stands for
}

// levelOf returns the highest level at which a job is in a sample. It depends on the ID alone, so that each request
// and each node picks the same jobs.
func levelOf(id string) int {
	h := uint64(14695981039346656037) // FNV-1a
	for i := range len(id) {
		h = (h ^ uint64(id[i])) * 1099511628211
	}
	return bits.LeadingZeros64((h ^ h>>32) * 0x9e3779b97f4a7c15) // similar IDs must differ in the high bits
}

// thin drops about half of the sample.
func (s *stratum) thin() {
	s.level++
	s.ids = slices.Clone(slices.DeleteFunc(s.ids, func(id string) bool { return !s.picks(id) }))
}

// picks reports whether a job belongs into the sample.
func (s *stratum) picks(id string) bool { return levelOf(id) >= s.level }

// A jobSample picks a limited number of the jobs that are added to it. It thins the largest strata first, so the one
// nightly report stays beside a million digests.
type jobSample struct {
	limit  int
	picked int // how many IDs the strata have in all
	strata []*stratum
}

func (all *jobSample) newStratum() *stratum {
	s := &stratum{}
	all.strata = append(all.strata, s)
	return s
}

// add counts a job in a stratum, and keeps its ID if the stratum picks it.
func (all *jobSample) add(s *stratum, id string) {
	s.jobs++
	if s.picks(id) {
		s.ids = append(s.ids, id)
		all.picked++
	}
	for all.picked > all.limit {
		largest := slices.MaxFunc(all.strata, func(a, b *stratum) int { return cmp.Compare(len(a.ids), len(b.ids)) })
		all.picked -= len(largest.ids)
		largest.thin()
		all.picked += len(largest.ids)
	}
}

// byLevel joins the strata that have the same level, and returns them by level. The first always has level 0.
func (all *jobSample) byLevel() []*stratum {
	slices.SortStableFunc(all.strata, func(a, b *stratum) int { return cmp.Compare(a.level, b.level) })
	out := []*stratum{{}}
	for _, s := range all.strata {
		if last := out[len(out)-1]; last.level == s.level {
			last.ids = append(last.ids, s.ids...)
			last.jobs += s.jobs
		} else {
			out = append(out, s)
		}
	}
	return out
}

// sampleStoredJobs picks up to limit of the jobs that the caller may read. Each stratum has them by ID.
func (c *call) sampleStoredJobs(limit int) ([]*stratum, error) {
	lists, err := ledger.JobsByKind(c.ctx, bridge.Of(c.sched()).Source)
	if err != nil {
		return nil, err
	}
	sample := jobSample{limit: limit}
	readsAll := sync.OnceValue(func() bool { return c.canRead(AllJobs) })
	for _, list := range lists {
		s := sample.newStratum()
		for id, err := range list {
			if err != nil {
				return nil, err
			}
			// A job that is not picked only adds to totals, which a reader of all jobs may see.
			needsNoCheck := !s.picks(id) && readsAll()
			if needsNoCheck || c.canRead(id) {
				sample.add(s, id)
			}
		}
	}
	strata := sample.byLevel()
	for _, s := range strata {
		slices.Sort(s.ids)
	}
	return strata, nil
}

// sampleNamedJobs checks all jobs that a request names or describes, and picks up to limit of them.
func (c *call) sampleNamedJobs(body apijson.Simulate, limit int) ([]*stratum, error) {
	sample := jobSample{limit: limit}
	needsThinning := len(body.Jobs)+len(body.Drafts) > limit
	byKind := map[string]*stratum{}
	seen := map[string]bool{}
	for _, id := range body.Jobs {
		if err := c.require(Access{Action: ActionRead, Job: id}); err != nil {
			return nil, err
		}
		j, err := c.sched().Get(c.ctx, id)
		if err != nil {
			return nil, err
		}
		if seen[id] {
			return nil, invalid("jobs", "names "+id+" twice")
		}
		seen[id] = true
		kind := "" // a single stratum keeps the order of the request
		if needsThinning {
			kind = j.State.Kind
		}
		if byKind[kind] == nil {
			byKind[kind] = sample.newStratum()
		}
		sample.add(byKind[kind], id)
	}
	drafts := sample.newStratum()
	for _, d := range body.Drafts {
		if _, err := draftToJob(d); err != nil {
			return nil, err
		}
		if seen[d.ID] {
			return nil, invalid("drafts.id", "is "+d.ID+" twice, or is among jobs, too; leave one out")
		}
		seen[d.ID] = true
		sample.add(drafts, d.ID)
	}
	return sample.byLevel(), nil
}
