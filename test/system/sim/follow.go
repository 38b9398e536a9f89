package sim

import (
	"context"
	"errors"

	"github.com/chronos-go/chronos"
)

// followPlans returns two jobs that run when executions of another job end. One runs once for all
// ends that have accumulated, the other once for each. They are put before the jobs they follow, so
// that they miss no end.
func (w *world) followPlans() []*plan {
	unit := w.profile.Unit
	return []*plan{
		{Job: "fixed/digest", Follow: "fixed/00", Work: work{Max: 4 * unit}},
		{Job: "fixed/follower", Follow: "fixed/05", Each: true, Work: work{Max: unit / 4}},
	}
}

func (p *plan) follow() chronos.Follow {
	if p.Follow == "" {
		return chronos.Follow{}
	}
	return chronos.Follow{Job: p.Follow, On: chronos.FollowAny, Each: p.Each}
}

// readParents runs in the handler of a job that follows another job. It lists the parents of x, the
// executions whose ends caused x. There must be x.Parents of them, and none twice in a row.
func (p *proc) readParents(ctx context.Context, x chronos.Execution) {
	count := 0
	var previous chronos.Parent
	for parent, err := range chronos.Parents(ctx) {
		if err != nil {
			if ctx.Err() == nil && !p.killed() && !errors.Is(err, chronos.ErrClosed) {
				p.w.log.violation("follow", x.Job, now(), "the parents of %s cannot be read: %v", x.ID, err)
			}
			return
		}
		if parent.ID == previous.ID && parent.EndedAt.Equal(previous.EndedAt) {
			p.w.log.violation("follow", x.Job, now(), "%s follows %s twice", x.ID, parent.ID)
		}
		previous = parent
		count++
	}
	if count != x.Parents {
		p.w.log.violation("follow", x.Job, now(), "%s follows %d executions, and finds %d", x.ID, x.Parents, count)
	}
}

// checkFollow checks a job that runs after the executions of another job (p.Follow). Each of its
// records counts, in Parents, the ends that caused it. The sum must equal the other job's ended
// executions, plus at most one for each rerun (redrive).
func (k *checker) checkFollow(id string, dump *jobDump) {
	if len(dump.versions) == 0 {
		return
	}
	p := k.planOf(dump, 1)
	if p == nil || p.Follow == "" || k.jobs[p.Follow] == nil {
		return
	}
	ends, redrives, counted := 0, 0, 0
	for _, r := range k.jobs[p.Follow].records {
		if r.Ran() && r.Final() {
			ends++
		}
	}
	for _, c := range k.byJob[p.Follow] {
		if c.op == "redrive" {
			redrives++
		}
	}
	for _, r := range dump.records {
		counted += r.Parents
	}
	if k.log.count("ends followed", counted); counted < ends || counted > ends+redrives {
		k.violation("follow", id, 0, "counts %d ends of %s: %d executions have ended, and %d were run again", counted, p.Follow, ends, redrives)
	}
}
