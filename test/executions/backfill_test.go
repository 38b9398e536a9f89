package executions

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Instants keep their due, say that they are backfills, and run one after the
// other unless the request says otherwise.
func TestBackfill(t *testing.T) {
	for _, tc := range []struct {
		name   string
		job    chronos.Job
		req    chronos.Overlap
		ledger []string
		starts string
	}{
		{"one after the other", chronos.Job{}, "", []string{
			"backfill 00:10:00 succeeded", "backfill 00:20:00 succeeded", "backfill 00:30:00 succeeded",
		}, "01:00:00 01:00:05 01:00:10"},
		{"also when the job buffers less", chronos.Job{Overlap: chronos.OverlapBufferAll, BufferMax: 2}, "", []string{
			"backfill 00:10:00 succeeded", "backfill 00:20:00 succeeded", "backfill 00:30:00 succeeded",
		}, "01:00:00 01:00:05 01:00:10"},
		{"side by side", chronos.Job{}, chronos.OverlapAllowAll, []string{
			"backfill 00:10:00 succeeded", "backfill 00:20:00 succeeded", "backfill 00:30:00 succeeded",
		}, "01:00:00 01:00:00 01:00:00"},
		{"skip", chronos.Job{Overlap: chronos.OverlapAllowAll}, chronos.OverlapSkip, []string{
			"backfill 00:10:00 succeeded", "backfill 00:20:00 skipped(overlap)", "backfill 00:30:00 skipped(overlap)",
		}, "01:00:00"},
		{"not held by the start deadline", chronos.Job{StartDeadline: time.Minute}, "", []string{
			"backfill 00:10:00 succeeded", "backfill 00:20:00 succeeded", "backfill 00:30:00 succeeded",
		}, "01:00:00 01:00:05 01:00:10"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(5 * time.Second))
				tc.job.Schedule = chronos.Cron("*/10 * * * *").From(rig.At("02:00:00").AddDate(-1, 0, 0))
				r.AdvanceTo("01:00:00")
				r.MustPut(tc.job)
				r.Start()
				ctx := chronos.WithActor(r.Ctx, "ann")
				n, err := r.Backfill(ctx, "job", chronos.BackfillRequest{From: rig.At("00:10:00"), To: rig.At("00:30:00"), Overlap: tc.req, Note: "lost"})
				r.Must(err)
				if n != 3 {
					t.Errorf("made %d", n)
				}
				r.AdvanceTo("01:05:00")
				r.WantLedger(tc.ledger...)
				r.WantStarts(tc.starts)
				for _, x := range r.Ledger("job") {
					if x.Actor != "ann" || x.Note != "lost" {
						t.Errorf("row %+v", x)
					}
				}
				if st := r.MustGet("job").State; st.Runs != 0 || !st.LastDue.IsZero() {
					t.Errorf("state %+v", st)
				}
			})
		})
	}
}

// Made beside what the ledger has, while paused, and bounded.
func TestBackfillBesideTheLedger(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: -1}}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:01:30")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:03:30")
		n, err := r.Backfill(r.Ctx, "job", chronos.BackfillRequest{From: rig.At("00:01:00"), To: rig.At("00:03:00")})
		r.Must(err)
		r.Must(r.Resume(r.Ctx, "job"))
		if n != 3 {
			t.Errorf("made %d", n)
		}
		r.WantLedger("backfill 00:01:00 succeeded", "00:01:00 succeeded", "backfill 00:02:00 succeeded",
			"00:02:00-00:03:00 x2 skipped(paused)", "backfill 00:03:00 succeeded")
		r.StopRun() // the scheduled runs of these hours do not matter
		r.AdvanceTo("20:00:30")
		r.Start()
		n, err = r.Backfill(r.Ctx, "job", chronos.BackfillRequest{From: rig.At("00:01:00"), To: rig.At("16:40:00")})
		if n != 1000 || err != nil {
			t.Errorf("made %d, %v", n, err)
		}
		r.AdvanceTo("20:00:40")
		done := 0
		for _, x := range r.Ledger("job") {
			if x.Origin == chronos.OriginBackfill && x.Status == chronos.StatusSucceeded {
				done++
			}
		}
		if done != 1003 {
			t.Errorf("%d backfills have run", done)
		}
		_, err = r.Backfill(r.Ctx, "job", chronos.BackfillRequest{From: rig.At("00:01:00"), To: rig.At("16:41:00")})
		rig.WantField(t, err, "BackfillRequest.To")
		n, err = r.Backfill(r.Ctx, "job", chronos.BackfillRequest{From: rig.At("00:01:01"), To: rig.At("00:01:59")})
		if n != 0 || err != nil {
			t.Errorf("an empty range made %d, %v", n, err)
		}
	})
}

