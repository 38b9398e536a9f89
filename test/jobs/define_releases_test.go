package jobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// code has the jobs of one release of a program. "report/2" is the job report with the description 2.
type code []string

func (r code) define(s *chronos.Scheduler) map[string]*chronos.TypedJob[order] {
	jobs := map[string]*chronos.TypedJob[order]{}
	for _, job := range r {
		id, description, _ := strings.Cut(job, "/")
		jobs[id] = chronos.Define(s, chronos.Job{ID: id, Description: description}, noOrder)
	}
	return jobs
}

// deploy starts nodes with a release.
func (r code) deploy(c *rig.Cluster, names ...string) {
	c.T.Helper()
	c.Open(names...)
	for _, name := range names {
		r.define(c.Nodes[name])
		c.Run(name)
		time.Sleep(time.Second)
	}
}

// wantStored fails the test unless the stored jobs are those of a release.
func wantStored(c *rig.Cluster, when string, want ...string) {
	c.T.Helper()
	var got []string
	for j, err := range c.LeaderNode().Jobs(c.T.Context(), nil) {
		if err != nil {
			c.T.Fatal(err)
		}
		if j.State.Retiring {
			j.Description = "retiring"
		}
		got = append(got, strings.TrimSuffix(j.ID+"/"+j.Description, "/"))
	}
	rig.WantSame(c.T, "jobs "+when, got, want)
}

// inDeployment runs a test with ephemeral nodes. The number in the name of a node is its revision.
func inDeployment(t *testing.T, test func(t *testing.T, f *rig.Fleet)) {
	t.Helper()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) {
			o.Dir, o.InMemory, o.Cluster.Ephemeral = "", true, true
			_, _ = fmt.Sscanf(o.Node[1:], "%d", &o.Revision)
		}
		test(t, f)
	})
}

func edit(t *testing.T, s *chronos.Scheduler, id, description string) {
	t.Helper()
	job, err := s.Get(t.Context(), id)
	if job.Description = description; err == nil {
		_, err = s.Put(t.Context(), job)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// goneAfter is enough time for the others to notice that an ephemeral node was killed.
const goneAfter = 15 * time.Second

func TestRollbackKeepsTheJobsOfTheOldNodes(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string][]string{"no revisions": {"a", "b", "c", "n"}, "revisions": {"a1", "b1", "c1", "n2"}} {
		t.Run(name, func(t *testing.T) {
			inDeployment(t, func(t *testing.T, f *rig.Fleet) {
				code{"deleted", "edited/1", "report", "shared/1", "tuned/1"}.deploy(f.Cluster, nodes[:3]...)
				s := f.Nodes[nodes[0]]
				if err := s.Pause(t.Context(), "report", "it charges twice"); err != nil {
					t.Fatal(err)
				}
				code{"deleted", "edited/1", "report-v2", "shared/2", "tuned/2"}.deploy(f.Cluster, nodes[3])
				edit(t, s, "edited", "by hand")
				edit(t, s, "tuned", "2, by hand")
				if err := s.Delete(t.Context(), "deleted"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
				wantStored(f.Cluster, "beside the new node", "edited/by hand", "report", "report-v2", "shared/2", "tuned/2, by hand")

				f.Crash(nodes[3])
				time.Sleep(goneAfter)
				wantStored(f.Cluster, "after the rollback", "edited/by hand", "report", "shared/1", "tuned/1")
				if j, err := s.Get(t.Context(), "report"); err != nil || !j.State.Paused || j.Version != 1 {
					t.Errorf("report is at version %d, paused: %v (%v)", j.Version, j.State.Paused, err)
				}
				edit(t, s, "shared", "by hand")
				time.Sleep(5 * time.Second)
				wantStored(f.Cluster, "after another edit", "edited/by hand", "report", "shared/by hand", "tuned/1")
			})
		})
	}
}

func TestRenameRollsOutUnderTriggers(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"mail", "shared/1"}.deploy(f.Cluster, "a", "b", "c")
		for i, old := range []string{"a", "b", "c"} {
			code{"email", "shared/2"}.deploy(f.Cluster, "xyz"[i:i+1])
			time.Sleep(8 * time.Second)
			x, err := f.Nodes[old].Trigger(t.Context(), "mail", chronos.TriggerRequest{})
			if err == nil {
				x, err = f.Nodes[old].Wait(t.Context(), x.ID)
			}
			if err != nil || x.Status != chronos.StatusSucceeded {
				t.Fatalf("trigger on %s: %s (%v)", old, rig.RecordText(x), err)
			}
			wantStored(f.Cluster, "during the rollout", "email", "mail", "shared/2")
			f.Stop(old)
		}
		time.Sleep(8 * time.Second)
		wantStored(f.Cluster, "after the rollout", "email", "shared/2")
		if j, err := f.LeaderNode().Get(t.Context(), "shared"); err != nil || j.Version != 2 {
			t.Errorf("shared is at version %d (%v)", j.Version, err)
		}
	})
}

