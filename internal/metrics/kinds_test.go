package metrics_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/ledger/backlog"
	"github.com/chronos-go/chronos/internal/metrics"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

const noSeries = -1

// scrape returns all series of a node, as a collector with a limit for jobs reports them.
func scrape(r *rig.Node, selector chronos.Selector, limit int) map[string]float64 {
	r.T.Helper()
	synctest.Wait()
	choice, err := metrics.NewChooser(r.Scheduler, selector, limit).Choose(r.Ctx)
	r.Must(err)
	return series(r.T, metrics.State{NodeStatus: r.Status(), Choice: choice, Now: time.Now()})
}

func wantSeries(t *testing.T, all, want map[string]float64) {
	t.Helper()
	for name, value := range want {
		if got, ok := all[name]; ok && got != value || !ok && value != noSeries {
			t.Errorf("%s is %v (reported: %t), want %v", name, got, ok, value)
		}
	}
}

// withAndWithoutKinds runs a test on a running node, once while its kinds are not counted yet.
func withAndWithoutKinds(t *testing.T, test func(r *rig.Node, counted bool)) {
	for _, counted := range []bool{false, true} {
		t.Run(fmt.Sprint("counted=", counted), func(t *testing.T) {
			removeIndexes := rig.Unindexed(t)
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.Start()
				if !counted {
					removeIndexes()
				}
				test(r, counted)
			})
		})
	}
}

func enqueue(r *rig.Node, job string, n int, like chronos.TriggerRequest) {
	r.T.Helper()
	for range n {
		r.MustTrigger(job, like)
	}
}

var retriesLate = chronos.Retry{MaxAttempts: 9, Initial: 24 * time.Hour, NoJitter: true}

func TestPoisonedItemIsBacklog(t *testing.T) {
	withAndWithoutKinds(t, func(r *rig.Node, counted bool) {
		r.MustHandleAs("book", rig.Fail)
		r.MustPut(chronos.Job{ID: "bookings", Handler: "book", Retry: retriesLate})
		r.MustPut(chronos.Job{ID: "export", Handler: "book", Retry: retriesLate, TriggerOverlap: chronos.OverlapQueue})
		enqueue(r, "bookings", 41, chronos.TriggerRequest{Group: "hotel"})
		time.Sleep(7 * time.Minute)
		enqueue(r, "export", 3, chronos.TriggerRequest{})
		time.Sleep(30 * time.Minute)
		all := scrape(r, nil, 10)
		wantSeries(r.T, all, map[string]float64{
			"queue_length overlap": 42, "queue_age_seconds overlap": 37 * 60, "queue_length room": 0, "queue_age_seconds room": 0, "queue_length paused": 0,
			"kind_backlog book overlap": 42, "kind_backlog_age_seconds book overlap": 37 * 60, "kind_backlog book paused": 0,
		})
		if !counted { // what is not known must not look like 0
			wantSeries(r.T, all, map[string]float64{"kind_backlog book room": noSeries, "kind_retrying book": noSeries, "queue_length instant": noSeries})
		}

		r.Must(r.Pause(r.Ctx, "bookings", "we look at it"))
		wantSeries(r.T, scrape(r, nil, 10), map[string]float64{
			"kind_backlog book paused": 40, "kind_backlog_age_seconds book paused": 37 * 60, "kind_backlog book overlap": 2, "kind_backlog_age_seconds book overlap": 30 * 60,
		})
	})
}

