package operation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func notable(t *testing.T, s *chronos.Scheduler, q chronos.NotableChangeQuery) (all []chronos.NotableChange) {
	t.Helper()
	for c, err := range s.NotableChanges(t.Context(), q) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, c)
	}
	return all
}

// notableText lists all notable changes, oldest first.
func notableText(t *testing.T, s *chronos.Scheduler) (out []string) {
	t.Helper()
	for _, c := range slices.Backward(notable(t, s, chronos.NotableChangeQuery{})) {
		text := fmt.Sprintf("%s %d", c.Kind, c.Count)
		for _, part := range [][2]string{{"by", c.Actor}, {"note", c.Note}, {"group", c.Group}, {"selected", c.Selection}, {"release", c.Release}} {
			if part[1] != "" {
				text += fmt.Sprintf(" %s=%s", part[0], part[1])
			}
		}
		if len(c.Jobs) > 0 {
			text += fmt.Sprint(" ", c.Jobs)
		}
		if c.MoreJobs {
			text += "+"
		}
		out = append(out, text)
	}
	return out
}

func customerJobs(n int) (jobs []chronos.Job) {
	for i := range n {
		jobs = append(jobs, chronos.Job{ID: fmt.Sprint("d", i), Handler: "h", Labels: map[string]string{"for": "customer"}})
	}
	return jobs
}

// mustCount returns a function that fails the test after a call for many has failed.
func mustCount(r *rig.Node) func(int, error) {
	return func(_ int, err error) { r.T.Helper(); r.Must(err) }
}

func TestEachBulkActionIsOneChange(t *testing.T) {
	rig.InMemory(t, chronos.Options{Release: "v1"}, func(r *rig.Node) {
		must, ann := mustCount(r), chronos.WithNote(chronos.WithActor(r.Ctx, "ann"), "why")
		r.MustHandle(rig.Fail)
		must(r.PutAll(r.Ctx, customerJobs(7)))
		r.MustPut(chronos.Job{ID: "mail", Handler: "h", Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}})
		r.MustPut(chronos.Job{ID: "hourly", Handler: "nobody", Schedule: chronos.Cron("0 * * * *")})
		r.Must(r.PauseGroup(ann, "mail", "g", "disputed"))
		items, err := r.TriggerAll(r.Ctx, "mail", slices.Repeat([]chronos.TriggerRequest{{Group: "g"}}, 2_500))
		r.Must(err)
		must(r.CancelGroup(ann, "mail", "g"))
		must(r.CancelGroup(ann, "mail", "g")) // finds nothing
		if x := r.MustExecution(items[0].ID); x.CanceledBy != "ann" {
			t.Errorf("canceled by %q", x.CanceledBy)
		}
		must(r.RedriveAll(chronos.WithActor(r.Ctx, "bob"), chronos.Query{Status: []chronos.Status{chronos.StatusCanceled}, Limit: 1}))
		if x := r.Ledger("mail"); !slices.ContainsFunc(x, func(x chronos.Execution) bool { return x.RedrivenBy == "bob" && x.CanceledBy == "" }) {
			t.Error("none is redriven by bob")
		}
		r.Must(r.ResumeGroup(ann, "mail", "g"))
		r.Start()
		time.Sleep(time.Second)
		must(r.RetryNow(ann, chronos.Query{Job: "mail"}))
		must(r.PauseAll(ann, chronos.Selector{"for": "customer"}, "moving"))
		must(r.ResumeAll(ann, nil))
		now := time.Now()
		must(r.Backfill(ann, "hourly", chronos.BackfillRequest{From: now.Add(-300 * time.Hour), To: now, Key: "k", Note: "gap"}))
		must(r.CancelBackfill(ann, "hourly", "k", chronos.CancelBackfillOptions{}))
		rig.WantSame(t, "changes", notableText(r.T, r.Scheduler), []string{
			"group.paused 1 by=ann note=disputed group=g [mail]",
			"executions.canceled 2500 by=ann note=why group=g selected=job mail [mail]",
			"executions.redriven 1 by=bob selected=status canceled, at most 1 [mail]",
			"group.resumed 1 by=ann group=g [mail]",
			"deployed 1 release=v1",
			"executions.retried 1 by=ann note=why selected=job mail [mail]",
			"jobs.paused 7 by=ann note=moving selected=labels for=customer [d0 d1 d2 d3 d4]+",
			"jobs.resumed 7 by=ann note=why selected=all jobs [d0 d1 d2 d3 d4]+",
			"backfill.started 300 by=ann note=gap selected=due from 1999-12-19T12:00:01Z to 2000-01-01T00:00:01Z [hourly]",
			"backfill.canceled 300 by=ann note=why selected=due from 1999-12-19T13:00:00Z to 2000-01-01T00:00:00Z [hourly]",
		})
		for c, err := range r.Changes(r.Ctx, chronos.ChangeQuery{}) {
			if r.Must(err); c.Job == "" {
				t.Errorf("Changes lists %+v", c)
			}
		}
	})
}

