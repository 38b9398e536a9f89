package executions

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func kindsOf(r *rig.Node) []chronos.Kind {
	r.T.Helper()
	kinds, err := r.Kinds(r.Ctx)
	r.Must(err)
	return kinds
}

func kindNamed(r *rig.Node, name string) chronos.Kind {
	r.T.Helper()
	kinds := kindsOf(r)
	i := slices.IndexFunc(kinds, func(k chronos.Kind) bool { return k.Name == name })
	if i < 0 {
		r.T.Fatalf("no kind is named %q", name)
	}
	return kinds[i]
}

// wantKinds compares the counts of all kinds, and checks that Status has the same backlog.
func wantKinds(r *rig.Node, want ...string) {
	r.T.Helper()
	var got []string
	missing := map[chronos.Waiting]int{}
	for _, k := range kindsOf(r) {
		line := fmt.Sprintf("%s: %d jobs", k.Name, k.Jobs)
		if k.Backlog > 0 {
			line += fmt.Sprintf(", backlog %d %v since %s", k.Backlog, k.Waiting, rig.ClockText(k.Since))
		}
		for i, n := range []int{k.Running, k.Retrying, k.Sleeping, k.Booked} {
			if n > 0 {
				line += fmt.Sprintf(", %d %s", n, []string{"running", "retrying", "sleeping", "booked"}[i])
			}
		}
		for what, n := range k.Waiting {
			missing[what] += n
		}
		got = append(got, line)
	}
	rig.WantSame(r.T, "kinds", got, want)
	for _, b := range r.Status().Waiting {
		if missing[b.Waiting] -= b.Count; b.Since.IsZero() || (b.Kind == "") != (b.Waiting == chronos.WaitingCapacity || b.Waiting == chronos.WaitingKey) {
			r.T.Errorf("Status has %+v", b)
		}
	}
	for what, n := range missing {
		if n != 0 {
			r.T.Errorf("Status lacks %d that wait for %q", n, what)
		}
	}
}

func triggerMany(r *rig.Node, job string, n int, req chronos.TriggerRequest) {
	r.T.Helper()
	_, err := r.TriggerAll(r.Ctx, job, slices.Repeat([]chronos.TriggerRequest{req}, n))
	r.Must(err)
}

var retriesHourly = chronos.Retry{MaxAttempts: 9, Initial: time.Hour, Max: time.Hour, NoJitter: true}

func TestBacklogIsAllThatIsDue(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, name := range []string{"group", "queue", "buffer"} {
			r.MustHandleAs(name, rig.Fail)
		}
		r.MustHandleAs("key", rig.Busy(20*time.Minute))
		r.MustHandleAs("paused", rig.Succeed)
		r.MustHandleAs("sleep", func(ctx context.Context, _ chronos.Execution) error { return chronos.Sleep(ctx, "nap", time.Hour) })
		for _, j := range []chronos.Job{
			{ID: "group", Retry: retriesHourly},
			{ID: "queue", Retry: retriesHourly, Overlap: chronos.OverlapQueue},
			{ID: "buffer", Retry: retriesHourly, Overlap: chronos.OverlapBufferAll, Schedule: chronos.Every(3 * time.Minute)},
			{ID: "key", Overlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "api", Limit: 1}},
			{ID: "nobody", Overlap: chronos.OverlapAllowAll},
			{ID: "paused"},
			{ID: "sleep"},
		} {
			j.Handler = j.ID
			r.MustPut(j)
		}
		r.Start()
		r.AdvanceTo("00:01:07")
		triggerMany(r, "group", 401, chronos.TriggerRequest{Group: "hotel"})
		triggerMany(r, "queue", 3, chronos.TriggerRequest{})
		triggerMany(r, "key", 4, chronos.TriggerRequest{})
		triggerMany(r, "nobody", 5, chronos.TriggerRequest{})
		triggerMany(r, "sleep", 1, chronos.TriggerRequest{})
		r.Must(r.Pause(r.Ctx, "paused", ""))
		triggerMany(r, "paused", 6, chronos.TriggerRequest{At: rig.At("00:00:30")})
		triggerMany(r, "paused", 7, chronos.TriggerRequest{At: rig.At("00:10:05")})
		triggerMany(r, "paused", 8, chronos.TriggerRequest{At: rig.At("00:10:40")})
		r.AdvanceTo("00:10:10")
		wantKinds(r,
			"buffer: 1 jobs, backlog 2 map[overlap:2] since 00:06:00, 1 retrying",
			"group: 1 jobs, backlog 400 map[overlap:400] since 00:01:07, 1 retrying",
			"key: 1 jobs, backlog 3 map[key:3] since 00:01:07, 1 running",
			"nobody: 1 jobs, backlog 5 map[room:5] since 00:01:07",
			"paused: 1 jobs, backlog 13 map[instant:13] since 00:00:30, 8 booked",
			"queue: 1 jobs, backlog 2 map[overlap:2] since 00:01:07, 1 retrying",
			"sleep: 1 jobs, 1 sleeping",
		)
		if k := kindNamed(r, "paused"); k.LastHour.Backlog != 13 || k.Growth <= 0 {
			t.Errorf("the triggers that have passed in the pause give a peak of %d, and a growth of %v", k.LastHour.Backlog, k.Growth)
		}
		_, err := r.CancelAll(r.Ctx, chronos.Query{To: time.Now()})
		r.Must(err)
		time.Sleep(time.Second)
		wantKinds(r, "buffer: 1 jobs", "group: 1 jobs", "key: 1 jobs", "nobody: 1 jobs", "paused: 1 jobs", "queue: 1 jobs", "sleep: 1 jobs")
	})
}

