package executions

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// BenchmarkFollow measures how many executions a second end, on disk: without a follower, while one
// follows another job, and while one follows the busy job. The cases take turns, so that the load of
// the machine is the same for all. Start it with -benchtime=5x.
func BenchmarkFollow(b *testing.B) {
	s, err := rig.New(b, chronos.Options{Dir: b.TempDir(), Logger: rig.Quiet})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	ctx := b.Context()
	must(s.Handle("h", rig.Succeed))
	busy := chronos.Job{ID: "busy", Handler: "h", Schedule: chronos.Every(time.Second).From(time.Now().Add(-8760 * time.Hour)), Overlap: chronos.OverlapAllowAll}
	_, err = s.Put(ctx, busy)
	must(err)
	must(s.Pause(ctx, "busy", "only its backfills run"))
	go func() { _ = s.Run(context.WithoutCancel(ctx)) }()

	from := time.Now().Add(-8000 * time.Hour)
	const calls, each = 3, 1_000
	cases := []string{"", "other", "busy"}
	rates, want := map[string][]float64{}, 0
	for b.Loop() {
		for _, followed := range cases {
			_, err := s.Put(ctx, chronos.Job{ID: "follower", Handler: "h", Retention: chronos.Retention{Count: -1}, Follow: chronos.Follow{Job: followed}})
			must(err)
			began, ran := time.Now(), 0
			for range calls {
				n, err := s.Backfill(ctx, "busy", chronos.BackfillRequest{From: from, To: from.Add((each - 1) * time.Second), Overlap: chronos.OverlapAllowAll})
				must(err)
				ran += n
				from = from.Add(each * time.Second)
			}
			for job := busy; job.State.Unfinished > 0 || job.Version == 0; time.Sleep(time.Millisecond) {
				job, err = s.Get(ctx, "busy")
				must(err)
			}
			rates[followed] = append(rates[followed], float64(ran)/time.Since(began).Seconds())
			if followed == "busy" {
				want += ran
			}
		}
	}
	for _, followed := range cases {
		slices.Sort(rates[followed])
		name := map[string]string{"": "unfollowed/s", "other": "other-followed/s", "busy": "followed/s"}[followed]
		b.ReportMetric(rates[followed][len(rates[followed])/2], name)
	}
	counted := 0
	for deadline := time.Now().Add(10 * time.Second); counted < want && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		counted = 0
		for x, err := range s.Executions(ctx, chronos.Query{Job: "follower"}) {
			must(err)
			counted += x.Parents
		}
	}
	if counted != want {
		b.Errorf("%d ends were counted, want %d", counted, want)
	}
}
