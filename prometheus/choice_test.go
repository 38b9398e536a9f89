package chronosprom_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	chronosprom "github.com/chronos-go/chronos/prometheus"
)

// The jobs of users come first by ID. A declared job has series all the same, and so has one that begins to fail a
// day later, with its first failure.
func TestSeriesOfJobsThatMatter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		n := open(t, chronosprom.Options{MaxJobs: 3}, chronos.Options{})
		defer n.close()
		n.handle("good", func(context.Context, chronos.Execution) error { return nil })
		n.handle("bad", func(context.Context, chronos.Execution) error { return errors.New("down") })
		for i := range 10 {
			n.put(chronos.Job{ID: fmt.Sprint("a-", i), Handler: "good", Schedule: chronos.Every(24 * time.Hour)})
		}
		n.put(chronos.Job{ID: "late", Handler: "bad", Schedule: chronos.At(begin.Add(24*time.Hour + time.Second))})
		if _, err := n.Declare(t.Context(), "shop", []chronos.Job{{ID: "real", Handler: "good"}}); err != nil {
			t.Fatal(err)
		}
		n.run()
		n.want(map[string]float64{
			"chronos_job_paused{job_id=real}": 0, "chronos_job_paused{job_id=a-1}": 0, "chronos_job_paused{job_id=late}": absent,
			"chronos_job_series_truncated": 1, "chronos_jobs_without_series": 0, "chronos_start_timestamp_seconds": unix(begin),
		})
		time.Sleep(24*time.Hour + time.Minute)
		n.want(map[string]float64{
			"chronos_job_paused{job_id=real}": 0, "chronos_job_paused{job_id=a-1}": absent,
			"chronos_job_failures_in_a_row{job_id=late}": 1, "chronos_job_executions_total{job_id=late,status=failed}": 1,
		})
		for i := range 3 {
			n.put(chronos.Job{ID: fmt.Sprint("b-", i), Handler: "good", SucceedWithin: time.Minute})
		}
		time.Sleep(2 * time.Minute)
		n.want(map[string]float64{"chronos_job_overdue{job_id=b-0}": 1, "chronos_jobs_without_series": 2})
	})
}

// A failed item counts although later ones have succeeded, until it is redriven. Its job gets series for it.
func TestUnrepairedFailures(t *testing.T) {
	for maxJobs, ofJob := range map[int]float64{1: 1, -1: absent} {
		synctest.Test(t, func(t *testing.T) {
			n := open(t, chronosprom.Options{MaxJobs: maxJobs}, chronos.Options{})
			defer n.close()
			n.handle("mail", func(_ context.Context, x chronos.Execution) error {
				if x.Key == "first" && x.Attempt == 1 {
					return errors.New("down")
				}
				return nil
			})
			n.put(chronos.Job{ID: "a", Handler: "mail"}, chronos.Job{ID: "mail", Handler: "mail"})
			n.run()
			if _, err := n.TriggerAll(t.Context(), "mail", []chronos.TriggerRequest{{Group: "g", Key: "first"}, {Group: "g"}}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			n.want(map[string]float64{"chronos_unrepaired_failures": 1, "chronos_job_unrepaired_failures{job_id=mail}": ofJob})
			if _, err := n.RedriveAll(t.Context(), chronos.Query{Stage: chronos.StageFailed}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			n.want(map[string]float64{"chronos_unrepaired_failures": 0})
		})
	}
}
