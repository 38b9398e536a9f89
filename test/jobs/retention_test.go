package jobs

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func TestRetentionByCount(t *testing.T) {
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: 50}}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(10 * time.Second)})
		r.MustPut(chronos.Job{ID: "few", Schedule: chronos.Every(10 * time.Second), Retention: chronos.Retention{Count: 5}})
		r.MustPut(chronos.Job{ID: "all", Schedule: chronos.Every(10 * time.Second), Retention: chronos.Retention{Count: -1}})
		r.Start()
		time.Sleep(time.Hour + 5*time.Second)
		for job, most := range map[string]int{"job": 50 + 16 + 7, "few": 5 + 16 + 7} {
			if n := r.CountRecords(job); n > most || n < most/4 {
				t.Errorf("%s has %d rows", job, n)
			}
		}
		if n := r.CountRecords("all"); n != 360 {
			t.Errorf("the unlimited one has %d rows", n)
		}
		rows := r.Ledger("job")
		if last := rows[len(rows)-1].Due; !last.Equal(rig.At("01:00:00")) {
			t.Errorf("the newest row is of %s", rig.ClockText(last))
		}
	})
}

func TestRetentionByAge(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(10 * time.Minute)})
		r.MustPut(chronos.Job{ID: "all", Schedule: chronos.Every(10 * time.Minute), Retention: chronos.Retention{Age: -1}})
		r.MustPut(chronos.Job{ID: "once", Schedule: chronos.At(rig.At("00:05:00"))})
		r.MustPut(chronos.Job{ID: "keyed"})
		r.Start()
		x := r.MustTrigger("keyed", chronos.TriggerRequest{Key: "k"})
		r.AdvanceTo("00:30:00")
		if y := r.MustTrigger("keyed", chronos.TriggerRequest{Key: "k"}); y.ID != x.ID {
			t.Error("the key was forgotten early")
		}
		r.AdvanceTo("05:05:00")
		rows := r.Ledger("job")
		if len(rows) < 6 || len(rows) > 8 || rows[0].Due.Before(rig.At("03:55:00")) {
			t.Errorf("ledger %v", r.LedgerText("job"))
		}
		if n := r.CountRecords("all"); n != 30 {
			t.Errorf("the unlimited one has %d rows", n)
		}
		if n := r.CountRecords("once"); n != 1 {
			t.Errorf("an idle job keeps %d rows, want its newest success", n)
		}
		if _, err := r.Get(r.Ctx, "once"); err != nil {
			t.Error("retention took the job itself")
		}
		if y := r.MustTrigger("keyed", chronos.TriggerRequest{Key: "k"}); y.ID == x.ID {
			t.Error("the key outlives the age limit")
		}
		r.AdvanceTo("05:20:00")
		if _, err := r.Execution(r.Ctx, x.ID); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("after a newer success: %v", err)
		}
	})
}

// The scan of all jobs needs several rounds for so many. Their records go in the first round after they expire, or
// after a newer success has released them.
func TestRetentionOfManyJobs(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Parallel()
	const n = 2_500
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: 5 * time.Minute}}, func(r *rig.Node) {
		r.MustHandleAs("h", rig.Succeed)
		jobs := make([]chronos.Job, n)
		for i := range jobs {
			jobs[i] = chronos.Job{ID: fmt.Sprint("job-", i), Handler: "h", Schedule: chronos.Cron("30 1,2,10 * * * *")}
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		r.Start()
		for _, step := range []struct {
			at   string
			want int
		}{{"00:06:10", 2 * n}, {"00:07:10", n}, {"00:10:50", 2 * n}, {"00:11:10", n}} {
			r.AdvanceTo(step.at)
			if got := r.CountRecords(""); got != step.want {
				t.Errorf("at %s there are %d records, want %d", step.at, got, step.want)
			}
		}
	})
}

// What is not over is kept, however old.
func TestRetentionKeepsTheUnfinished(t *testing.T) {
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: time.Minute, Count: 1}}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Hour))
		r.MustPut(chronos.Job{Schedule: chronos.Every(10 * time.Minute).Until(rig.At("05:00:00")), Overlap: chronos.OverlapBufferAll})
		r.Start()
		r.AdvanceTo("06:00:00")
		count := map[chronos.Status]int{}
		for _, x := range r.Ledger("job") {
			count[x.Status]++
		}
		if count[chronos.StatusRunning] != 1 || count[chronos.StatusPending] != 29 {
			t.Errorf("ledger %v", count)
		}
		r.Must(r.Delete(r.Ctx, "job"))
	})
}