// An old node that restarts makes the newest call, which counts unless its revision is lower.
func TestWhoseDefinitionApplies(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"job/first"}.deploy(f.Cluster, "a2", "b2", "c2")
		code{"job/lower", "own"}.deploy(f.Cluster, "d1")
		wantStored(f.Cluster, "beside a lower revision", "job/first", "own")
		if !strings.Contains(f.Log("d1"), "higher_revision=2") || strings.Contains(f.Log("c2"), "higher_revision") {
			t.Errorf("the log of the lower revision:\n%s", f.Log("d1"))
		}
		code{"job/second"}.deploy(f.Cluster, "z2")
		code{"job/third"}.deploy(f.Cluster, "e2")
		time.Sleep(3 * time.Second)
		wantStored(f.Cluster, "after the newest call", "job/third", "own")
		f.Stop("e2")
		time.Sleep(8 * time.Second)
		wantStored(f.Cluster, "without the newest node", "job/second", "own")
		edit(t, f.Nodes["d1"], "job", "lower") // as if the starts of two nodes had crossed
		time.Sleep(3 * time.Second)
		wantStored(f.Cluster, "after the definition of another node was stored", "job/second", "own")
	})
}

// A member that is down may be restarting, and removing its job would lose the job's state.
func TestJobOutlastsTheRestartOfItsNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		defer c.CloseAll()
		c.Open(c.Names...)
		for name, jobs := range map[string]code{"a": {"shared/1"}, "b": {"of-b"}, "c": {"of-c"}} {
			jobs.define(c.Nodes[name])
			c.Run(name)
		}
		time.Sleep(time.Second)
		c.Close("c")
		code{"new-of-c", "shared/2"}.deploy(c, "c")
		wantStored(c, "after a restart with other code", "new-of-c", "of-b", "shared/2")

		c.Close("c")
		time.Sleep(50 * time.Second)
		wantStored(c, "while c is down", "new-of-c", "of-b", "shared/1")
		time.Sleep(20 * time.Second)
		wantStored(c, "when c has been down for a minute", "of-b", "shared/1")
	})
}

// Replicas may define different jobs while they run, such as one for each tenant that they serve.
func TestLateJobWaitsForTheCallOfANewNode(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"early"}.deploy(f.Cluster, "a", "b", "c")
		code{"comes-again", "leaves"}.define(f.Nodes["c"])
		time.Sleep(time.Minute)
		code{"early"}.deploy(f.Cluster, "d")
		f.Stop("c")
		time.Sleep(20 * time.Second)
		code{"comes-again"}.define(f.Nodes["d"])
		wantStored(f.Cluster, "in the first minute of d", "comes-again", "early", "leaves")
		time.Sleep(45 * time.Second)
		wantStored(f.Cluster, "after that minute", "comes-again", "early")
		if j, err := f.Nodes["d"].Get(t.Context(), "comes-again"); err != nil || j.Version != 1 {
			t.Errorf("the job is at version %d (%v)", j.Version, err)
		}
	})
}

