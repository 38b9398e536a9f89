package executions

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// BenchmarkOverview measures what an overview reads, with as many jobs as items. The items wait in groups of ten.
func BenchmarkOverview(b *testing.B) {
	s, ctx := openForItems(b, b.TempDir(), chronos.Job{}), b.Context()
	jobs := make([]chronos.Job, *benchItems)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: fmt.Sprint("customer-", i), Handler: fmt.Sprint("kind-", i%20), Schedule: chronos.Cron("0 3 1 1 *")}
	}
	if _, err := s.PutAll(ctx, jobs); err != nil {
		b.Fatal(err)
	}
	if _, err := s.TriggerAll(ctx, "job", itemsIn(*benchItems/10, time.Time{})); err != nil {
		b.Fatal(err)
	}
	for name, read := range map[string]func() error{
		"Status":        func() error { return s.Status().Err },
		"Kinds":         func() error { _, err := s.Kinds(ctx); return err },
		"Activity":      func() error { _, err := s.Activity(ctx, chronos.ActivityQuery{Last: 24 * time.Hour}); return err },
		"Groups":        func() error { _, err := s.Groups(ctx, chronos.GroupQuery{}); return err },
		"Groups-oldest": func() error { _, err := s.Groups(ctx, chronos.GroupQuery{Oldest: true}); return err },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := read(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
