package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

// failoverDefault kills leaders of a cluster with the default timers. Its jobs skip a due time
// while they are unfinished, so an execution on the dead node has to wait for the node's lease to
// end.
func failoverDefault(c *child) error { return c.failover(chronos.OverlapSkip, nil) }

// failoverAllowAll does the same with jobs that may overlap, so none of them has to wait for the
// lease.
func failoverAllowAll(c *child) error { return c.failover(chronos.OverlapAllowAll, nil) }

// failoverShortLease does the same as failoverDefault with the shortest timers that are allowed.
func failoverShortLease(c *child) error {
	return c.failover(chronos.OverlapSkip, map[string]string{"heartbeat": "100ms", "lease": "1s"})
}

// starts are all that the nodes told of.
type starts struct {
	mu  sync.Mutex
	all []message
}

// since returns the reports of handlers that started at or after a time, in order of arrival. Reports
// of several processes arrive slightly out of order, so the backward search goes two seconds further.
func (s *starts) since(unixNano int64) []message {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := len(s.all)
	for i > 0 && s.all[i-1].Values["at"] >= unixNano-int64(2*time.Second) {
		i--
	}
	var out []message
	for _, m := range s.all[i:] {
		if m.Values["at"] >= unixNano {
			out = append(out, m)
		}
	}
	return out
}

// collectFrom diverts a node's reports of handler starts into s. It replaces p.messages by a channel
// that carries all other messages.
func (s *starts) collectFrom(p *process) {
	rest := make(chan message, 1024)
	go func(from chan message) {
		defer close(rest)
		for m := range from {
			if m.Kind == "start" {
				s.mu.Lock()
				s.all = append(s.all, m)
				s.mu.Unlock()
				continue
			}
			rest <- m
		}
	}(p.messages)
	p.messages = rest
}

// staggeredJobs returns jobs that are due once a second each, spread over the second. anchors has
// one due time of each.
func staggeredJobs(n int, overlap chronos.Overlap) (jobs []chronos.Job, anchors map[string]time.Time) {
	base := time.Now().Truncate(time.Second)
	anchors = map[string]time.Time{}
	for i := range n {
		j := chronos.Job{ID: jobName(i), Handler: "noop", Overlap: overlap}
		anchors[j.ID] = base.Add(time.Duration(i) * time.Second / time.Duration(n))
		j.Schedule = chronos.Every(time.Second).Anchor(anchors[j.ID])
		jobs = append(jobs, j)
	}
	return jobs, anchors
}

// failover starts three nodes, and kills the leader at random moments, again and again. It measures
// how long it takes until every job fires again.
func (c *child) failover(overlap chronos.Overlap, args map[string]string) error {
	jobs, anchors := staggeredJobs(c.Settings.Sizes.KillJobs, overlap)
	jobsJSON, err := json.Marshal(jobs)
	if err != nil {
		return err
	}
	nodeArgs := map[string]string{"starts": "yes", "jobs": string(jobsJSON)} // the nodes report each handler start
	maps.Copy(nodeArgs, args)
	t, err := c.newTeam(3, nodeArgs)
	if err != nil {
		return err
	}
	defer t.end()
	f := &failover{c: c, team: t, starts: &starts{}, anchorByJob: anchors}
	for i := range t.nodes {
		f.starts.collectFrom(t.nodes[i])
	}
	for i := range t.nodes {
		if _, err := t.nodes[i].await("ready", time.Minute); err != nil {
			return err
		}
	}
	leader, err := t.leader()
	if err != nil {
		return err
	}
	if _, err := t.ask(leader, "jobs", "put", time.Minute); err != nil { // the leader puts the jobs, and answers "put"
		return err
	}
	for range c.Settings.Sizes.Kills {
		if err := f.kill(); err != nil {
			return err
		}
	}
	f.report(len(jobs))
	return nil
}

type failover struct {
	c           *child
	team        *team
	starts      *starts
	anchorByJob map[string]time.Time

	untilFirstFired, untilAllFired, maxDelays []time.Duration
	firedAgain, overASecondLate               int
}