func TestOnlyRunChangesAJob(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"mail/workers"}.deploy(f.Cluster, "a1", "b1", "c1")
		f.Open("w2")
		web := code{"mail/web", "sms/web"}.define(f.Nodes["w2"])
		if _, err := web["mail"].Trigger(t.Context(), order{}, chronos.TriggerRequest{}); err != nil {
			t.Fatal(err)
		}
		wantStored(f.Cluster, "after a trigger", "mail/workers", "sms/web")
		code{"mail/new workers"}.deploy(f.Cluster, "d1")
		time.Sleep(3 * time.Second)
		wantStored(f.Cluster, "after the start of a worker", "mail/new workers", "sms/web")
		f.Stop("w2")
		time.Sleep(8 * time.Second)
		wantStored(f.Cluster, "without the process that triggers", "mail/new workers")
	})
}

func TestTriggerBeforeRunChangesNoJob(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		code{"mail/1"}.define(r.Scheduler)
		r.Start()
		r.StopFor(time.Second)
		_, err := code{"mail/2"}.define(r.Scheduler)["mail"].Trigger(r.Ctx, order{}, chronos.TriggerRequest{})
		r.Must(err)
		before := r.MustGet("mail").Description
		r.Start()
		rig.WantSame(t, "descriptions before and after Run", []string{before, r.MustGet("mail").Description}, []string{"1", "2"})
	})
}

// A node that was cut off finds its job retired, or removed.
func TestJobReturnsWithItsNode(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		code{"shared/1"}.define(c.Nodes["a"])
		code{"of-c", "shared/2"}.define(c.Nodes["c"])
		chronos.Define(c.Nodes["c"], chronos.Job{ID: "once", Schedule: chronos.At(time.Now().Add(time.Hour)), RemoveAfter: true}, noOrder)
		c.Net.Isolate("addr-c")
		time.Sleep(75 * time.Second)
		wantStored(c, "without c", "shared/1")
		c.Net.Join("addr-c")
		time.Sleep(20 * time.Second)
		wantStored(c, "with c", "of-c", "once", "shared/2")
	})
}

// A node that loses its lease publishes its jobs again, also if none of them has changed meanwhile.
func TestJobOutlastsALostLease(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		code{"of-a"}.define(c.Nodes["a"])
		code{"of-c"}.define(c.Nodes["c"])
		c.Net.Isolate("addr-c")
		time.Sleep(8 * time.Second)
		c.Net.Join("addr-c")
		time.Sleep(70 * time.Second)
		if j, err := c.Nodes["a"].Get(t.Context(), "of-c"); err != nil || j.Version != 1 {
			t.Errorf("the job is at version %d (%v)", j.Version, err)
		}
	})
}

// What a deployment leaves behind is removed, and then nothing is written.
func TestDeploymentComesToRest(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		f.Open("a", "b", "c")
		s := f.Nodes["a"]
		once := chronos.Job{ID: "once", Schedule: chronos.Every(time.Second), MaxRuns: 1, RemoveAfter: true}
		chronos.Define(s, once, noOrder)
		code{"stays"}.define(s)
		f.Run("a")
		code{"leaves"}.deploy(f.Cluster, "d")
		code{"stays"}.deploy(f.Cluster, "e")
		f.Stop("d", "e")
		time.Sleep(goneAfter)
		wantStored(f.Cluster, "after the deployment", "stays")
		before := s.Status()
		time.Sleep(20 * time.Second)
		if written := s.Status().AppliedIndex - before.AppliedIndex; written > 2 {
			t.Errorf("%d log entries in 20 idle seconds", written)
		}
		time.Sleep(85 * time.Second)
		before = s.Status()
		time.Sleep(10 * time.Second)
		if got := s.Status().Records; got != before.Records-1 {
			t.Errorf("%d records after %d: the roster of e has not gone", got, before.Records)
		}
	})
}