func TestBacklogFollowsAnEditToItsNewHandler(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Concurrency: 1}, func(r *rig.Node) {
		r.MustHandleAs("mail", rig.Busy(time.Minute))
		r.MustPut(chronos.Job{ID: "mail", Handler: "mial", Overlap: chronos.OverlapAllowAll})
		r.Start()
		triggerMany(r, "mail", 5, chronos.TriggerRequest{})
		r.MustPut(chronos.Job{ID: "mail", Handler: "mail", Overlap: chronos.OverlapAllowAll})
		if k := kindNamed(r, "mail"); k.Backlog == 0 || k.Backlog+k.Running != 5 {
			t.Errorf("of five executions, the new kind has %d that wait and %d that run", k.Backlog, k.Running)
		}
	})
}

func TestPauseHoldsBacklog(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("mail", rig.Fail)
		r.MustPut(chronos.Job{ID: "mail", Handler: "mail", Retry: retriesHourly})
		r.Start()
		r.MustTrigger("mail", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		r.Must(r.PauseWith(r.Ctx, "mail", chronos.PauseOptions{HoldAll: true}))
		r.AdvanceTo("01:30:00")
		wantKinds(r, "mail: 1 jobs, backlog 1 map[paused:1] since 01:00:00")
	})
}

// TestCountsOutlastRetentionRestartsAndRestores also passes the end of the ring of minutes.
func TestCountsOutlastRetentionRestartsAndRestores(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Count: 3}}, func(r *rig.Node) {
		r.MustHandleAs("digest", func(_ context.Context, x chronos.Execution) error {
			if time.Sleep(time.Duration(1+x.Due.Day()) * time.Second); x.Job == "digest/2" { // 2 s on the first day, 3 s on the second
				return rig.ErrBoom
			}
			return nil
		})
		for _, id := range []string{"digest/1", "digest/2"} {
			r.MustPut(chronos.Job{ID: id, Handler: "digest", Schedule: chronos.Cron("*/20 * * * *"), Retry: chronos.Retry{MaxAttempts: 2}})
		}
		r.Start()
		time.Sleep(47*time.Hour + 30*time.Minute)
		want := kindNamed(r, "digest")
		got := fmt.Sprint(want.LastHour.Ended, want.LastDay.Ended, want.LastDay.Retried, want.LastWeek.Ended, want.LastHour.Run.Mean, want.LastWeek.Run.Max, want.LastDay.Run.Count)
		if got != "map[failed:3 succeeded:3] map[failed:72 succeeded:72] 72 map[failed:70 succeeded:70] 3s 2s 216" || r.CountRecords("digest/1") > testlong.Size(20, 10) {
			t.Errorf("with %d records, the kind has %s", r.CountRecords("digest/1"), got)
		}
		for _, q := range []chronos.ActivityQuery{{Last: 24 * time.Hour}, {Last: 24 * time.Hour, Step: 24 * time.Hour}, {Last: 7 * 24 * time.Hour, Step: 6 * time.Hour}} {
			steps, err := r.Activity(r.Ctx, q)
			r.Must(err)
			sum, end := 0, steps[0].From
			for _, step := range steps {
				if !step.From.Equal(end) {
					t.Errorf("%+v: a step begins at %v, and the one before ends at %v", q, step.From, end)
				}
				sum, end = sum+step.Ended[chronos.StatusSucceeded], step.To
			}
			if n := map[time.Duration]int{24 * time.Hour: 72, 7 * 24 * time.Hour: 142}[q.Last]; sum != n || end.Sub(steps[0].From) != q.Last || !end.After(time.Now()) {
				t.Errorf("%+v has %d successes from %v to %v, want %d", q, sum, steps[0].From, end, n)
			}
		}

		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.Stop()
		r.Open()
		if got := kindNamed(r, "digest"); !reflect.DeepEqual(got, want) {
			t.Errorf("after a restart, the kind is %+v, want %+v", got, want)
		}
		r.Stop()
		r.Opts.Dir = t.TempDir()
		r.Open()
		r.Must(r.Restore(r.Ctx, &backup))
		if got := kindNamed(r, "digest"); !reflect.DeepEqual(got, want) {
			t.Errorf("after a restore, the kind is %+v, want %+v", got, want)
		}

		r.Must(r.Delete(r.Ctx, "digest/1"))
		r.Must(r.Delete(r.Ctx, "digest/2"))
		r.StopFor(6 * 24 * time.Hour)
		wantKinds(r, "digest: 0 jobs")
		r.StopFor(3 * 24 * time.Hour) // the ring of hours has come round to its records
		wantKinds(r)
	})
}

