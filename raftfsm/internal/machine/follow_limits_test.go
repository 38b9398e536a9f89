package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// newFollowing is a scenario with a node and jobs without a schedule, put by ID.
func newFollowing(t *testing.T, jobs map[string]*store.Follow) *scenario {
	s := newScenario(t, 1)
	s.entry(
		&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 10_000, Handlers: []string{"h"}, Features: command.Level}}},
		&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}},
	)
	for _, id := range sortedKeys(jobs) {
		s.putFollower(id, jobs[id])
	}
	return s
}

func (s *scenario) putFollower(id string, follow *store.Follow) {
	s.t.Helper()
	rec, st := s.state(id)
	put := &command.Put{Job: id, BaseVersion: rec.GetVersion(), BaseDue: st.NextDue, Definition: &store.Definition{Handler: "h", Follow: follow}}
	if res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: put}})[0]; !res.Changed {
		s.t.Fatalf("job %s: %v", id, res)
	}
}

// run triggers a job and lets it succeed.
func (s *scenario) run(job string) {
	s.t.Helper()
	s.now += 1_000
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: job, Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "x")}}})
	s.finishAll(job)
}

// finishAll lets the assigned executions of a job succeed.
func (s *scenario) finishAll(job string) (n int) {
	for _, key := range sortedKeys(s.live) {
		if a := s.live[key]; a.Job == job {
			delete(s.live, key)
			s.now += 1_000
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Finish{Finish: &command.Finish{
				Job: job, Execution: a.Exec, Token: a.Execution.Token, Status: store.Status_STATUS_SUCCEEDED, Started: s.now, Ended: s.now,
			}}})
			n++
		}
	}
	return n
}

// pass proposes what an entry asks for when it has left work.
func (s *scenario) pass() {
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}})
}

// TestManyFollowers: one end tells 3,000 jobs in bounded steps. Who begins to follow in between is
// not told, and who stops is.
func TestManyFollowers(t *testing.T) {
	t.Parallel()
	const many = 3_000
	jobs := map[string]*store.Follow{"parent": nil, "zz-later": nil}
	for i := range many {
		jobs[fmt.Sprintf("f-%04d", i)] = &store.Follow{Job: "parent"}
	}
	s := newFollowing(t, jobs)
	s.run("parent")
	last := fmt.Sprintf("f-%04d", many-1)
	s.putFollower("zz-later", &store.Follow{Job: "parent"})
	s.putFollower(last, nil)
	if err := s.audit(); err != nil {
		t.Fatal(err)
	}
	steps := 0
	for ; s.last.More; steps++ {
		if n := len(s.last.Assigned); n > workMax {
			t.Fatalf("one entry starts %d executions", n)
		}
		s.pass()
	}
	if steps < 3 {
		t.Errorf("it took %d more entries: they are too large", steps)
	}
	if len(s.f.followers.closed) != 0 {
		t.Errorf("%d followers are kept for no end", len(s.f.followers.closed))
	}
	for id, want := range map[string]uint64{"f-0000": 1, last: 1, "zz-later": 0} {
		if _, st := s.state(id); st.Rows != want {
			t.Errorf("job %s has %d executions, want %d", id, st.Rows, want)
		}
	}
	if len(s.live) != many {
		t.Errorf("%d of %d followers run", len(s.live), many)
	}
}