// A typo in a late call must not remove the job, on any node.
func TestCallWithAMistakeKeepsItsJob(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"early"}.deploy(f.Cluster, "a", "b", "c")
		code{"early", "typo/1"}.deploy(f.Cluster, "d")
		time.Sleep(time.Minute)
		f.Nodes["c"].Func("typo", chronos.Cron("0 90 * * *"), nothing)
		f.Stop("d")
		time.Sleep(8 * time.Second)
		wantStored(f.Cluster, "beside the mistake", "early", "typo/1")
		rig.WantError(t, f.EndRun("c"), chronos.ErrInvalid)
	})
}

// A release may replace a list with calls of Define, or the other way round.
func TestRevisionsOfListsAndCalls(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		f.Start("a2", "b2", "c2")
		list := []chronos.Job{{ID: "listed", Handler: "elsewhere"}, {ID: "shared", Handler: "h", Description: "2"}}
		if _, err := f.Nodes["a2"].DeclareWith(t.Context(), "program", list, chronos.DeclareOptions{Revision: 2}); err != nil {
			t.Fatal(err)
		}
		code{"lower", "shared/1"}.deploy(f.Cluster, "d1")
		wantStored(f.Cluster, "beside a lower revision", "listed", "lower", "shared/2")
		f.Stop("d1")
		code{"shared/3"}.deploy(f.Cluster, "e3")
		if declared, err := f.Nodes["b2"].DeclareWith(t.Context(), "program", list, chronos.DeclareOptions{Revision: 2}); err != nil || declared.HigherRevision != 3 {
			t.Errorf("%v (%v)", declared, err)
		}
		time.Sleep(8 * time.Second)
		wantStored(f.Cluster, "beside a higher revision", "shared/3")
		f.Stop("e3")
		time.Sleep(80 * time.Second)
		wantStored(f.Cluster, "after going back", "listed", "shared/2")
	})
}

// A job whose items wait for a node is only retired. A trigger makes it go on.
func TestTriggerBringsARetiredJobBack(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		tomorrow := chronos.TriggerRequest{At: time.Now().Add(24 * time.Hour)}
		_, err := code{"mail"}.define(r.Scheduler)["mail"].Trigger(r.Ctx, order{}, tomorrow)
		r.Must(err)
		r.StopFor(time.Second)
		code{"other"}.define(r.Scheduler)
		r.Start()
		r.StopFor(time.Second)
		retiring := r.MustGet("mail").State.Retiring
		_, err = code{"mail"}.define(r.Scheduler)["mail"].Trigger(r.Ctx, order{}, tomorrow)
		if err != nil || !retiring || r.MustGet("mail").State.Retiring {
			t.Errorf("retiring before: %v; Trigger: %v", retiring, err)
		}
	})
}

func TestPayloadGoesToANodeThatCanDecodeIt(t *testing.T) {
	type before struct{ Order int }
	type after struct{ Order string }
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		job := chronos.Job{ID: "charge"}
		chronos.Define(c.Nodes["a"], job, ignore[before])
		if err := c.Nodes["b"].Handle("charge", chronos.JSON(ignore[before])); err != nil {
			t.Fatal(err)
		}
		charge := chronos.Define(c.Nodes["c"], job, ignore[after])
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		// This one must run first: the others make a and b rest, and then chance would decide how often c gets it.
		poison, poisonErr := c.Nodes["a"].Trigger(ctx, "charge", chronos.TriggerRequest{Payload: []byte("7")})
		items, err := charge.TriggerAll(ctx, []after{{"1"}, {"2"}, {"3"}}, nil)
		if err = errors.Join(err, poisonErr, c.Nodes["c"].Sync(ctx)); err != nil {
			t.Fatal(err)
		}
		for _, x := range items {
			if x, err = c.Nodes["c"].Wait(ctx, x.ID); err != nil || x.Status != chronos.StatusSucceeded || x.Attempt > 1 || x.Error != "" {
				t.Errorf("%s, %q (%v)", rig.RecordText(x), x.Error, err)
			}
		}
		x, err := c.Nodes["c"].Wait(ctx, poison.ID)
		if err != nil || x.Status != chronos.StatusFailed || x.Attempt != 1 || !strings.Contains(x.Error, "payload of charge is not a") {
			t.Errorf("what no node can decode: %s, %q (%v)", rig.RecordText(x), x.Error, err)
		}
	})
}