func TestRestoreKeepsOrEndsTheBacklog(t *testing.T) {
	t.Parallel()
	for _, carryOn := range []bool{true, false} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustPut(chronos.Job{ID: "mail", Handler: "mail"})
			triggerMany(r, "mail", 5, chronos.TriggerRequest{Group: "ann"})
			triggerMany(r, "mail", 2, chronos.TriggerRequest{At: rig.At("09:00:00")})
			var backup bytes.Buffer
			r.Must(r.Backup(r.Ctx, &backup))
			r.StopFor(time.Minute)
			r.Must(r.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: carryOn}))
			want, lost := "mail: 1 jobs, 2 booked", 5
			if carryOn {
				want, lost = "mail: 1 jobs, backlog 5 map[overlap:4 room:1] since 00:00:00, 2 booked", 0
			}
			wantKinds(r, want)
			if hour := kindNamed(r, "mail").LastHour; hour.Ended[chronos.StatusLost] != lost || hour.Backlog != 5 {
				t.Errorf("CarryOn %v: the last hour has %+v", carryOn, hour)
			}
		})
	}
}

func TestRestoredKindsInheritNothingFromErasedJobs(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "mail", Handler: "mail"})
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.StopFor(time.Minute)
		r.MustPut(chronos.Job{ID: "trial", Handler: "trial"})
		triggerMany(r, "trial", 3, chronos.TriggerRequest{})
		r.Must(r.DeleteWith(r.Ctx, "trial", chronos.DeleteOptions{Erase: true}))
		r.Must(r.Restore(r.Ctx, &backup))
		if hour := kindNamed(r, "mail").LastHour; len(hour.Ended)+hour.Backlog > 0 {
			t.Errorf("a kind that has done nothing has %+v", hour)
		}
	})
}