func TestInterruptedBulkActionCountsWhatItHasReached(t *testing.T) {
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		const items = 5_000
		r.MustPut(chronos.Job{ID: "mail", Handler: "nobody"})
		_, err := r.TriggerAll(r.Ctx, "mail", slices.Repeat([]chronos.TriggerRequest{{Group: "g"}}, items))
		r.Must(err)
		ctx, interrupt := context.WithCancel(r.Ctx)
		go func() {
			defer interrupt()
			for e := range r.Events(ctx) {
				if e.Kind == chronos.EventExecutionEnded {
					return
				}
			}
		}()
		time.Sleep(time.Second)
		_, err = r.CancelGroup(chronos.WithActor(ctx, "ann"), "mail", "g")
		rig.WantError(t, err, context.Canceled)
		time.Sleep(time.Minute)
		canceled := len(slices.DeleteFunc(r.Ledger("mail"), func(x chronos.Execution) bool { return !x.Final() }))
		if all := notable(r.T, r.Scheduler, chronos.NotableChangeQuery{}); len(all) != 1 || all[0].Count != canceled || canceled == items {
			t.Errorf("%d are canceled: %+v", canceled, all)
		}
	})
}

func TestProgramThatCancelsGroupsBuriesNoChanges(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "drip", Handler: "nobody"})
		cancel := func(ctx context.Context, group string) {
			r.MustTrigger("drip", chronos.TriggerRequest{Group: group})
			if n, err := r.CancelGroup(ctx, "drip", group); n != 1 || err != nil {
				t.Errorf("%d of group %s are canceled: %v", n, group, err)
			}
			time.Sleep(time.Second)
		}
		cancel(r.Ctx, "routine")
		cancel(chronos.WithActor(r.Ctx, "ann"), "named")
		cancel(chronos.WithNote(r.Ctx, "a test"), "explained")
		var groups []string
		for _, c := range notable(r.T, r.Scheduler, chronos.NotableChangeQuery{}) {
			groups = append(groups, c.Group)
		}
		rig.WantSame(t, "the groups in the changes", groups, []string{"explained", "named"})
	})
}