// TestFollowInCircle: jobs that follow each other stop after 16 executions.
func TestFollowInCircle(t *testing.T) {
	s := newFollowing(t, map[string]*store.Follow{"a": {Job: "b"}, "b": {Job: "a"}})
	s.run("a")
	ran := 0
	for s.finishAll("a")+s.finishAll("b") > 0 {
		ran++
		if ran > 2*store.DepthMax {
			t.Fatal("they never stop")
		}
	}
	depths := map[int32]store.Status{}
	for _, job := range []string{"a", "b"} {
		err := s.f.st.View(func(r *store.Reader) error {
			return r.Executions(job, "", func(_ string, x *store.Execution) (bool, error) {
				depths[x.Depth] = x.Status
				if x.Depth > store.DepthMax != (x.Reason == store.Reason_REASON_DEPTH) {
					t.Errorf("an execution of depth %d is %v (%v)", x.Depth, x.Status, x.Reason)
				}
				return true, nil
			})
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(depths) != store.DepthMax+2 || depths[store.DepthMax+1] != store.Status_STATUS_SKIPPED {
		t.Errorf("the executions are %v", depths)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// TestForgetManyParents: the record of an execution that stands for many ends is removed with them,
// in bounded steps.
func TestForgetManyParents(t *testing.T) {
	s := newFollowing(t, map[string]*store.Follow{"parent": nil, "digest": {Job: "parent"}})
	many := testlong.Size(1_100, 2_500)
	for range many + 1 { // the first makes the digest busy, the others wait for it
		s.run("parent")
	}
	for s.finishAll("digest") > 0 {
		s.now += 1_000
	}
	if _, st := s.state("digest"); st.Rows != 2 {
		t.Fatalf("%d ends have %d executions, want 2", many, st.Rows)
	}
	// A deleted job keeps no success for later ones.
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "digest"}}})
	steps := 0
	for more := true; more; steps++ {
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: "digest", Before: s.now + 1, Limit: 500}}})[0]
		more = res.Count >= 500
		if err := s.audit(); err != nil {
			t.Fatal(err)
		}
	}
	if steps != many/1_000+1 {
		t.Errorf("it took %d steps", steps)
	}
	err := s.f.st.View(func(r *store.Reader) error {
		return r.Loadable(func(key, _ []byte) error {
			if string(key[:8]) == "parents/" {
				return fmt.Errorf("%q is left", key)
			}
			return nil
		})
	})
	if err != nil {
		t.Error(err)
	}
}

// A job that stops following while a notice waits still gets that notice, and no later notice. After a rejected
// edit, the job is still a follower.
func TestFollowerStopsWhileAnEndWaits(t *testing.T) {
	t.Parallel()
	b := &backlog{scenario: newFollowing(t, map[string]*store.Follow{"p": nil, "j": {Job: "p", Each: true}, "stays": {Job: "p", Each: true}})}
	end := func() []*command.Command {
		clear(b.live)
		b.commit(triggerCommand(&command.Trigger{Job: "p", Execution: fmt.Sprint(len(b.logs))}))
		return b.finishes(succeeded)
	}
	stop := func(note string) *command.Command {
		c := b.edit(func(d *store.Definition) { d.Follow = nil })
		c.Note = note
		return c
	}
	tooLong := strings.Repeat("n", store.MaxRecord)
	if b.commit(stop(tooLong))[0].Code != command.Code_CODE_REJECTED || b.commit(append(end(), stop(tooLong))...)[1].Code != command.Code_CODE_REJECTED {
		t.Fatal("the edits are not rejected")
	}
	b.commit(end()...)
	if n := len(rowsOf(b.scenario, "j")); n != 2 {
		t.Fatalf("after rejected edits, it has followed %d of 2 ends", n)
	}
	before := end()
	clear(b.live)
	b.commit(triggerCommand(&command.Trigger{Job: "p", Execution: "later", HasOverlap: true, Overlap: allowAll}))
	b.commit(slices.Concat(before, []*command.Command{stop("")}, b.finishes(succeeded))...)
	if n, all := len(rowsOf(b.scenario, "j")), len(rowsOf(b.scenario, "stays")); n != 3 || all != 4 {
		t.Errorf("it has followed %d ends, and the other follower %d", n, all)
	}
}

// Few followers get the notices of many ends in steps, too, and each notice once.
func TestManyEndsAreToldInSteps(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		each        bool
		ends, first int // how many ends each follower hears of in the first entry
	}{
		"one run for all": {false, 120, followStepsMax / 21},
		"a run for each":  {true, 30, workMax / 2 / 20},
	} {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Overlap: allowAll})
		for i := range 20 {
			b.putNow(fmt.Sprintf("f%02d", i), &store.Definition{Handler: "absent", Follow: &store.Follow{Job: "j", Each: c.each}})
		}
		heard := func() (n int) {
			for _, x := range rowsOf(b.scenario, "f19") {
				n += int(x.ParentCount)
			}
			return n
		}
		b.commit(announced("a", int64(c.ends), "h"))
		b.trigger(c.ends, &command.Trigger{})
		b.finish(succeeded)
		first := heard()
		b.finishLeftWork()
		if first != c.first || heard() != c.ends {
			t.Errorf("%s: the last follower hears of %d ends at once, and of %d in all", name, first, heard())
		}
	}
}
