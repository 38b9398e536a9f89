package chronosprom_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
	chronosprom "github.com/chronos-go/chronos/prometheus"

	"github.com/prometheus/client_golang/prometheus"
)

// The series that ChronosQueueOld and ChronosLate read must not count the time in which a call fills.
func TestBatchIsNotLateWhileItFills(t *testing.T) {
	c := chronosprom.New(chronosprom.Options{})
	registry := prometheus.NewRegistry()
	registry.MustRegister(c)
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{Around: []chronos.Around{c.Around}}, func(r *rig.Node) {
		s := &troubles.Service{Node: r}
		job := chronos.Job{ID: "digest", Parallel: 1, Batch: chronos.Batch{Wait: time.Hour, ByGroup: true}}
		chronos.BatchQueue(r.Scheduler, job, func(ctx context.Context, _ []*chronos.Item[int]) error {
			return rig.Busy(time.Minute)(ctx, chronos.Execution{})
		})
		r.Start()
		c.Observe(r.Scheduler)
		for _, group := range slices.Repeat([]string{"ann", "bob"}, 3) {
			r.MustTrigger("digest", chronos.TriggerRequest{Group: group, Payload: []byte("1")})
		}
		want := func(name string, least, most float64) {
			t.Helper()
			families, err := registry.Gather()
			r.Must(err)
			highest := -1.0
			for _, family := range families {
				for _, m := range family.GetMetric() {
					if family.GetName() == name {
						highest = max(highest, m.GetGauge().GetValue(), m.GetCounter().GetValue(), m.GetHistogram().GetSampleSum())
					}
				}
			}
			if highest < least || highest > most {
				t.Errorf("at %s, %s is %v, want %v to %v", rig.ClockText(time.Now()), name, highest, least, most)
			}
		}
		s.Pass(30 * time.Minute)
		want("chronos_kind_backlog", 0, 0)
		want("chronos_kind_booked", 6, 6)
		want("chronos_queue_age_seconds", 0, 0)

		s.Pass(30*time.Minute + 30*time.Second) // one call runs, and the other waits for it
		want("chronos_attempts_running", 1, 1)
		want("chronos_kind_running", 3, 3)
		want("chronos_kind_backlog_age_seconds", 29, 31)
		want("chronos_queue_age_seconds", 29, 31)

		s.Pass(2 * time.Minute)
		want("chronos_attempts_total", 2, 2)
		want("chronos_attempt_lateness_seconds", 59, 61)
		want("chronos_kind_recent_calls", 2, 2)
		want("chronos_kind_recent_attempts", 6, 6)
		want("chronos_kind_lateness_p99_seconds", 0, 61)
	})
}