func TestSignUpsAreNoChangesAndSeriesAreOne(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		shop, ann := chronos.WithActor(r.Ctx, "shop"), chronos.WithActor(r.Ctx, "ann")
		jobs := customerJobs(10)
		mustCount(r)(r.PutAll(shop, jobs))
		r.Must(r.Delete(shop, "d9"))
		r.Must(r.Delete(r.Ctx, "d8"))
		r.MustPut(jobs[8])
		r.Must(r.Delete(ann, "d7"))
		for _, j := range jobs[:3] {
			j.Description = "edited"
			r.MustPut(j)
			r.Must(r.Pause(ann, j.ID, ""))
			time.Sleep(59 * time.Second)
		}
		r.Must(r.Pause(shop, "d3", ""))
		time.Sleep(2 * time.Second)
		r.Must(r.Pause(ann, "d4", ""))
		for _, ctx := range []context.Context{r.Ctx, ann, ann} {
			r.Must(r.Cancel(ctx, r.MustTrigger("d5", chronos.TriggerRequest{}).ID))
		}
		rig.WantSame(t, "changes", notableText(r.T, r.Scheduler), []string{
			"jobs.deleted 1 by=ann [d7]", "jobs.edited 3 [d0 d1 d2]", "jobs.paused 3 by=ann [d0 d1 d2]",
			"jobs.paused 1 by=shop [d3]", "jobs.paused 1 by=ann [d4]", "executions.canceled 2 by=ann [d5]",
		})
	})
}

func TestNotableChangesByTimeKindAndPage(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "mail"})
		const groups = ledger.PageSize + 10
		for i := range groups {
			r.Must(r.PauseGroup(r.Ctx, "mail", fmt.Sprint(i), ""))
			r.Must(r.ResumeGroup(r.Ctx, "mail", fmt.Sprint(i)))
			time.Sleep(time.Second)
		}
		list := func(q chronos.NotableChangeQuery) []chronos.NotableChange { return notable(r.T, r.Scheduler, q) }
		all := list(chronos.NotableChangeQuery{})
		if len(all) != 2*groups {
			t.Fatalf("%d changes", len(all))
		}
		for _, c := range []struct {
			q    chronos.NotableChangeQuery
			want []chronos.NotableChange
		}{
			{chronos.NotableChangeQuery{Limit: ledger.PageSize}, all[:ledger.PageSize]},
			{chronos.NotableChangeQuery{After: all[2].ID, Limit: 300}, all[3:303]},
			{chronos.NotableChangeQuery{From: all[7].At, To: all[4].At}, all[4:8]},
			{chronos.NotableChangeQuery{To: all[4].At, Limit: 1, Kinds: []chronos.ChangeKind{chronos.ChangeGroupPaused}}, all[5:6]},
		} {
			if got := list(c.q); !slices.EqualFunc(got, c.want, func(a, b chronos.NotableChange) bool { return a.ID == b.ID }) {
				t.Errorf("%+v: %d changes, want %d", c.q, len(got), len(c.want))
			}
		}
		for field, q := range map[string]chronos.NotableChangeQuery{"After": {After: "00"}, "Limit": {Limit: -1}, "Kinds": {Kinds: []chronos.ChangeKind{""}}} {
			var last error
			for _, last = range r.NotableChanges(r.Ctx, q) {
			}
			rig.WantField(t, last, "NotableChangeQuery."+field)
		}
	})
}

func TestRolloutIsOneDeploymentOnEveryNode(t *testing.T) {
	names, release := []string{"a", "b", "c"}, "v1"
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, names...)
		c.Change = func(o *chronos.Options) { o.Release = release }
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(time.Second)
		release = "v2"
		for _, name := range names {
			c.Close(name)
			c.Open(name)
			if _, err := c.Nodes[name].Declare(t.Context(), "shop", customerJobs(2)); err != nil {
				t.Fatal(err)
			}
			c.Run(name)
			time.Sleep(10 * time.Second)
		}
		for _, name := range names {
			rig.WantSame(t, "on "+name, notableText(t, c.Nodes[name]), []string{"deployed 3 release=v1", "declared 2 [d0 d1]", "deployed 3 release=v2"})
		}
	})
}

