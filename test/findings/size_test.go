package findings

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// crowds has ways to give many jobs the same condition.
var crowds = map[string]func(tb testing.TB, s *chronos.Scheduler, n int){
	"healthy": func(tb testing.TB, s *chronos.Scheduler, n int) { putMany(tb, s, n, chronos.Cron("0 0 29 2 *")) },
	"paused": func(tb testing.TB, s *chronos.Scheduler, n int) {
		putMany(tb, s, n, chronos.Schedule{})
		if _, err := s.PauseAll(tb.Context(), ofCrowd, ""); err != nil {
			tb.Fatal(err)
		}
	},
	"failing": func(tb testing.TB, s *chronos.Scheduler, n int) {
		putMany(tb, s, n, chronos.At(time.Now().Add(time.Second)))
		for counts := (chronos.JobCounts{}); counts.Failing < n; counts, _ = s.CountJobs(tb.Context()) {
			time.Sleep(2 * time.Second)
		}
	},
}

var ofCrowd = chronos.Selector{"in": "crowd"}

// putMany puts jobs with the handler "crowd", which fails.
func putMany(tb testing.TB, s *chronos.Scheduler, n int, schedule chronos.Schedule) {
	if err := s.Handle("crowd", rig.Fail); err != nil {
		tb.Fatal(err)
	}
	jobs := make([]chronos.Job, n)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: fmt.Sprintf("job-%06d", i), Handler: "crowd", Schedule: schedule, Labels: ofCrowd}
	}
	if _, err := s.PutAll(tb.Context(), jobs); err != nil {
		tb.Fatal(err)
	}
}

// This test is not parallel, because it counts the allocations of the process.
func TestCostDoesNotGrowWithJobs(t *testing.T) {
	for name, fill := range crowds {
		allocations := func(n int) (count float64) {
			troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
				fill(s.T, s.Scheduler, n)
				s.Pass(time.Second)
				count = testing.AllocsPerRun(1, func() { s.Findings(s.Ctx) })
			})
			return count
		}
		// Both sizes use up the budget, and fit into memory. A read from Badger allocates more; see BenchmarkFindings.
		few := allocations(6_000)
		many := allocations(9_000)
		t.Logf("%s: %.0f allocations with few jobs, and %.0f with many", name, few, many)
		if many > 1.2*few {
			t.Errorf("%s: the cost grows", name)
		}
	}
}

func BenchmarkFindings(b *testing.B) {
	for name, fill := range crowds {
		for _, n := range []int{10_000, 100_000} {
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				s, err := chronos.New(chronos.Options{Dir: b.TempDir(), Logger: rig.Quiet})
				if err != nil {
					b.Fatal(err)
				}
				defer s.Close()
				go s.Run(b.Context())
				fill(b, s, n)
				b.ReportAllocs()
				for b.Loop() {
					s.Findings(b.Context())
				}
			})
		}
	}
}

func TestFloodIsCountedAndHidesNoOtherKind(t *testing.T) {
	t.Parallel()
	log, opts := withLog()
	troubles.Play(t, opts, func(s *troubles.Service) {
		crowds["paused"](s.T, s.Scheduler, 5_000)
		s.MustPut(chronos.Job{ID: "last"})
		s.Must(s.Pause(s.Ctx, "last", ""))
		s.Pass(25 * time.Hour)
		s.Findings(s.Ctx)
		var wanted []string
		for i := range 10 {
			wanted = append(wanted, fmt.Sprintf("paused job-%06d", i))
		}
		for range 4 {
			found := want(s.T, s.Scheduler, slices.Concat(wanted, []string{"paused last", "paused"})...)
			if more := found[11].Text; !strings.HasPrefix(more, "And at least ") {
				t.Errorf("the last finding says %q", more)
			}
		}
		if lines := strings.Fields(linesAbout(log.String(), "paused")); len(lines) > 12 || slices.Contains(lines, "ends") {
			t.Errorf("the log has %q", lines)
		}
		wantIn(onlyJob("last"), s.T, s.Scheduler, "paused last", "incomplete")
	})
}

func onlyJob(id string) context.Context {
	return bridge.WithScope(context.Background(), func(s *bridge.Scope) {
		s.Jobs = func(job string) (bool, error) { return job == id, nil }
	})
}