// The error of a function that was called is its own, even if it is permanent.
func TestPermanentErrorGoesToNoOtherNode(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		called := make(chan string, 3)
		for _, name := range c.Names {
			c.Nodes[name].Func("job", chronos.Schedule{}, func(context.Context) error {
				called <- name
				return chronos.Permanent(errors.New("no such customer"))
			})
		}
		if _, err := c.Nodes["a"].Trigger(t.Context(), "job", chronos.TriggerRequest{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if len(called) != 1 {
			t.Errorf("%d calls", len(called))
		}
	})
}

// A handler from JSON may be the last step of another, which must not be repeated.
func TestAtMostOnceWithAPayloadOfAnotherType(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		var calls atomic.Int64
		for _, name := range c.Names {
			err := c.Nodes[name].Handle("nested", func(ctx context.Context, x chronos.Execution) error {
				calls.Add(1)
				return chronos.JSON(noOrder)(ctx, x)
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		c.MustPut(chronos.Job{ID: "nested", Handler: "nested", Delivery: chronos.AtMostOnce})
		job := chronos.Job{ID: "defined", Delivery: chronos.AtMostOnce}
		chronos.Define(c.Nodes["a"], job, noOrder)
		chronos.Define(c.Nodes["c"], job, ignore[int])
		for id, want := range map[string]chronos.Status{"nested": chronos.StatusFailed, "defined": chronos.StatusSucceeded} {
			x, err := c.Nodes["a"].Trigger(t.Context(), id, chronos.TriggerRequest{Payload: []byte("7")})
			if err == nil {
				x, err = c.Nodes["a"].Wait(t.Context(), x.ID)
			}
			if err != nil || x.Status != want {
				t.Errorf("%s: %s (%v)", id, rig.RecordText(x), err)
			}
		}
		if calls.Load() != 1 {
			t.Errorf("%d calls", calls.Load())
		}
	})
}

// The only node with some jobs crashes, and no replacement comes.
func TestJobsWithStateWaitForAReplacement(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		f.Replicas = 1 // minutes pass quickly for a node that is alone
		code{"shared"}.deploy(f.Cluster, "a")
		f.Open("n")
		s, every := f.Nodes["n"], chronos.Every(time.Hour)
		items := code{"idle", "items", "paused-items"}.define(s)["items"]
		s.Func("hourly", every, nothing)
		s.Func("paused", every, nothing)
		s.Func("passed", chronos.At(time.Now().Add(time.Second)), nothing)
		chronos.Define(s, chronos.Job{ID: "counted", Schedule: every, MaxRuns: 3}, noOrder)
		f.Run("n")
		time.Sleep(3 * time.Second)
		err := errors.Join(s.Pause(t.Context(), "paused", ""), s.Pause(t.Context(), "paused-items", ""), f.EndRun("n"))
		if _, triggerErr := items.Trigger(t.Context(), order{}, chronos.TriggerRequest{}); err != nil || triggerErr != nil {
			t.Fatal(err, triggerErr)
		}
		f.Crash("n")
		time.Sleep(9 * time.Minute)
		wantStored(f.Cluster, "while a replacement may come", "counted", "items", "passed", "paused", "paused-items", "shared")
		time.Sleep(goneAfter + time.Minute)
		wantStored(f.Cluster, "after ten minutes", "items/retiring", "shared")
	})
}