func TestErasureRemovesItsNameFromNotableChanges(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		const group, job = "customer-47", "digest/99"
		must := mustCount(r)
		must(r.PutAll(r.Ctx, []chronos.Job{{ID: "mail", Handler: "h"}, {ID: job, Handler: "h"}}))
		for _, name := range []string{group, group + "11"} {
			r.MustTrigger("mail", chronos.TriggerRequest{Group: name, Key: "key of " + name[len(name)-3:]})
			must(r.CancelGroup(chronos.WithActor(r.Ctx, "user "+name), "mail", name))
		}
		must(r.RedriveAll(r.Ctx, chronos.Query{Key: "key of -47", Status: []chronos.Status{chronos.StatusCanceled}}))
		must(r.PauseAll(r.Ctx, nil, "asked for by "+group+"."))
		must(r.Erase(r.Ctx, group))
		r.Must(r.DeleteWith(chronos.WithActor(r.Ctx, "ann"), job, chronos.DeleteOptions{Erase: true}))
		rig.WantSame(t, "changes", notableText(r.T, r.Scheduler), []string{
			"executions.canceled 1 [mail]",
			"executions.canceled 1 by=user customer-4711 group=customer-4711 selected=job mail [mail]",
			"executions.redriven 1 selected=one key, status canceled [mail]",
			"jobs.paused 2 note=asked for by customer-47. selected=all jobs [mail]+",
			"erased 1 selected=a group",
			"jobs.deleted 1+",
			"erased 0 by=ann selected=a job",
		})
		for _, text := range []string{job, "key of -47"} {
			if kinds := inBackup(r.T, r.Scheduler, text); slices.Contains(kinds, "actions") {
				t.Errorf("%q is in %v", text, kinds)
			}
		}
	})
}

func TestRestoreBringsChangesAndWhatWasPruned(t *testing.T) {
	rig.InMemory(t, chronos.Options{Release: "v1", Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		r.Start()
		r.MustPut(chronos.Job{ID: "mail", Handler: "nobody"})
		r.MustTrigger("mail", chronos.TriggerRequest{Group: "g"})
		r.AdvanceTo("00:01:00")
		mustCount(r)(r.CancelAll(r.Ctx, chronos.Query{Job: "mail", Group: "g"}))
		r.AdvanceTo("03:00:00")
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		s, err := rig.New(r.T, chronos.Options{InMemory: true})
		r.Must(err)
		defer s.Close()
		r.Must(s.Restore(r.Ctx, &file))
		got := notableText(r.T, s)
		rig.WantSame(t, "before the restore", got[:len(got)-1], []string{"deployed 1 release=v1", "executions.canceled 1 group=g selected=job mail [mail]"})
		if newest := notable(r.T, s, chronos.NotableChangeQuery{Limit: 1}); newest[0].Kind != chronos.ChangeRestored {
			t.Errorf("the newest: %+v", newest)
		}
		for _, job := range []string{"", "mail"} {
			if upTo, err := s.PrunedUpTo(r.Ctx, chronos.Query{Job: job}); err != nil || !upTo.Equal(rig.At("00:01:00")) {
				t.Errorf("job %q is pruned up to %v: %v", job, upTo, err)
			}
		}
	})
}

// A part of an error is copied from an execution, and no erasure could tell whose it is.
func TestNotableChangesQuoteOnlyThePatternOfAnError(t *testing.T) {
	rig.InMemory(t, chronos.Options{Release: "v1"}, func(r *rig.Node) {
		r.MustHandle(func(context.Context, chronos.Execution) error {
			return errors.New("tenant acme: status 503 for ada@example.com, token k3y")
		})
		r.MustPut(chronos.Job{ID: "mail", Handler: "h"})
		r.Start()
		r.MustTrigger("mail", chronos.TriggerRequest{Group: "acme"})
		time.Sleep(time.Minute)
		mustCount(r)(r.RedriveAll(r.Ctx, chronos.Query{Error: "status 503 for ada@example.com, token k3y"}))
		rig.WantSame(t, "changes", notableText(r.T, r.Scheduler), []string{
			"deployed 1 release=v1",
			"executions.redriven 1 selected=error with status 503 for *, token * [mail]",
		})
	})
}