func TestWaitIncludesTriggersAndTheirLine(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("export", rig.Busy(time.Minute))
		r.MustPut(chronos.Job{ID: "export", Handler: "export"})
		r.Start()
		triggerMany(r, "export", 5, chronos.TriggerRequest{Group: "ann"})
		r.MustTrigger("export", chronos.TriggerRequest{At: rig.At("00:20:00")}) // the wait for its own time is none
		r.AdvanceTo("00:30:00")
		hour := kindNamed(r, "export").LastHour
		if w := hour.Wait; w.Count != 6 || w.Max != 4*time.Minute || w.Mean != 100*time.Second || w.P50 < 45*time.Second || w.P50 > 75*time.Second || w.P99 < 3*time.Minute {
			t.Errorf("the waits are %+v", w)
		}
		steps, err := r.Activity(r.Ctx, chronos.ActivityQuery{Last: 32 * time.Minute})
		r.Must(err)
		var backlog []int
		for _, step := range steps[:8] {
			backlog = append(backlog, step.Backlog)
		}
		if want := []int{0, 4, 4, 3, 2, 1, 0, 0}; !slices.Equal(backlog, want) {
			t.Errorf("the backlog by minutes is %v, want %v", backlog, want)
		}
	})
}

func TestSkippedDueTimesAreCounted(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "tick", Handler: "tick", Schedule: chronos.Every(time.Minute), Misfire: chronos.MisfireSkip})
		r.StopFor(30*time.Minute + 30*time.Second)
		r.MustHandleAs("tick", rig.Succeed)
		r.Start()
		if got := kindNamed(r, "tick").LastHour.Ended; got[chronos.StatusMissed] < 29 || got[chronos.StatusMissed]+got[chronos.StatusSucceeded] != 30 {
			t.Errorf("30 due times in an outage count as %v", got)
		}
	})
}

func TestKindSaysWhenItsBacklogEnds(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("export", rig.Busy(time.Second))
		r.MustPut(chronos.Job{ID: "export", Handler: "export"})
		r.Start()
		wantGrowth := func(clock string, growth float64, doneAt string) {
			t.Helper()
			r.AdvanceTo(clock)
			k := kindNamed(r, "export")
			if math.Abs(k.Growth-growth) > 0.15 || (doneAt == "") != k.DoneAt.IsZero() || doneAt != "" && k.DoneAt.Sub(rig.At(doneAt)).Abs() > time.Minute {
				t.Errorf("at %s, a backlog of %d grows by %v, and ends at %v; want %v and %q", clock, k.Backlog, k.Growth, k.DoneAt, growth, doneAt)
			}
		}
		wantGrowth("00:10:00", 0, "")
		triggerMany(r, "export", 900, chronos.TriggerRequest{Group: "ann"})
		wantGrowth("00:10:30", -1, "00:25:00") // a crowd that has just arrived drains
		wantGrowth("00:18:00", -1, "00:25:00")
		r.Must(r.PauseGroup(r.Ctx, "export", "ann", ""))
		wantGrowth("00:30:00", 0, "")
		r.Must(r.ResumeGroup(r.Ctx, "export", "ann"))
		wantGrowth("00:30:40", -1, "00:37:00") // the repair shows at once
		for minute := 31; minute <= 40; minute++ {
			r.AdvanceTo(fmt.Sprintf("00:%d:00", minute))
			triggerMany(r, "export", 120, chronos.TriggerRequest{Group: "ann"})
		}
		wantGrowth("00:40:50", 1, "") // it falls between two batches, and yet it grows
	})
}

func TestCancelDoesNotHastenTheEndOfTheRest(t *testing.T) {
	t.Parallel()
	for _, clock := range []string{"00:10:00", "00:17:00"} { // at the peak, and when the peak is long past
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustHandleAs("export", rig.Busy(time.Second))
			r.MustPut(chronos.Job{ID: "export", Handler: "export", Concurrency: chronos.Concurrency{Key: "exports", Limit: 1}})
			r.Start()
			r.AdvanceTo("00:10:00")
			triggerMany(r, "export", 900, chronos.TriggerRequest{Group: "ann"})
			triggerMany(r, "export", 900, chronos.TriggerRequest{Group: "bob"})
			r.AdvanceTo(clock)
			_, err := r.CancelGroup(r.Ctx, "export", "bob")
			r.Must(err)
			time.Sleep(30 * time.Second)
			if k := kindNamed(r, "export"); math.Abs(k.Growth+1) > 0.15 {
				t.Errorf("after a cancel at %s, a backlog that loses one a second grows by %v", clock, k.Growth)
			}
		})
	}
}

