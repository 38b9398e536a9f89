package faults

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

var clusterLate = flag.Int("cluster-late", 0, "times that the network delivers old requests late in TestClusterLate; 0 skips it")

// lateBound is how long a call may linger after its context has ended, by the comment of ErrUncertain.
const lateBound = 3 * time.Second

// setSwitch gives a job without a schedule one of two states, in one of the ways that a late request can undo.
func (c *child) setSwitch(ctx context.Context, o order) error {
	switch {
	case o.Op == opDescribe:
		_, err := c.scheduler.Put(ctx, chronos.Job{ID: o.Job, Handler: "quiet", Description: fmt.Sprint(o.On)})
		return err
	case o.On:
		return c.scheduler.Pause(ctx, o.Job, "")
	}
	return c.scheduler.Resume(ctx, o.Job)
}

// countSwitches sets a.Count to how many of a job's switches are on.
func (c *child) countSwitches(ctx context.Context, id string, a *answer) error {
	if err := c.scheduler.Sync(ctx); err != nil {
		return err
	}
	job, err := c.scheduler.Get(ctx, id)
	a.Count = btoi(job.State.Paused) + btoi(job.Description == fmt.Sprint(true))
	return err
}

// insist repeats an order until the node has carried it out.
func (c *cluster) insist(m *member, o order) (a answer) {
	c.t.Helper()
	c.eventually(o.Op+" of "+o.Job, time.Minute, func() bool {
		var err error
		a, err = m.ask(o)
		return err == nil
	})
	return a
}

// setSwitches turns both switches of a job on or off.
func (c *cluster) setSwitches(m *member, job string, on bool) {
	c.t.Helper()
	c.insist(m, order{Op: opDescribe, Job: job, On: on})
	c.insist(m, order{Op: opSetPause, Job: job, On: on})
}

// deliverLate cuts a follower off, whose calls then fail. The leader repeats and undoes them, and then the network
// delivers the follower's requests. In odd rounds the caller gives up before Chronos does. It returns how many calls
// were uncertain.
func (c *cluster) deliverLate(round int, rng *rand.Rand) (uncertain int) {
	c.t.Helper()
	leader := c.awaitReady()
	follower := c.members[(slices.Index(c.members, leader)+1+rng.IntN(len(c.members)-1))%len(c.members)]
	job := fmt.Sprint("late/", round)
	c.setSwitches(follower, job, false)
	var patience, pause time.Duration
	if round%2 == 1 {
		patience, pause = time.Duration(100+rng.IntN(900))*time.Millisecond, lateBound
	}
	kind := []string{cutAlone, cutMute}[rng.IntN(2)]
	c.wires.setCuts(blockedDirections(kind, follower.name(), leader.name(), clusterNames)...)
	c.rec.write(event{Kind: "cut", Text: kind, Op: "follower", Node: follower.name()})
	var calls sync.WaitGroup
	var answers [2]answer
	for i, op := range []string{opDescribe, opSetPause} {
		calls.Go(func() { answers[i], _ = follower.ask(order{Op: op, Job: job, On: true, Patience: patience}) })
	}
	calls.Wait()
	time.Sleep(pause)
	c.setSwitches(leader, job, true)
	if on := c.insist(leader, order{Op: opSwitches, Job: job}).Count; on != len(answers) { // the control
		c.t.Errorf("round %d: the test sees the effect of %d calls", round, on)
	}
	c.setSwitches(leader, job, false)
	c.rec.write(event{Kind: "heal"})
	c.wires.setCuts()
	c.awaitReady()
	time.Sleep(time.Second)
	if on := c.insist(follower, order{Op: opSwitches, Job: job}).Count; on > 0 {
		c.t.Errorf("round %d, %s: %d failed calls have undone later ones; they had failed with %q and %q", round, kind, on, answers[0].Err, answers[1].Err)
	}
	return btoi(answers[0].Uncertain) + btoi(answers[1].Uncertain)
}

// TestClusterLate: a network delivers old requests late. No call that has failed takes effect after a later one.
func TestClusterLate(t *testing.T) {
	if *clusterLate == 0 {
		t.Skip("make cluster-ci runs it")
	}
	t.Parallel()
	c := prepare(t, 200)
	c.wire()
	c.openAll()
	w := newCallers(c, clusterPlans(10))
	w.putAll()
	w.start()
	uncertain, rng := 0, random(t)
	for round := range *clusterLate {
		uncertain += c.deliverLate(round, rng)
	}
	if uncertain == 0 {
		t.Error("the network has held back no request")
	}
	t.Logf("%d calls were uncertain", uncertain)
	w.stop()
	c.bringToRest()
	c.examine()
	c.stop()
}
