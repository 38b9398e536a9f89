package chronoshttp

import (
	"cmp"
	"math/bits"
	"slices"
	"sync"

	"github.com/chronos-go/chronos/internal/caution"
	"github.com/chronos-go/chronos/internal/ledger"
)

// stratum is a sample of the jobs of one kind of work, or of several.
type stratum struct {
	level int // it has each job with a chance of 1 in 2^level
	ids   []string
	jobs  int // of how many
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
	s.ids = slices.Clone(slices.DeleteFunc(s.ids, func(id string) bool { return levelOf(id) < s.level }))
}

// sampleJobs picks at most so many of the jobs that the caller may read. It thins the largest kinds first, so the one
// nightly report stays beside a million digests. It returns a stratum for each level, the lowest first.
func (c *call) sampleJobs(most int) ([]*stratum, error) {
	lists, err := ledger.JobsByKind(c.ctx, caution.SourceOf(c.sched()))
	if err != nil {
		return nil, err
	}
	var strata []*stratum
	kept, readsAll := 0, sync.OnceValue(func() bool { return c.canRead(AllJobs) })
	for _, list := range lists {
		s := &stratum{}
		strata = append(strata, s)
		for id, err := range list {
			if err != nil {
				return nil, err
			}
			picked := levelOf(id) >= s.level
			if (picked || !readsAll()) && !c.canRead(id) {
				continue
			}
			if s.jobs++; picked {
				s.ids, kept = append(s.ids, id), kept+1
			}
			for kept > most {
				largest := slices.MaxFunc(strata, func(a, b *stratum) int { return cmp.Compare(len(a.ids), len(b.ids)) })
				kept -= len(largest.ids)
				largest.thin()
				kept += len(largest.ids)
			}
		}
	}
	return byLevel(strata), nil
}

// byLevel joins the strata that have the same level. There is always one of level 0.
func byLevel(strata []*stratum) []*stratum {
	slices.SortStableFunc(strata, func(a, b *stratum) int { return cmp.Compare(a.level, b.level) })
	out := []*stratum{{}}
	for _, s := range strata {
		if last := out[len(out)-1]; last.level == s.level {
			last.ids, last.jobs = append(last.ids, s.ids...), last.jobs+s.jobs
		} else {
			out = append(out, s)
		}
	}
	return out
}