func TestPassingCrowdPromisesNoEndOfAStuckBacklog(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("book", failsOnPayload)
		r.MustPut(chronos.Job{ID: "book", Handler: "book", Retry: retriesHourly})
		r.Start()
		triggerMany(r, "book", 11, chronos.TriggerRequest{Group: "hotel", Payload: []byte("no hotel")})
		r.AdvanceTo("00:20:10")
		triggerMany(r, "book", 2, chronos.TriggerRequest{Group: "ann"}) // the second waits for a minute
		for r.AdvanceTo("00:21:15"); time.Now().Before(rig.At("00:28:00")); time.Sleep(10 * time.Second) {
			if k := kindNamed(r, "book"); k.Backlog != 10 || !k.DoneAt.IsZero() {
				t.Fatalf("at %s, a backlog of %d that does not move ends at %v", rig.ClockText(time.Now()), k.Backlog, k.DoneAt)
			}
		}
	})
}

func jobsOfKind(r *rig.Node, kind, after string) (ids []string) {
	r.T.Helper()
	for job, err := range r.JobsOfKind(r.Ctx, kind, after) {
		r.Must(err)
		if ids = append(ids, job.ID); job.State.Kind != kind {
			r.T.Errorf("%s is listed under %q, and has the kind %q", job.ID, kind, job.State.Kind)
		}
	}
	return ids
}

func TestKindsAreBounded(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		hook := func(i int) chronos.Job {
			return chronos.Job{ID: fmt.Sprintf("hook/%03d", i), Webhook: &chronos.Webhook{URL: fmt.Sprintf("https://Shop-%d.example/a?b", i)}}
		}
		for i := range 400 {
			r.MustPut(hook(i))
		}
		for i := range 201 { // the hosts have taken no place from these
			r.MustPut(chronos.Job{ID: fmt.Sprintf("own/%03d", i), Handler: fmt.Sprint("h", i)})
		}
		others := jobsOfKind(r, chronos.KindOther, "")
		if n := len(kindsOf(r)); n != 301 || kindNamed(r, chronos.KindOther).Jobs != 301 || len(others) != 301 || others[0] != "hook/100" || others[300] != "own/200" {
			t.Fatalf("there are %d kinds, and the other jobs are %v", n, others)
		}
		rig.WantSame(t, "jobs after an ID", jobsOfKind(r, chronos.KindOther, "hook/398"), []string{"hook/399", "own/200"})

		r.MustTrigger("hook/007", chronos.TriggerRequest{})
		r.Must(r.Delete(r.Ctx, "hook/007"))
		r.MustPut(hook(400))
		time.Sleep(25 * time.Hour)
		r.MustPut(hook(401))
		r.MustPut(hook(402))
		for id, want := range map[string]string{"hook/400": "*", "hook/401": "webhook:shop-401.example", "hook/402": "*"} {
			if got := r.MustGet(id).State.Kind; got != want {
				t.Errorf("%s has the kind %q, want %q", id, got, want)
			}
		}
		if k := kindNamed(r, "webhook:shop-401.example"); k.LastWeek.Backlog > 0 || len(kindsOf(r)) != 301 {
			t.Errorf("a new kind has inherited %+v", k.LastWeek)
		}
	})
}

