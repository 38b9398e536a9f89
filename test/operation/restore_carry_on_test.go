package operation

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var carryOn = chronos.RestoreOptions{CarryOn: true}

// outcomesAfterOutage lets the zoo work on with quick handlers, and returns the ledger of each job.
//
// The handlers come after the planner has caught up. Otherwise an interrupted attempt and a late run that
// cancels it would race, and either may win.
func outcomesAfterOutage(r *rig.Node) map[string][]string {
	r.Start()
	for _, h := range []string{"h", "slow", "long", "fail"} {
		r.MustHandleAs(h, rig.Busy(100*time.Millisecond))
		synctest.Wait()
	}
	r.AdvanceTo("00:11:05")
	out := map[string][]string{}
	for j, err := range r.Jobs(r.Ctx, nil) {
		r.Must(err)
		out[j.ID] = r.LedgerText(j.ID)
	}
	return out
}

// TestCarryOnIsAnOutage: a restore that carries on leads to the same history as a start on a copy of the
// directory from the moment of the backup, except for the job that runs at most once.
func TestCarryOnIsAnOutage(t *testing.T) {
	t.Parallel()
	var file bytes.Buffer
	var afterCrash, afterRestore map[string][]string
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		fill(r)
		r.Must(r.Backup(r.Ctx, &file))
		copied := t.TempDir()
		copyState(r, copied)
		_ = r.EndRun() // some handlers ignore their contexts
		r.Stop()
		r.AdvanceTo("00:10:04")
		r.Opts.Dir = copied
		r.Open()
		afterCrash = outcomesAfterOutage(r)
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.AdvanceTo("00:10:04")
		r.Must(r.RestoreWith(r.Ctx, &file, carryOn))
		afterRestore = outcomesAfterOutage(r)
	})
	rig.WantSame(t, "at-most-once", afterRestore["at-most-once"], []string{
		"00:00:40 lost(restore)", "00:01:20 skipped(overlap)", "00:02:00-00:10:00 x13 missed(restore)", "00:10:40 succeeded",
	})
	delete(afterCrash, "at-most-once")
	if len(afterCrash) < len(zoo()) {
		t.Fatalf("only %d jobs are compared", len(afterCrash))
	}
	for id, want := range afterCrash {
		rig.WantSame(t, id, afterRestore[id], want)
	}
}

// TestCarryOnTriggers: queued and timed triggers run in order with their payloads, unless they may have run
// and must not run twice.
func TestCarryOnTriggers(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{ID: "again", Overlap: chronos.OverlapQueue})
		r.MustPut(chronos.Job{ID: "once", Overlap: chronos.OverlapQueue, Delivery: chronos.AtMostOnce, PauseOnFailure: true})
		r.MustPut(chronos.Job{ID: "alarm", Follow: chronos.Follow{Job: "once", On: chronos.FollowFailure}})
		r.MustPut(chronos.Job{ID: "everywhere", Placement: chronos.Placement{EveryNode: true}})
		r.Start()
		for _, job := range []string{"again", "once"} {
			for i, at := range []time.Time{{}, {}, {}, rig.At("00:30:00"), rig.At("02:00:00")} {
				r.MustTrigger(job, chronos.TriggerRequest{At: at, Payload: fmt.Append(nil, job, i)})
				time.Sleep(time.Second)
			}
		}
		bound := r.MustTrigger("everywhere", chronos.TriggerRequest{})
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.Opts.Node = "another"
		r.StopFor(time.Hour)
		r.ForgetCalls()
		r.Must(r.RestoreWith(r.Ctx, &file, carryOn))
		r.MustHandle(rig.Busy(time.Second))
		r.Start()
		r.AdvanceTo("03:00:00")
		var ran []string
		for _, x := range r.Calls() {
			ran = append(ran, string(x.Payload))
		}
		if i := slices.Index(ran, "once4"); i >= 4 { // due at the same time as again4
			ran = append(slices.Delete(ran, i, i+1), "once4")
		}
		rig.WantSame(t, "calls", ran, []string{"again0", "again1", "again2", "again3", "again4", "once4"})
		if x := r.MustExecution(bound.ID); x.Status != chronos.StatusLost || x.Reason != chronos.ReasonNode {
			t.Errorf("the run for a node that is gone is %s", rig.RecordText(x))
		}
	})
}

// The run of a job for every node stays with a node of the same name.
func TestCarryOnOnTheSameNode(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{Placement: chronos.Placement{EveryNode: true}})
		r.Start()
		bound := r.MustTrigger("job", chronos.TriggerRequest{})
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.StopFor(time.Minute)
		r.Must(r.RestoreWith(r.Ctx, &file, carryOn))
		r.MustHandle(rig.Succeed)
		r.Start()
		time.Sleep(time.Second)
		if x := r.MustExecution(bound.ID); x.Status != chronos.StatusSucceeded {
			t.Error(rig.RecordText(x))
		}
	})
}

