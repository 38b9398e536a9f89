package sim

import (
	"context"
	"errors"

	"github.com/chronos-go/chronos"
)

// followPlans are jobs that follow fixed ones. They are put before those, so that they follow
// each of their ends.
func (w *world) followPlans() []*plan {
	u := w.pro.Unit
	return []*plan{
		{Job: "fixed/digest", Follow: "fixed/00", Work: work{Max: 4 * u}},
		{Job: "fixed/follower", Follow: "fixed/05", Each: true, Work: work{Max: u / 4}},
	}
}

func (p *plan) follow() chronos.Follow {
	if p.Follow == "" {
		return chronos.Follow{}
	}
	return chronos.Follow{Job: p.Follow, On: chronos.FollowAny, Each: p.Each}
}

// readParents reads, in a handler, all executions that its own execution follows, and checks their
// number.
func (p *proc) readParents(ctx context.Context, x chronos.Execution) {
	n := 0
	var last chronos.Parent
	for one, err := range chronos.Parents(ctx) {
		if err != nil {
			if ctx.Err() == nil && !p.killed() && !errors.Is(err, chronos.ErrClosed) {
				p.w.log.fault("follow", x.Job, now(), "the parents of %s cannot be read: %v", x.ID, err)
			}
			return
		}
		if one.ID == last.ID && one.EndedAt.Equal(last.EndedAt) {
			p.w.log.fault("follow", x.Job, now(), "%s follows %s twice", x.ID, one.ID)
		}
		last = one
		n++
	}
	if n != x.Parents {
		p.w.log.fault("follow", x.Job, now(), "%s follows %d executions, and finds %d", x.ID, x.Parents, n)
	}
}

// checkFollow checks that the job which follows another one has counted each end of that one's
// executions once. An execution that was run again may have ended several times.
func (k *checker) checkFollow(id string, j *jobDump) {
	if len(j.versions) == 0 {
		return
	}
	p := k.planOf(j, 1)
	if p == nil || p.Follow == "" || k.jobs[p.Follow] == nil {
		return
	}
	ends, again, counted := 0, 0, 0
	for _, r := range k.jobs[p.Follow].rows {
		if r.Ran() && r.Final() {
			ends++
		}
	}
	for _, c := range k.byJob[p.Follow] {
		if c.op == "redrive" {
			again++
		}
	}
	for _, r := range j.rows {
		counted += r.Parents
	}
	if k.log.count("ends followed", counted); counted < ends || counted > ends+again {
		k.fault("follow", id, 0, "counts %d ends of %s: %d executions have ended, and %d were run again", counted, p.Follow, ends, again)
	}
}