func TestKindsKeepNoSecretAndNoErasedHost(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for id, w := range map[string]chronos.Webhook{
			"secret": {SecretURL: "https://token.example/"}, "ann": {URL: "https://ann.example/"},
			"bob/1": {URL: "https://bob.example/"}, "bob/2": {URL: "https://bob.example/"}, "cy": {URL: "https://cy.example/"},
		} {
			r.MustPut(chronos.Job{ID: id, Webhook: &w})
			r.Must(r.Cancel(r.Ctx, r.MustTrigger(id, chronos.TriggerRequest{}).ID))
		}
		r.Must(r.Delete(r.Ctx, "cy"))
		for _, id := range []string{"ann", "bob/1"} {
			r.Must(r.DeleteWith(r.Ctx, id, chronos.DeleteOptions{Erase: true}))
		}
		wantKinds(r, "webhook:: 1 jobs", "webhook:bob.example: 1 jobs", "webhook:cy.example: 0 jobs")
	})
}

func TestErasureForgetsTheHostOfAJobThatRetentionHasRemoved(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "ann", Webhook: &chronos.Webhook{URL: "https://ann.example/"}})
		r.MustTrigger("ann", chronos.TriggerRequest{At: rig.At("09:00:00")})
		r.Must(r.DeleteWith(r.Ctx, "ann", chronos.DeleteOptions{DropTriggers: true}))
		r.Start()
		time.Sleep(30 * time.Hour)
		wantKinds(r, "webhook:ann.example: 0 jobs")
		rig.WantError(t, r.DeleteWith(r.Ctx, "ann", chronos.DeleteOptions{Erase: true}), chronos.ErrNotFound)
		wantKinds(r)
	})
}

func TestQueryByKind(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		many := make([]chronos.Job, 4100) // more than a list keeps in memory
		for i := range many {
			many[i] = chronos.Job{ID: fmt.Sprint("digest/", i), Handler: "digest"}
		}
		_, err := r.PutAll(r.Ctx, many)
		r.Must(err)
		vip := map[string]string{"plan": "vip"}
		for _, j := range []chronos.Job{{ID: "mail/1", Handler: "mail", Labels: vip}, {ID: "mail/2", Handler: "mail"}, {ID: "export", Handler: "old", Labels: vip}} {
			r.MustPut(j)
		}
		for _, id := range []string{"mail/1", "digest/7", "export", "mail/2", "digest/8", "export"} {
			time.Sleep(time.Second)
			r.MustTrigger(id, chronos.TriggerRequest{})
		}
		r.MustPut(chronos.Job{ID: "export", Handler: "export", Labels: vip})
		r.Must(r.Delete(r.Ctx, "mail/2"))
		isVIP, err := chronos.ParseLabels("plan=vip")
		r.Must(err)
		for want, q := range map[string]chronos.Query{
			"mail/2 mail/1":     {Kind: "mail"},
			"mail/1":            {Kind: "mail", Labels: isVIP},
			"digest/8 digest/7": {Kind: "digest"},
			"export export":     {Kind: "export"},
			"digest/7":          {Kind: "digest", Job: "digest/7"},
			"":                  {Kind: "export", Job: "mail/1"},
			" ":                 {Kind: "old"},
			"  ":                {Kind: "unknown"},
		} {
			var got []string
			for q.Limit = 1; ; { // one page after the other
				x, found := firstOf(r, q)
				if !found {
					break
				}
				got, q.After = append(got, x.Job), x.ID
			}
			rig.WantSame(t, q.Kind, got, strings.Fields(want))
		}
		rig.WantSame(t, "jobs", jobsOfKind(r, "mail", ""), []string{"mail/1"})
		if n := len(jobsOfKind(r, "digest", "")); n != len(many) {
			t.Errorf("%d digests are listed", n)
		}
	})
}

func TestHandlersAreNoHostsAndNotTheOtherKind(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "hook", Webhook: &chronos.Webhook{URL: "http://billing/"}})
		r.MustTrigger("hook", chronos.TriggerRequest{})
		for i, name := range []string{"webhook:billing", "handler:webhook:billing", "handler:mail", "*"} {
			r.MustTrigger(r.MustPut(chronos.Job{ID: fmt.Sprint("own/", i), Handler: name}).ID, chronos.TriggerRequest{})
		}
		for kind, want := range map[string]int{"webhook:billing": 1, chronos.KindOther: 0} {
			if n, err := r.CancelAll(r.Ctx, chronos.Query{Kind: kind}); n != want || err != nil {
				t.Errorf("the kind %s had %d executions to cancel, want %d: %v", kind, n, want, err)
			}
		}
		for i, kind := range []string{"handler:webhook:billing", "handler:handler:webhook:billing", "handler:mail", "handler:*"} {
			rig.WantSame(t, kind, jobsOfKind(r, kind, ""), []string{fmt.Sprint("own/", i)})
		}
	})
}

