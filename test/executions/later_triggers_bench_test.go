package executions

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// BenchmarkWaitingTriggers measures a start with 100,000 waiting triggers on one job: the heap that
// they take, and the time until a trigger runs that is due. Start it with -benchtime=1x.
func BenchmarkWaitingTriggers(b *testing.B) {
	const waiting = 100_000
	for b.Loop() {
		_, without := startUntilFirstRun(b, dirWithTriggers(b, 0))
		took, with := startUntilFirstRun(b, dirWithTriggers(b, waiting))
		b.ReportMetric(took.Seconds()*1000, "ms-to-first-run")
		b.ReportMetric((float64(with)-float64(without))/waiting, "heap-B/trigger")
	}
}

// dirWithTriggers returns a directory with n triggers for tomorrow, and one that is due at once.
func dirWithTriggers(b *testing.B, n int) string {
	const callers = 200
	dir := b.TempDir()
	s, err := rig.New(b, chronos.Options{Dir: dir, Logger: rig.Quiet})
	if err != nil {
		b.Fatal(err)
	}
	if _, err := s.Put(b.Context(), chronos.Job{ID: "job", Handler: "h"}); err != nil {
		b.Fatal(err)
	}
	trigger := func(in time.Duration) {
		if _, err := s.Trigger(b.Context(), "job", chronos.TriggerRequest{At: time.Now().Add(in)}); err != nil {
			b.Error(err)
		}
	}
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for range n / callers {
				trigger(24 * time.Hour)
			}
		})
	}
	wg.Wait()
	trigger(10 * time.Millisecond)
	if err := s.Close(); err != nil {
		b.Fatal(err)
	}
	return dir
}

// startUntilFirstRun returns the time from New to the first run, and the size of the heap then.
func startUntilFirstRun(b *testing.B, dir string) (took time.Duration, heap uint64) {
	began := time.Now()
	s, err := rig.New(b, chronos.Options{Dir: dir, Logger: rig.Quiet})
	if err != nil {
		b.Fatal(err)
	}
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	err = s.Handle("h", func(context.Context, chronos.Execution) error {
		defer stop()
		took = time.Since(began)
		runtime.GC()
		runtime.GC() // the second one empties pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		heap = m.HeapAlloc
		return nil
	})
	if err := errors.Join(err, s.Run(ctx), s.Close()); err != nil {
		b.Fatal(err)
	}
	return took, heap
}