// kill kills the leader, and waits until each job has fired for a due time after that. Then it
// starts the killed node again.
func (f *failover) kill() error {
	if err := f.awaitSteady(); err != nil {
		return err
	}
	time.Sleep(rand.N(time.Second)) // vary where the kill falls between due times
	leader, err := f.team.leader()
	if err != nil {
		return err
	}
	dead := time.Now()
	f.team.nodes[leader].kill()
	fired, err := f.awaitFires(dead, 30*time.Second)
	if err != nil {
		return err
	}
	f.noteRecovery(dead, fired)
	if err := f.team.launch(leader); err != nil {
		return err
	}
	f.starts.collectFrom(f.team.nodes[leader])
	_, err = f.team.nodes[leader].await("ready", time.Minute)
	return err
}

// awaitSteady waits until all jobs have fired within the last 1.5 s. It fails after about 30 s.
func (f *failover) awaitSteady() error {
	for range 600 {
		seen := map[string]bool{}
		for _, m := range f.starts.since(time.Now().Add(-1500 * time.Millisecond).UnixNano()) {
			seen[m.Text] = true // Text is the job's ID
		}
		if len(seen) == len(f.anchorByJob) {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
	return fmt.Errorf("the jobs do not fire steadily")
}

// awaitFires waits until each job has started for a due time after the leader's death. It returns
// the first such start of each job.
func (f *failover) awaitFires(dead time.Time, limit time.Duration) (map[string]message, error) {
	for time.Since(dead) < limit {
		fired := map[string]message{}
		for _, m := range f.starts.since(dead.UnixNano()) {
			job := m.Text
			if _, ok := fired[job]; !ok && m.Values["due"] >= dead.UnixNano() {
				fired[job] = m
			}
		}
		if len(fired) == len(f.anchorByJob) {
			return fired, nil
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil, fmt.Errorf("not all jobs have fired within %v of a leader's death", limit)
}

// noteRecovery records one failover: the time from the leader's death until the first job and until
// all jobs fired again, and the longest delay of a job. fired has each job's first start after the
// death.
func (f *failover) noteRecovery(killedAt time.Time, fired map[string]message) {
	untilFirst, untilAll, maxDelay := time.Hour, time.Duration(0), time.Duration(0)
	for job, m := range fired {
		at := time.Unix(0, m.Values["at"])
		anchor := f.anchorByJob[job]                                                // one due time; the others are whole seconds apart
		due := anchor.Add(killedAt.Sub(anchor).Truncate(time.Second) + time.Second) // the first after the death
		f.firedAgain++
		if at.Sub(due) > time.Second {
			f.overASecondLate++
		}
		untilFirst, untilAll, maxDelay = min(untilFirst, at.Sub(killedAt)), max(untilAll, at.Sub(killedAt)), max(maxDelay, at.Sub(due))
	}
	f.untilFirstFired, f.untilAllFired, f.maxDelays = append(f.untilFirstFired, untilFirst), append(f.untilAllFired, untilAll), append(f.maxDelays, maxDelay)
}

// report adds the figures over all leader kills: how long the jobs took to fire again, and the
// percentage that started over a second late ("held"). It checks that every job fired again after
// each kill.
func (f *failover) report(jobs int) {
	c := f.c
	c.addPercentiles("all ", f.untilAllFired, 0.5, 1)
	c.addPercentiles("late ", f.maxDelays, 0.5, 1)
	c.addPercentiles("first ", f.untilFirstFired, 0.5, 1)
	c.addFigure("held", 100*float64(f.overASecondLate)/float64(f.firedAgain), "%")
	c.note("all: from the death to the first start of the last job, for a due time after the death (that takes up to a second by itself)")
	c.note("late: how long after its first due time since the death the latest job started; held: jobs that missed that due time")
	c.checkCount("jobs that fired again, over all kills", c.minusSimulatedLoss(int64(f.firedAgain)), int64(jobs*c.Settings.Sizes.Kills))
}