// TestCarryOnGroupsAndPauses: groups keep their order, a pause keeps what it holds, and lists find all of it.
func TestCarryOnGroupsAndPauses(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{ID: "orders", Concurrency: chronos.Concurrency{Key: "k", Limit: 2}})
		r.MustPut(chronos.Job{ID: "once", Delivery: chronos.AtMostOnce, Concurrency: chronos.Concurrency{Key: "k", Limit: 2}})
		r.MustPut(chronos.Job{ID: "held"})
		r.Start()
		for i := range 3 {
			for _, job := range []string{"orders", "once", "held"} {
				for _, group := range []string{"a", "b", "c"} {
					r.MustTrigger(job, chronos.TriggerRequest{Group: group, Payload: fmt.Append(nil, i)})
				}
			}
		}
		r.Must(r.Pause(r.Ctx, "held", ""))
		time.Sleep(time.Second)
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.StopFor(time.Hour)
		r.ForgetCalls()
		r.Must(r.RestoreWith(r.Ctx, &file, carryOn))
		r.MustHandle(rig.Busy(time.Second))
		r.Start()
		order := func(job string) (out []string) {
			time.Sleep(time.Minute)
			byGroup := map[string]string{}
			for _, x := range r.Calls() {
				if x.Job == job {
					byGroup[x.Group] += string(x.Payload)
				}
			}
			return []string{byGroup["a"], byGroup["b"], byGroup["c"]}
		}
		rig.WantSame(t, "orders", order("orders"), []string{"012", "012", "012"})
		rig.WantSame(t, "once", order("once"), []string{"", "", ""})
		if got := order("held"); slices.ContainsFunc(got, func(s string) bool { return len(s) > 1 }) {
			t.Errorf("a paused job has run more than its interrupted attempts: %v", got)
		}
		r.Must(r.Resume(r.Ctx, "held"))
		rig.WantSame(t, "held", order("held"), []string{"012", "012", "012"})
		for status, want := range map[chronos.Status]int{chronos.StatusLost: 9, chronos.StatusSucceeded: 18} {
			n := 0
			for _, err := range r.Executions(r.Ctx, chronos.Query{Status: []chronos.Status{status}}) {
				r.Must(err)
				n++
			}
			wantCount(t, string(status), n, want)
		}
	})
}

// TestCarryOnFollowers: the end of a repeated execution does not start a job again that runs at most once, also
// not through another job. New work does.
func TestCarryOnFollowers(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "export"})
		r.MustPut(chronos.Job{ID: "check", Follow: chronos.Follow{Job: "export"}})
		r.MustPut(chronos.Job{ID: "charge", Follow: chronos.Follow{Job: "export"}, Delivery: chronos.AtMostOnce})
		r.MustPut(chronos.Job{ID: "mail", Follow: chronos.Follow{Job: "check"}, Delivery: chronos.AtMostOnce})
		r.MustTrigger("export", chronos.TriggerRequest{})
		r.MustTrigger("export", chronos.TriggerRequest{At: rig.At("00:02:00")})
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.StopFor(time.Minute)
		r.Must(r.RestoreWith(r.Ctx, &file, carryOn))
		// The old scheduler may have had these, too, since its last backup.
		r.MustPut(chronos.Job{ID: "new", Follow: chronos.Follow{Job: "export"}, Delivery: chronos.AtMostOnce})
		r.MustPut(chronos.Job{ID: "new-check", Follow: chronos.Follow{Job: "export"}})
		r.MustPut(chronos.Job{ID: "new-mail", Follow: chronos.Follow{Job: "new-check"}, Delivery: chronos.AtMostOnce})
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:03:00")
		rig.WantSame(t, "check", r.LedgerText("check"), []string{"follow 00:01:00 succeeded", "follow 00:02:00 succeeded"})
		for _, job := range []string{"charge", "mail", "new", "new-mail"} {
			rig.WantSame(t, job, r.LedgerText(job), []string{"follow 00:01:00 missed(restore)", "follow 00:02:00 succeeded"})
		}
	})
}

// TestCarryOnRedrives: a redrive from before the backup is repeated work, too. One after the restore runs a
// missed follower, and the jobs that follow it.
func TestCarryOnRedrives(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{ID: "invoice"})
		r.MustPut(chronos.Job{ID: "charge", Delivery: chronos.AtMostOnce, Follow: chronos.Follow{Job: "invoice"}})
		r.MustPut(chronos.Job{ID: "receipt", Delivery: chronos.AtMostOnce, Follow: chronos.Follow{Job: "charge"}})
		r.MustPut(chronos.Job{ID: "print", Follow: chronos.Follow{Job: "invoice"}})
		r.MustPut(chronos.Job{ID: "post", Delivery: chronos.AtMostOnce, Follow: chronos.Follow{Job: "print", Each: true}})
		r.Start()
		invoice := r.MustTrigger("invoice", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		r.Must(r.Cancel(r.Ctx, invoice.ID))
		time.Sleep(time.Second)
		_, err := r.Redrive(r.Ctx, invoice.ID)
		r.Must(err)
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.StopFor(time.Hour)
		r.ForgetCalls()
		r.Must(r.RestoreWith(r.Ctx, &file, carryOn))
		r.MustPut(chronos.Job{ID: "charge", Delivery: chronos.AtMostOnce, Follow: chronos.Follow{Job: "invoice", Each: true}}) // an edit
		r.MustHandle(rig.Busy(time.Second))
		r.Start()
		wantRuns := func(when string, want ...string) {
			time.Sleep(time.Minute)
			var ran []string
			for _, x := range r.Calls() {
				ran = append(ran, x.Job)
			}
			slices.Sort(ran)
			rig.WantSame(t, when, ran, want)
			r.ForgetCalls()
		}
		wantRuns("after the restore", "invoice", "print")
		for x, err := range r.Executions(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusMissed}}) {
			r.Must(err)
			if x.Reason != chronos.ReasonRestore {
				t.Errorf("%s is %s", x.ID, rig.RecordText(x))
			}
			_, err = r.Redrive(r.Ctx, x.ID)
			r.Must(err)
		}
		wantRuns("after the redrives", "charge", "post", "receipt")
		r.MustTrigger("invoice", chronos.TriggerRequest{})
		wantRuns("new work", "charge", "invoice", "post", "print", "receipt")
	})
}
