package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// placedPlans returns random jobs that test node labels, running on every node, rate limits and
// concurrency limits. They are never edited.
func (w *world) placedPlans() (out []*plan) {
	r, unit := random(w.seed, "placed"), w.profile.Unit
	// addJob adds a job with a random interval of minUnits to maxUnits, and a random retry delay.
	addJob := func(name string, minUnits, maxUnits int, p plan) {
		p.Job, p.When, p.Initial = "fixed/"+name, []scheduleSpec{{Every: unit * time.Duration(minUnits+r.IntN(maxUnits-minUnits+1))}}, randomDuration(r, unit/10, unit)
		out = append(out, &p)
	}
	work := func(maxDuration time.Duration) work {
		return work{Max: randomDuration(r, maxDuration/4, maxDuration), Out: r.IntN(100)}
	}

	addJob("gpu", 1, 3, plan{Needs: []string{"gpu"}, Overlap: chronos.OverlapAllowAll, Work: work(2 * unit)})
	addJob("both", 2, 4, plan{Needs: placementLabels, Attempts: 3, Work: failing(work(unit))})
	addJob("sticky", 1, 3, plan{Needs: []string{"ssd"}, Sticky: true, Work: work(2 * unit)})

	addJob("each0", 1, 2, plan{EveryNode: true, Work: work(unit)})
	addJob("each1", 2, 4, plan{EveryNode: true, Needs: []string{"gpu"}, Overlap: chronos.OverlapBufferAll, BufferMax: 3, Work: work(5 * unit)})
	overlap := []chronos.Overlap{chronos.OverlapCancelOther, chronos.OverlapTerminateOther, chronos.OverlapAllowAll, chronos.OverlapBufferOne}[r.IntN(4)]
	addJob("each2", 2, 4, plan{EveryNode: true, Overlap: overlap, Delivery: chronos.AtMostOnce, Deadline: 4 * unit, Work: work(4 * unit)})

	for i := range 3 { // three jobs share a rate limit that is about half of what they need
		addJob(fmt.Sprintf("rate.%d", i), 3, 5, plan{Key: "rate", Rate: 4, Per: 12 * unit, Attempts: 3, Work: failing(work(unit))})
	}
	for limit := 1; limit <= 3; limit++ { // three jobs share each concurrency limit
		for i := range 3 {
			overlap := []chronos.Overlap{"", chronos.OverlapBufferOne, chronos.OverlapCancelOther}[r.IntN(3)]
			p := plan{Key: fmt.Sprintf("key%d", limit), Places: limit, Overlap: overlap, Work: work(2 * unit), Priority: r.IntN(3)}
			if i == 1 {
				p.Attempts, p.Work = 3, failing(p.Work)
			}
			if i == 2 {
				p.Overlap, p.Deadline = chronos.OverlapAllowAll, 6*unit
			}
			if r.IntN(3) == 0 {
				p.Delivery = chronos.AtMostOnce
			}
			addJob(fmt.Sprintf("key%d.%d", limit, i), 1, 3, p)
		}
	}
	return out
}

func failing(w work) work {
	w.Fail, w.Later, w.Panic = 40, 5, 3
	return w
}

// randomizePlacement lets some of the jobs that are edited all the time ask for certain nodes, or
// use a concurrency key.
func (c *caller) randomizePlacement(p *plan) {
	if c.rand.IntN(4) == 0 {
		p.Needs = []string{placementLabels[c.rand.IntN(len(placementLabels))]}
	}
	if c.rand.IntN(4) == 0 {
		p.Key, p.Places = p.Job, 1+c.rand.IntN(2)
	}
	switch c.rand.IntN(6) {
	case 0:
		p.Sticky = true
	case 1:
		p.EveryNode = true
	}
}

// placementLabels are the labels that jobs may ask a node for.
var placementLabels = []string{"gpu", "ssd"}

// labelsOf returns the labels of a node, the same at each of its starts. Each node has a random
// zone, and one or all of the labels that jobs ask for. Some node has them all, so that every job
// can run.
func (w *world) labelsOf(name string) map[string]string {
	r := random(w.seed, "labels")
	rank := r.Perm(len(w.founders))
	// The zone is "x" or "y".
	labels := map[string]string{"zone": string(rune('x' + random(w.seed, "zone", name).IntN(2)))}
	founderIndex := slices.Index(w.founders, name)
	for i, label := range placementLabels {
		hasAll := founderIndex < 0 || rank[founderIndex] == 0 // nodes that join later, and one random founder
		if hasAll || rank[founderIndex]%len(placementLabels) == i {
			labels[label] = "yes"
		}
	}
	return labels
}

// hasLabels reports whether a process has the labels that a plan asks for.
func (p *proc) hasLabels(needs []string) bool {
	return !slices.ContainsFunc(needs, func(d string) bool { return p.labels[d] != "yes" })
}