// The stored counts have all three groups as waiting for overlap.
func TestPausesAreToldFromBlockedGroups(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("book", rig.Fail)
		r.MustPut(chronos.Job{ID: "retries", Handler: "book", Retry: retriesLate})
		r.MustPut(chronos.Job{ID: "stops", Handler: "book", PauseGroupOnFailure: true})
		r.Must(r.PauseGroup(r.Ctx, "retries", "disputed", ""))
		enqueue(r, "retries", 5, chronos.TriggerRequest{Group: "disputed"})
		r.MustTrigger("retries", chronos.TriggerRequest{Group: "disputed", At: time.Now().Add(time.Minute)})
		r.MustTrigger("retries", chronos.TriggerRequest{Group: "disputed", At: time.Now().Add(time.Hour)})
		r.Start()
		time.Sleep(10 * time.Minute)
		enqueue(r, "stops", 4, chronos.TriggerRequest{Group: "failed"})
		time.Sleep(10 * time.Minute)
		enqueue(r, "retries", 3, chronos.TriggerRequest{Group: "poisoned"})
		enqueue(r, "retries", 1, chronos.TriggerRequest{Group: "disputed"}) // in the same second
		time.Sleep(10 * time.Minute)
		wantSeries(r.T, scrape(r, nil, 10), map[string]float64{
			"kind_backlog book paused": 7, "kind_backlog_age_seconds book paused": 1800, "queue_length paused": 7,
			"kind_backlog book failure": 3, "kind_backlog_age_seconds book failure": 1200, "queue_length failure": 3,
			"kind_backlog book overlap": 2, "kind_backlog_age_seconds book overlap": 600, "queue_age_seconds overlap": 600,
			"kind_backlog book instant": 0, "kind_booked book": 1, "kind_retrying book": 1,
		})

		r.Must(r.Pause(r.Ctx, "stops", "a person takes it over"))
		r.Must(r.Pause(r.Ctx, "retries", "its paused group counts once"))
		wantSeries(r.T, scrape(r, nil, 10), map[string]float64{"kind_backlog book paused": 12, "kind_backlog book failure": 0, "kind_backlog book overlap": 0})
	})
}

func TestPausedJobsHoldTheirTriggers(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("mail", rig.Fail)
		for _, id := range []string{"asked", "held", "itself"} {
			r.MustPut(chronos.Job{ID: id, Handler: "mail", PauseOnFailure: true})
		}
		for _, after := range []time.Duration{time.Minute, 2 * time.Minute, time.Hour} {
			r.MustTrigger("asked", chronos.TriggerRequest{At: time.Now().Add(after)})
			r.MustTrigger("itself", chronos.TriggerRequest{At: time.Now().Add(after)})
		}
		r.Must(r.Pause(r.Ctx, "asked", ""))
		r.Must(r.PauseWith(r.Ctx, "held", chronos.PauseOptions{HoldAll: true}))
		r.Start()
		time.Sleep(5 * time.Minute)
		r.MustTrigger("held", chronos.TriggerRequest{})
		time.Sleep(5 * time.Minute)
		wantSeries(r.T, scrape(r, nil, 10), map[string]float64{
			"kind_backlog mail paused": 3, "kind_backlog_age_seconds mail paused": 540, "kind_backlog mail failure": 1, "kind_backlog_age_seconds mail failure": 480,
			"kind_backlog mail instant": 0, "kind_booked mail": 2, "kind_jobs mail": 3,
		})
	})
}

func TestMorePausesThanAPage(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		const n = ledger.PageSize + 2
		r.MustHandle(rig.Succeed)
		jobs := many("job", n, chronos.Job{Handler: "h"})
		_, err := r.PutAll(r.Ctx, append(jobs, chronos.Job{ID: "groups", Handler: "h"}))
		r.Must(err)
		for _, j := range jobs {
			r.Must(r.Pause(r.Ctx, j.ID, ""))
			r.Must(r.PauseGroup(r.Ctx, "groups", j.ID, ""))
			enqueue(r, j.ID, 2, chronos.TriggerRequest{Group: "g"})
			enqueue(r, "groups", 2, chronos.TriggerRequest{Group: j.ID})
		}
		r.Start()
		wantSeries(r.T, scrape(r, nil, 10), map[string]float64{"kind_backlog h paused": 4 * n, "kind_backlog h overlap": 0})
	})
}

