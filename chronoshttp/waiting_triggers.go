package chronoshttp

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// firstTriggers returns the first n waiting triggers of a job.
func (c *call) firstTriggers(job string, n int) (out []apijson.WaitingTrigger, err error) {
	for t, err := range c.sched().WaitingTriggers(c.ctx, job) {
		if err != nil || len(out) == n {
			return out, err
		}
		out = append(out, apijson.WaitingTrigger(t))
	}
	return out, nil
}

// triggerBudget is how many waiting triggers a simulation reads.
const triggerBudget = 100_000

// triggerLoad is when the waiting triggers of some jobs start.
type triggerLoad struct {
	total   int
	minutes map[int64]int // by Unix minute
	jobs    map[string]*apijson.SimulatedJob
	// countedTo has the jobs whose share of the budget was too small, with the first time that is not counted in full.
	countedTo map[string]time.Time
}

// readTriggerLoad counts the waiting triggers of jobs that start in the window of a simulation, if it asks for them.
// The jobs share a budget. Those with few triggers come first, and leave the rest of their shares to the others.
func (c *call) readTriggerLoad(body apijson.Simulate, jobs []chronos.Job, budget int) (triggerLoad, error) {
	load := triggerLoad{minutes: map[int64]int{}, jobs: map[string]*apijson.SimulatedJob{}, countedTo: map[string]time.Time{}}
	var waiting []*chronos.Job
	for i := range jobs {
		if st := &jobs[i].State; body.Triggers && st.Triggers > 0 && (!st.Paused || !st.PausedUntil.IsZero()) {
			waiting = append(waiting, &jobs[i])
		}
	}
	slices.SortStableFunc(waiting, func(a, b *chronos.Job) int { return cmp.Compare(a.State.Triggers, b.State.Triggers) })
	for i, j := range waiting {
		share := max(1, budget/(len(waiting)-i))
		read := 0
		for t, err := range c.sched().WaitingTriggers(c.ctx, j.ID) {
			if err != nil {
				return load, err
			}
			if t.At.Before(j.State.PausedUntil) { // the pause holds it
				t.At = j.State.PausedUntil
			}
			if !t.At.Before(body.To) {
				break
			}
			if read == share {
				load.countedTo[j.ID] = slices.MaxFunc([]time.Time{t.At, body.From}, time.Time.Compare)
				break
			}
			read++
			if !t.At.Before(body.From) {
				load.add(j.ID, t.At)
			}
		}
		budget -= read
	}
	return load, nil
}

func (l *triggerLoad) add(job string, at time.Time) {
	l.total++
	l.minutes[at.Unix()/60]++
	line := l.jobs[job]
	if line == nil {
		line = &apijson.SimulatedJob{}
		l.jobs[job] = line
	}
	line.Triggers++
	if len(line.First) < maxFirstDue {
		line.First = append(line.First, at)
	}
}

// addedToMinutes returns the minutes of a simulation with the triggers among what is due.
func (l *triggerLoad) addedToMinutes(scheduled []chronos.SimulatedMinute) (out []chronos.SimulatedMinute) {
	due := maps.Clone(l.minutes)
	for _, m := range scheduled {
		due[m.At.Unix()/60] += m.Due
	}
	for _, minute := range slices.Sorted(maps.Keys(due)) {
		out = append(out, chronos.SimulatedMinute{At: time.Unix(minute*60, 0).UTC(), Due: due[minute]})
	}
	return out
}

// addTo adds the triggers to the jobs and the total of a simulation.
func (l *triggerLoad) addTo(out *apijson.Simulation) {
	out.Total += l.total
	out.Triggers = l.total
	for i := range out.Jobs {
		line := &out.Jobs[i]
		if to, cut := l.countedTo[line.ID]; cut {
			out.Complete = false
			out.CountedTo = earlierEnd(out.CountedTo, to)
			line.CountedTo = earlierEnd(line.CountedTo, to)
		}
		if waiting := l.jobs[line.ID]; waiting != nil {
			line.Count += waiting.Triggers
			line.Triggers = waiting.Triggers
			line.First = slices.SortedFunc(slices.Values(slices.Concat(line.First, waiting.First)), time.Time.Compare)[:min(maxFirstDue, len(line.First)+len(waiting.First))]
		}
	}
	slices.SortStableFunc(out.Jobs, func(a, b apijson.SimulatedJob) int { return cmp.Compare(b.Count, a.Count) })
}

// earlierEnd returns the earlier of two ends. The first is zero if there is none.
func earlierEnd(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
