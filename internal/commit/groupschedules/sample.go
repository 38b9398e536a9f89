package groupschedules

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner/simulate"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

const (
	// mostSimulated is how many schedules a simulation gets. It can count a week of so many hourly ones.
	mostSimulated = 5_000
	// namesPerView is about how many names of groups one view of the state reads.
	namesPerView = 10_000
)

// A Filter decides about a schedule that stands for so many groups. next returns its first due time after a time.
type Filter = func(next func(time.Time) (time.Time, bool), groups int) bool

// A Sampler reads the schedules of groups for a simulation.
type Sampler struct {
	Source    bridge.Source
	Jobs      bridge.JobFilter // whose schedules it reads; nil: those of all jobs
	Skips     Filter           // may be nil
	Schedules *schedule.Cache
}

// AddTo gives jobs the schedules of their groups. The jobs share mostSimulated. Those with few schedules come first, and
// leave the rest of their shares to the others.
func (s Sampler) AddTo(ctx context.Context, jobs []simulate.Job) (err error) {
	var scheduled []*simulate.Job
	for i := range jobs {
		j := &jobs[i]
		if j.Schedules, err = s.count(j.ID); err != nil {
			return err
		}
		if j.HasGroupRuns() {
			scheduled = append(scheduled, j)
		}
	}
	slices.SortStableFunc(scheduled, func(a, b *simulate.Job) int { return cmp.Compare(a.Schedules, b.Schedules) })
	budget := mostSimulated
	for i, j := range scheduled {
		share := max(1, budget/(len(scheduled)-i))
		if err := s.sample(ctx, j, (j.Schedules+share-1)/share); err != nil {
			return err
		}
		budget -= min(share, j.Schedules)
	}
	return nil
}

// count returns how many groups of a job have a schedule, 0 for a job that Jobs leaves out.
func (s Sampler) count(job string) (n int, err error) {
	err = s.Source.View(func(r *store.Reader) error {
		state, err := r.Schedule(job)
		n = int(state.GetGroupSchedules())
		return err
	})
	if n == 0 || s.Jobs == nil {
		return n, err
	}
	if allowed, err := s.Jobs(job); !allowed {
		return 0, err
	}
	return n, nil
}

// sample gives a job one schedule out of each block of groups. A fixed place in the block could follow a pattern in the
// names, so the place is random, but the same in each call.
func (s Sampler) sample(ctx context.Context, j *simulate.Job, blockSize int) error {
	j.Sampled = blockSize > 1
	random := rand.New(rand.NewPCG(1, 1))
	after := ""
	pages := ledger.Pages(ctx, s.Source, func(r *store.Reader) (picked []simulate.GroupSchedule, more bool, err error) {
		names, err := r.ScheduledGroups(j.ID, after, blockSize*max(1, namesPerView/blockSize))
		for block := range slices.Chunk(names, blockSize) {
			after = block[len(block)-1]
			g, err := s.read(r, j.ID, block[random.IntN(len(block))])
			if err != nil {
				return nil, false, err
			}
			if g != nil {
				g.Weight = len(block)
				picked = append(picked, *g)
			}
		}
		return picked, len(names) > 0, err
	})
	for g, err := range pages {
		if err != nil {
			return err
		}
		if s.Skips == nil || !s.Skips(g.Schedule.Next, g.Weight) {
			j.Groups = append(j.Groups, g)
		}
	}
	return nil
}

// read returns the schedule of a group, nil if it gets no runs.
func (s Sampler) read(r *store.Reader, job, group string) (*simulate.GroupSchedule, error) {
	g, err := r.GroupSchedule(job, group)
	if g == nil || g.Removed {
		return nil, err
	}
	if pause, err := r.GroupPause(job, group); pause != nil || err != nil {
		return nil, err
	}
	sched, err := s.Schedules.Get(g.Timing.Schedule, store.SeriesID(job, group))
	if err != nil {
		return nil, nil //nolint:nilerr // the planner cannot run it either, and reports that
	}
	return &simulate.GroupSchedule{
		Group: group, Schedule: sched, OnlyDates: store.Owes(nil, g.Timing.Schedule, g.Timing.FixedDelay), Runs: int(g.State.Runs),
		LastDue: timeOf(g.State.LastDue), NextDue: timeOf(g.State.NextDue), UpdatedAt: timeOf(g.Timing.Since),
	}, nil
}

func timeOf(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}