// TestBackfillProgress follows a backfill from its dry run to the cancellation of what is left.
func TestBackfillProgress(t *testing.T) {
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: 1}}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			select {
			case <-time.After(10 * time.Second):
			case <-ctx.Done():
				return ctx.Err()
			}
			if x.Due.Equal(rig.At("00:02:00")) {
				return chronos.Permanent(errors.New("no data"))
			}
			return nil
		})
		r.AdvanceTo("03:00:00")
		r.MustPut(chronos.Job{Schedule: chronos.Cron("* * * * *")})
		r.Start()
		req := chronos.BackfillRequest{From: rig.At("00:01:00"), To: rig.At("00:03:00"), Key: "k", DryRun: true}
		plan, err := r.StartBackfill(r.Ctx, "job", req)
		r.Must(err)
		if n, err := r.Backfill(r.Ctx, "job", req); n != 3 || err != nil || plan.Created != 3 || len(plan.Due) != 3 || !plan.Due[2].Equal(req.To) {
			t.Errorf("the dry runs say %d, %v and %+v", n, err, plan)
		}
		if n := r.CountRecords("job"); n != 0 {
			t.Errorf("a dry run has created %d records", n)
		}
		req.DryRun = false
		made, err := r.StartBackfill(r.Ctx, "job", req)
		r.Must(err)
		req.To, req.DryRun = rig.At("00:05:00"), true
		if plan, err := r.StartBackfill(r.Ctx, "job", req); err != nil || plan.Created != 2 || !plan.Due[0].Equal(rig.At("00:04:00")) {
			t.Errorf("the dry run of a longer range says %+v, %v", plan, err)
		}
		req.DryRun = false
		if n, err := r.Backfill(r.Ctx, "job", req); n != 2 || err != nil {
			t.Errorf("a longer range adds %d, %v", n, err)
		}
		want := func(b chronos.BackfillProgress) {
			t.Helper()
			b.ID, b.At, b.First, b.Last = made.ID, rig.At("03:00:00"), rig.At("00:01:00"), rig.At("00:05:00")
			for _, id := range []string{made.ID, "k"} {
				if got, err := r.BackfillStatus(r.Ctx, "job", id); got != b || err != nil {
					t.Errorf("%s: %+v, %v; want %+v", id, got, err, b)
				}
			}
		}
		want(chronos.BackfillProgress{Running: 1, Waiting: 4})
		r.AdvanceTo("03:00:25")
		want(chronos.BackfillProgress{Succeeded: 1, Failed: 1, Running: 1, Waiting: 2})
		n, err := r.CancelBackfill(r.Ctx, "job", "k", chronos.CancelBackfillOptions{})
		if n != 2 || err != nil {
			t.Errorf("canceled %d, %v", n, err)
		}
		want(chronos.BackfillProgress{Succeeded: 1, Failed: 1, Running: 1, Canceled: 2})
		n, err = r.CancelBackfill(r.Ctx, "job", made.ID, chronos.CancelBackfillOptions{Started: true})
		if n != 1 || err != nil {
			t.Errorf("canceled %d that had started, %v", n, err)
		}
		r.AdvanceTo("05:00:25") // retention has removed the records
		want(chronos.BackfillProgress{Succeeded: 1, Failed: 1, Canceled: 3})
		for _, req.DryRun = range []bool{false, true} {
			_, err = r.Backfill(r.Ctx, "job", req)
			rig.WantError(t, err, chronos.ErrConflict)
		}
		_, err = r.BackfillStatus(r.Ctx, "job", "other")
		rig.WantError(t, err, chronos.ErrNotFound)
		_, err = r.CancelBackfill(r.Ctx, "job", "other", chronos.CancelBackfillOptions{})
		rig.WantError(t, err, chronos.ErrNotFound)
	})
}

// TestLargeBackfill: with OverlapQueue, a backfill may have more due times than the overlap buffer.
func TestLargeBackfill(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Hour))
		r.AdvanceTo("23:00:00")
		r.MustPut(chronos.Job{Schedule: chronos.Cron("* * * * *")})
		r.Start()
		req := chronos.BackfillRequest{From: rig.At("00:00:00").Add(-24 * time.Hour), To: rig.At("12:00:00"), Overlap: chronos.OverlapQueue}
		made, err := r.StartBackfill(r.Ctx, "job", req)
		if made.Created != 36*60+1 || err != nil {
			t.Fatalf("created %d, %v", made.Created, err)
		}
		if n, err := r.CancelBackfill(r.Ctx, "job", made.ID, chronos.CancelBackfillOptions{Started: true}); n != made.Created || err != nil {
			t.Errorf("canceled %d, %v", n, err)
		}
		req.From = req.To.Add(-100_000 * time.Minute)
		_, err = r.StartBackfill(r.Ctx, "job", req)
		rig.WantField(t, err, "BackfillRequest.To")
	})
}