// The old nodes must not take a job that has removed itself for one that another node has removed.
func TestJobThatRemovesItselfStaysAway(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		f.Open("a", "b", "c")
		for _, name := range []string{"a", "b"} {
			chronos.Define(f.Nodes[name], chronos.Job{ID: "migrate", Schedule: chronos.Every(5 * time.Second), MaxRuns: 1, RemoveAfter: name == "b"}, noOrder)
			f.Run(name)
			time.Sleep(time.Second)
		}
		time.Sleep(15 * time.Second)
		runs := 0
		for range f.Nodes["a"].Executions(t.Context(), chronos.Query{Job: "migrate"}) {
			runs++
		}
		if wantStored(f.Cluster, "after the run"); runs != 1 {
			t.Errorf("%d runs", runs)
		}
	})
}

func TestRollbackBesideANodeThatDrains(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"shared/1"}.deploy(f.Cluster, "a", "b", "c", "d")
		code{"shared/2"}.deploy(f.Cluster, "n")
		if err := f.EndRun("d"); err != nil {
			t.Fatal(err)
		}
		f.Crash("n")
		time.Sleep(goneAfter)
		wantStored(f.Cluster, "after the rollback", "shared/1")
	})
}

func TestProcessThatOnlyTriggersLosesItsLease(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"shared"}.deploy(f.Cluster, "a", "b", "c")
		f.Open("w")
		if _, err := (code{"mail", "sms"}).define(f.Nodes["w"])["mail"].Trigger(t.Context(), order{}, chronos.TriggerRequest{}); err != nil {
			t.Fatal(err)
		}
		f.Net.Isolate("addr-w")
		time.Sleep(goneAfter)
		wantStored(f.Cluster, "without it", "mail", "shared")
		f.Net.Join("addr-w")
		time.Sleep(goneAfter)
		wantStored(f.Cluster, "with it", "mail", "shared", "sms")
	})
}

// A run of the job waits for a node, so the job is only retired. Then the node goes that would remove it.
func TestAnotherNodeFinishesARemoval(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		f.Replicas = 1
		code{"shared"}.deploy(f.Cluster, "a")
		f.Open("n")
		f.Nodes["n"].Func("tick", chronos.Every(time.Second), nothing)
		f.Run("n")
		time.Sleep(2 * time.Second)
		f.Crash("n")
		time.Sleep(goneAfter)
		code{"shared"}.deploy(f.Cluster, "b")
		f.Stop("a")
		wantStored(f.Cluster, "when the first node has gone", "shared", "tick/retiring")
		time.Sleep(130 * time.Second)
		wantStored(f.Cluster, "two minutes later", "shared")
	})
}

// The last life of the only node with the handler ends before Run, so its session lists no handlers.
func TestWorkWaitsForANodeThatEndedBeforeRun(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		code{"shared"}.define(c.Nodes["a"])
		c.Nodes["c"].Func("of-c", chronos.Every(time.Hour), func(context.Context) error { return chronos.RetryAfter(time.Hour, nil) })
		queue := chronos.Define(c.Nodes["c"], chronos.Job{ID: "queue"}, noOrder)
		_, queueErr := queue.Trigger(t.Context(), order{}, chronos.TriggerRequest{At: time.Now().Add(time.Hour)})
		x, err := c.Nodes["c"].Trigger(t.Context(), "of-c", chronos.TriggerRequest{})
		if err = errors.Join(err, queueErr); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.Close("c")
		c.Open("c")
		c.Kill("c")
		time.Sleep(13 * time.Minute) // a queue waits ten minutes for a replacement of its node
		if trouble := c.Nodes["a"].Status().Trouble; trouble["queue"] == "" {
			t.Errorf("the stuck queue is not reported: %v", trouble)
		}
		if x, err = c.Nodes["a"].Execution(t.Context(), x.ID); err != nil || x.Status == chronos.StatusCanceled {
			t.Errorf("while c is down: %s (%v)", rig.RecordText(x), err)
		}
		code{"shared"}.deploy(c, "c")
		time.Sleep(3 * time.Minute)
		wantStored(c, "when c runs without the job", "queue/retiring", "shared")
	})
}