// A deleted job is forgotten when its last row has gone, its versions and
// schedule too.
func TestRetentionForgetsDeletedJobs(t *testing.T) {
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		before := r.Status().Records
		r.MustHandle(rig.Succeed)
		job := r.MustPut(chronos.Job{Schedule: chronos.Every(10 * time.Minute)})
		for i := range 5 {
			job.Priority, job.Version = i+1, 0
			r.MustPut(job)
		}
		r.Start()
		r.AdvanceTo("01:00:30")
		r.Must(r.Delete(r.Ctx, "job"))
		r.AdvanceTo("01:30:00")
		n := 0
		for v, err := range r.Versions(r.Ctx, "job") {
			r.Must(err)
			n++
			if v.Deleted != (n == 7) {
				t.Errorf("version %+v", v)
			}
		}
		if n != 7 || r.CountRecords("job") == 0 {
			t.Errorf("%d versions and %d rows right after the deletion", n, r.CountRecords("job"))
		}
		r.AdvanceTo("03:00:00")
		for _, err := range r.Versions(r.Ctx, "job") {
			rig.WantError(t, err, chronos.ErrNotFound)
		}
		for x, err := range r.Executions(r.Ctx, chronos.Query{}) {
			t.Errorf("still there: %s, %v", x.ID, err)
		}
		// What remains are the answers to recent commands, the session, two notable changes and their counts, and pruned/all.
		if after := r.Status().Records; after > before+25 {
			t.Errorf("%d records before, %d after", before, after)
		}
		again := r.MustPut(chronos.Job{Schedule: chronos.Every(10 * time.Minute)})
		if again.State.Generation <= job.State.Generation {
			t.Errorf("generation %d after %d", again.State.Generation, job.State.Generation)
		}
	})
}

// TestRetentionOfVersions edits a job each minute. The versions of the last hour stay, and of the others
// as many as retention says.
func TestRetentionOfVersions(t *testing.T) {
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Versions: 3}}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		jobs := map[string]int{"few": 10, "all": -1, "job": 0}
		r.Start()
		for i := range 100 {
			for id, keep := range jobs {
				r.MustPut(chronos.Job{ID: id, Priority: i - 50, Retention: chronos.Retention{Versions: keep}})
			}
			time.Sleep(time.Minute)
		}
		count := func(id string) (n int) {
			for _, err := range r.Versions(r.Ctx, id) {
				r.Must(err)
				n++
			}
			return n
		}
		if n := count("job"); n < 60 || n > 63 {
			t.Errorf("%d versions after an edit each minute", n)
		}
		time.Sleep(2 * time.Hour)
		for id, want := range map[string]int{"job": 3, "few": 10, "all": 100} {
			if n := count(id); n != want {
				t.Errorf("%s has %d versions, want %d", id, n, want)
			}
		}
		_, err := r.Rollback(r.Ctx, "job", 97)
		rig.WantError(t, err, chronos.ErrNotFound)
		_, err = r.Rollback(r.Ctx, "job", 98)
		r.Must(err)
	})
}

// A temporary key keeps a result of a busy job for 15 minutes.
func TestTemporaryKeys(t *testing.T) {
	t.Parallel()
	opts := chronos.Options{Retention: chronos.Retention{Count: 10}}
	rig.InMemory(t, opts, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Overlap: chronos.OverlapAllowAll})
		r.Start()
		requests := make([]chronos.TriggerRequest, 100)
		for i := range requests {
			requests[i].Key = fmt.Sprint(chronos.TemporaryKeyPrefix, i)
		}
		_, err := r.TriggerAll(r.Ctx, "job", requests)
		r.Must(err)
		time.Sleep(14*time.Minute + 50*time.Second)
		if x := r.MustTrigger("job", requests[0]); !x.Duplicate || r.CountRecords("job") != 100 {
			r.T.Errorf("%d records are left, and the first key finds %+v", r.CountRecords("job"), x)
		}
		time.Sleep(2 * time.Minute)
		if n := r.CountRecords("job"); n != 10 {
			r.T.Errorf("%d records are left, want 10", n)
		}
	})
}