func TestUnfinishedWorkOfKinds(t *testing.T) {
	rig.InMemory(t, chronos.Options{Concurrency: 1}, func(r *rig.Node) {
		r.MustHandleAs("trial", func(ctx context.Context, _ chronos.Execution) error { return chronos.Sleep(ctx, "wait", time.Hour) })
		r.MustHandleAs("export", rig.Busy(4*time.Minute))
		r.MustPut(chronos.Job{ID: "trial", Handler: "trial"})
		r.MustPut(chronos.Job{ID: "export", Handler: "export", TriggerOverlap: chronos.OverlapAllowAll})
		r.Start()
		r.MustTrigger("trial", chronos.TriggerRequest{})
		time.Sleep(time.Minute)
		enqueue(r, "export", 9, chronos.TriggerRequest{})
		time.Sleep(9 * time.Minute)
		all := scrape(r, nil, 10)
		wantSeries(r.T, all, map[string]float64{
			"kind_sleeping trial": 1, "kind_backlog trial room": 0, "kind_sleeping export": 0, "kind_jobs *": noSeries, "kind_lateness_p99_seconds trial": 0,
			"kind_running export": 1, "kind_backlog export room": 6, "kind_backlog_age_seconds export room": 540, "queue_length room": 6,
		})
		if late := all["kind_lateness_p99_seconds export"]; late < 180 || late > 240 {
			r.T.Errorf("the second export was four minutes late, and the percentile is %v s", late)
		}
	})
}

// Failures count for their kind, whichever jobs have series.
func TestFailuresOfKinds(t *testing.T) {
	withAndWithoutKinds(t, func(r *rig.Node, _ bool) {
		r.MustHandleAs("mail", rig.Fail)
		r.MustHandleAs("report", rig.Succeed)
		_, err := r.PutAll(r.Ctx, many("digest", 20, chronos.Job{Handler: "mail", Schedule: chronos.Every(time.Minute), MaxRuns: 1}))
		r.Must(err)
		r.MustPut(chronos.Job{ID: "again", Handler: "mail", Schedule: chronos.Every(time.Minute)})
		r.MustPut(chronos.Job{ID: "stale", Handler: "report", SucceedWithin: time.Minute})
		time.Sleep(190 * time.Second)
		for _, all := range []map[string]float64{scrape(r, nil, 2), scrape(r, nil, -1), scrape(r, chronos.Selector{"no": "job"}, 500)} {
			wantSeries(r.T, all, map[string]float64{
				"kind_failing_jobs mail": 21, "kind_unrepaired_failures mail": 23, "kind_failures_in_a_row mail": 3, "kind_overdue_jobs mail": 0,
				"kind_failing_jobs report": 0, "kind_overdue_jobs report": 1,
			})
		}
	})
}

func TestSeriesOfKindsAreBounded(t *testing.T) {
	withAndWithoutKinds(t, func(r *rig.Node, _ bool) {
		jobs := many("job", 400, chronos.Job{SucceedWithin: time.Minute})
		for i := range jobs {
			jobs[i].Handler = jobs[i].ID
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		time.Sleep(2 * time.Minute)
		kinds, overdue := 0, 0.0
		for name, n := range scrape(r, nil, -1) {
			if strings.HasPrefix(name, "kind_overdue_jobs ") {
				kinds, overdue = kinds+1, overdue+n
			}
		}
		if kinds > 301 || overdue != 400 {
			r.T.Errorf("%d kinds have %v overdue jobs, want at most 301 with 400", kinds, overdue)
		}
	})
}

// BenchmarkSurvey measures what a scrape reads of a backlog of 100,000 items in 1,000 groups, of which some are paused.
func BenchmarkSurvey(b *testing.B) {
	s, err := chronos.New(chronos.Options{Dir: b.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	must(s.Put(b.Context(), chronos.Job{ID: "job", Handler: "h"}))
	for group := range 1_000 {
		must(s.TriggerAll(b.Context(), "job", slices.Repeat([]chronos.TriggerRequest{{Group: fmt.Sprint(group)}}, 100)))
	}
	paused := 0
	for _, groups := range []int{0, 10, 1_000} {
		b.Run(fmt.Sprint("paused=", groups), func(b *testing.B) {
			for ; paused < groups; paused++ {
				must(nil, s.PauseGroup(b.Context(), "job", fmt.Sprint(paused), ""))
			}
			b.ReportAllocs()
			for b.Loop() {
				must(backlog.Take(b.Context(), bridge.Of(s)))
			}
		})
	}
}