func TestQueryTakesTheLongestKind(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "hook", Webhook: &chronos.Webhook{URL: "https://" + strings.Repeat("shop.", 49) + "example:8443/"}})
		r.MustTrigger("hook", chronos.TriggerRequest{})
		if n, err := r.CountExecutions(r.Ctx, chronos.Query{Kind: kindsOf(r)[0].Name}); n != 1 || err != nil {
			t.Errorf("the kind has %d executions: %v", n, err)
		}
	})
}

func firstOf(r *rig.Node, q chronos.Query) (chronos.Execution, bool) {
	r.T.Helper()
	for x, err := range r.Executions(r.Ctx, q) {
		r.Must(err)
		return x, true
	}
	return chronos.Execution{}, false
}

// TestKindsAfterAnUpgrade has more jobs and executions than one step of the migration takes.
func TestKindsAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	upgrade := rig.StoreOldFormat(t, 5)
	rig.OnDisk(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		jobs := make([]chronos.Job, 2500)
		for i := range jobs {
			jobs[i] = chronos.Job{ID: fmt.Sprint("mail/", i), Handler: "mail"}
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		triggerMany(r, "mail/9", 2500, chronos.TriggerRequest{Group: "ann"})
		r.MustTrigger("mail/0", chronos.TriggerRequest{})
		r.Must(r.Delete(r.Ctx, "mail/0"))
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.Stop()
		upgrade()
		r.Open()
		_, err = r.Kinds(r.Ctx)
		rig.WantError(t, err, chronos.ErrConflict)
		_, err = r.CountExecutions(r.Ctx, chronos.Query{Kind: "mail"})
		rig.WantError(t, err, chronos.ErrConflict)
		r.Start()
		time.Sleep(time.Second)
		const want = "mail: 2499 jobs, backlog 2500 map[overlap:2499 room:1] since 00:00:00"
		wantKinds(r, want)
		if n, err := r.CountExecutions(r.Ctx, chronos.Query{Kind: "mail"}); n != 2501 || err != nil {
			t.Errorf("the kind has %d executions, with that of the deleted job: %v", n, err)
		}

		r.Stop()
		r.Opts.Dir = t.TempDir()
		r.Open()
		r.Must(r.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: true}))
		r.Start()
		time.Sleep(time.Second)
		wantKinds(r, want)
	})
}

func TestKindsAreTheSameOnEveryNode(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c"}
	rig.InCluster(t, names, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "tick", Handler: "h", Schedule: chronos.Cron("* * * * *")})
		absent := c.Follower()
		c.Close(absent)
		time.Sleep(3*time.Minute + 20*time.Second)
		c.Open(absent)
		time.Sleep(5 * time.Second)
		want, err := c.LeaderNode().Kinds(t.Context())
		if err != nil || want[0].LastHour.Ended[chronos.StatusSucceeded] != 3 {
			t.Fatalf("the leader has %+v: %v", want, err)
		}
		for _, name := range names {
			if got, err := c.Nodes[name].Kinds(t.Context()); !reflect.DeepEqual(got, want) {
				t.Errorf("%s has %+v (%v), and the leader %+v", name, got, err, want)
			}
		}
	})
}

func TestBadActivityQueries(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for q, field := range map[chronos.ActivityQuery]string{
			{Last: -time.Hour}: "Last", {Last: 169 * time.Hour}: "Last", {Step: 7 * time.Minute}: "Last",
			{Step: time.Second}: "Step", {Step: -time.Minute}: "Step", {Last: 25 * time.Hour, Step: time.Minute}: "Step",
		} {
			_, err := r.Activity(r.Ctx, q)
			rig.WantField(t, err, "ActivityQuery."+field)
		}
	})
}