func TestErasureLeavesTheChangesOfOthers(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		ann := chronos.WithActor(r.Ctx, "ann@example.com")
		billing := []string{"billing/1", "billing/2", "billing/3", "billing/4", "billing/5"}
		for _, id := range append(billing, "hr/pay") {
			r.MustPut(chronos.Job{ID: id})
		}
		mustCount(r)(r.PauseAll(ann, nil, "status 503"))
		r.Must(r.PauseGroup(ann, "hr/pay", "billing/1", "waits for billing/2"))
		r.Must(r.PauseGroup(ann, "hr/pay", "order/503", ""))
		r.Must(r.Resume(chronos.WithActor(r.Ctx, "customer/7"), "hr/pay"))
		for _, group := range []string{"503", "ann", "jobs", "customer/7"} {
			mustCount(r)(r.Erase(r.Ctx, group))
		}
		for _, id := range billing {
			r.Must(r.DeleteWith(r.Ctx, id, chronos.DeleteOptions{Erase: true}))
		}
		rig.WantSame(t, "changes", notableText(r.T, r.Scheduler)[:4], []string{
			"jobs.paused 6 by=ann@example.com note=status 503 selected=all jobs+",
			"group.paused 1 by=ann@example.com note=waits for billing/2 group=billing/1 [hr/pay]",
			"group.paused 1 by=ann@example.com group=order/503 [hr/pay]",
			"jobs.resumed 1 [hr/pay]",
		})
	})
}

func TestEachErasureIsAChangeOfItsOwn(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "mail"})
		for _, actor := range []string{"", "", "ann"} {
			r.MustTrigger("mail", chronos.TriggerRequest{Group: "g"})
			mustCount(r)(r.Erase(chronos.WithActor(r.Ctx, actor), "g"))
		}
		rig.WantSame(t, "changes", notableText(r.T, r.Scheduler), []string{
			"erased 1 selected=a group", "erased 1 selected=a group", "erased 1 by=ann selected=a group",
		})
	})
}

func TestSchedulesOfGroupsAreChangesWithAnActor(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "digest"})
		daily := chronos.Cron("0 9 * * *")
		ann := chronos.WithActor(r.Ctx, "ann")
		for _, ctx := range []context.Context{r.Ctx, ann} {
			for range 2 { // the second call changes nothing
				_, err := r.Schedule(ctx, "digest", "customer-47", daily, nil)
				r.Must(err)
			}
			r.Must(r.Unschedule(ctx, "digest", "customer-47"))
		}
		mustCount(r)(r.ScheduleAll(r.Ctx, "digest", []chronos.GroupSchedule[[]byte]{{Group: "a", Schedule: daily}, {Group: "b", Schedule: daily}}))
		mustCount(r)(r.ScheduleAll(ann, "digest", []chronos.GroupSchedule[[]byte]{{Group: "c", Schedule: daily}, {Group: "d", Schedule: daily}}))
		rig.WantSame(t, "changes", notableText(r.T, r.Scheduler), []string{
			"group.scheduled 1 by=ann group=customer-47 [digest]",
			"group.unscheduled 1 by=ann group=customer-47 [digest]",
			"group.scheduled 2 by=ann selected=a list of groups [digest]",
		})
		mustCount(r)(r.Erase(ann, "customer-47"))
		if kinds := inBackup(r.T, r.Scheduler, "customer-47"); len(kinds) > 0 {
			t.Errorf("the erased name is in %v", kinds)
		}
	})
}

func TestRecoveryIsOneChange(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(5 * time.Second)
		c.Kill("b", "c")
		time.Sleep(10 * time.Second)
		var req chronos.RecoverRequest
		for range 3 { // the plan, its confirmation, and a repetition
			plan, err := c.Nodes["a"].Recover(chronos.WithActor(t.Context(), "ann"), req)
			if err != nil {
				t.Fatal(err)
			}
			req.Confirmation = plan.Confirmation
		}
		rig.WantSame(t, "after the deployment", notableText(t, c.Nodes["a"])[1:], []string{"recovered 1 by=ann selected=plan " + req.Confirmation})
	})
}
