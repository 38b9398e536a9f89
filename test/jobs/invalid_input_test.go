package jobs

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// call is one public method with valid arguments, as a function of the
// arguments that a test makes wrong.
type call struct {
	name string
	do   func(s *chronos.Scheduler, ctx context.Context, job, exec string) error
}

func drainSeq[T any](seq iter.Seq2[T, error]) error {
	for _, err := range seq {
		if err != nil {
			return err
		}
	}
	return nil
}

var calls = []call{
	{"Put", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		_, err := s.Put(ctx, chronos.Job{ID: job, Handler: "h"})
		return err
	}},
	{"PutAll", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		_, err := s.PutAll(ctx, []chronos.Job{{ID: job, Handler: "h"}})
		return err
	}},
	{"Declare", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		_, err := s.Declare(ctx, "app", []chronos.Job{{ID: job, Handler: "h"}})
		return err
	}},
	{"Get", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		_, err := s.Get(ctx, job)
		return err
	}},
	{"Delete", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error { return s.Delete(ctx, job) }},
	{"Versions", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		return drainSeq(s.Versions(ctx, job))
	}},
	{"Rollback", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		_, err := s.Rollback(ctx, job, 1)
		return err
	}},
	{"Pause", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error { return s.Pause(ctx, job, "") }},
	{"Resume", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error { return s.Resume(ctx, job) }},
	{"Trigger", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		_, err := s.Trigger(ctx, job, chronos.TriggerRequest{})
		return err
	}},
	{"Backfill", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		_, err := s.Backfill(ctx, job, chronos.BackfillRequest{From: rig.Epoch.Add(-time.Hour), To: rig.Epoch})
		return err
	}},
	{"Execution", func(s *chronos.Scheduler, ctx context.Context, _, exec string) error {
		_, err := s.Execution(ctx, exec)
		return err
	}},
	{"Cancel", func(s *chronos.Scheduler, ctx context.Context, _, exec string) error { return s.Cancel(ctx, exec) }},
	{"Terminate", func(s *chronos.Scheduler, ctx context.Context, _, exec string) error { return s.Terminate(ctx, exec) }},
	{"Redrive", func(s *chronos.Scheduler, ctx context.Context, _, exec string) error {
		_, err := s.Redrive(ctx, exec)
		return err
	}},
	{"Wait", func(s *chronos.Scheduler, ctx context.Context, _, exec string) error {
		_, err := s.Wait(ctx, exec)
		return err
	}},
	{"Jobs", func(s *chronos.Scheduler, ctx context.Context, _, _ string) error {
		return drainSeq(s.Jobs(ctx, nil))
	}},
	{"PauseAll", func(s *chronos.Scheduler, ctx context.Context, _, _ string) error {
		_, err := s.PauseAll(ctx, nil, "")
		return err
	}},
	{"ResumeAll", func(s *chronos.Scheduler, ctx context.Context, _, _ string) error {
		_, err := s.ResumeAll(ctx, nil)
		return err
	}},
	{"Executions", func(s *chronos.Scheduler, ctx context.Context, _, _ string) error {
		return drainSeq(s.Executions(ctx, chronos.Query{}))
	}},
	{"Executions of a job", func(s *chronos.Scheduler, ctx context.Context, job, _ string) error {
		return drainSeq(s.Executions(ctx, chronos.Query{Job: job}))
	}},
	{"Sync", func(s *chronos.Scheduler, ctx context.Context, _, _ string) error { return s.Sync(ctx) }},
	{"Run", func(s *chronos.Scheduler, ctx context.Context, _, _ string) error { return s.Run(ctx) }},
}

// Every call on a closed scheduler and with an ended context says so, and
// changes nothing.
func TestBadState(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		exec := r.MustTrigger("job", chronos.TriggerRequest{}).ID
		over, cancel := context.WithCancel(r.Ctx)
		cancel()
		before := fmt.Sprintf("%+v %+v", r.MustGet("job"), r.Ledger("job"))
		for _, c := range calls {
			t.Run(c.name+"/ended context", func(t *testing.T) {
				for _, job := range []string{"job", "new"} {
					rig.WantError(t, c.do(r.Scheduler, over, job, exec), context.Canceled)
				}
			})
		}
		if after := fmt.Sprintf("%+v %+v", r.MustGet("job"), r.Ledger("job")); after != before {
			t.Errorf("something was written:\n%s\n%s", before, after)
		}
		if _, err := r.Get(r.Ctx, "new"); err == nil {
			t.Error("a job was written")
		}
		r.Stop()
		for _, c := range calls {
			t.Run(c.name+"/closed", func(t *testing.T) {
				rig.WantError(t, c.do(r.Scheduler, r.Ctx, "job", exec), chronos.ErrClosed)
				rig.WantError(t, c.do(r.Scheduler, over, "job", exec), chronos.ErrClosed)
			})
		}
		rig.WantError(t, r.Handle("x", rig.Succeed), chronos.ErrClosed)
	})
}

// Malformed and unknown IDs.
func TestBadIDs(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		exec := r.MustTrigger("job", chronos.TriggerRequest{}).ID
		for _, id := range []string{"", " ", "-a", "a b", ":", "a\x00b", "ä", "a\n", "/a", strings.Repeat("x", 129)} {
			for _, c := range calls {
				switch c.name {
				case "Jobs", "PauseAll", "ResumeAll", "Executions", "Sync", "Run":
					continue
				}
				err := c.do(r.Scheduler, r.Ctx, id, id)
				switch c.name {
				case "Put", "PutAll", "Declare":
					rig.WantField(t, err, "Job.ID")
				case "Executions of a job":
					if id != "" {
						rig.WantField(t, err, "Query.Job")
					}
				default:
					if rig.WantField(t, err, "id"); t.Failed() {
						t.Fatalf("%s(%q)", c.name, id)
					}
				}
			}
		}
		for _, c := range calls {
			switch c.name {
			case "Put", "PutAll", "Declare", "Jobs", "PauseAll", "ResumeAll", "Executions", "Executions of a job", "Sync", "Run":
				continue
			}
			err := c.do(r.Scheduler, r.Ctx, "nobody", strings.Replace(exec, "job:", "nobody:", 1))
			rig.WantError(t, err, chronos.ErrNotFound)
			if err != nil && !strings.Contains(err.Error(), "nobody") {
				t.Errorf("%s: %v does not name what is missing", c.name, err)
			}
		}
		for _, id := range []string{exec[:len(exec)-1], exec + "x", "job:x", "job:" + strings.Repeat("z", 500), "job:\xff"} {
			for _, c := range calls {
				switch c.name {
				case "Execution", "Cancel", "Terminate", "Redrive", "Wait":
					if err := c.do(r.Scheduler, r.Ctx, "", id); err == nil {
						t.Errorf("%s(%q) went well", c.name, id)
					}
				}
			}
		}
		rig.WantError(t, r.Delete(r.Ctx, "nobody"), chronos.ErrNotFound)
		if got := r.MustGet("job"); got.Version != 1 {
			t.Errorf("got %+v", got)
		}
		// The longest ID, and those that are prefixes of each other.
		long := strings.Repeat("x", 128)
		for _, id := range []string{long, long[:127], "a", "a/", "a.b", "0", "A_b-c"} {
			r.MustPut(chronos.Job{ID: id})
			r.MustTrigger(id, chronos.TriggerRequest{Key: id})
		}
		for _, id := range []string{long, long[:127], "a", "a/"} {
			if n := len(r.Ledger(id)); n != 1 {
				t.Errorf("%s has %d rows", id, n)
			}
			r.Must(r.Delete(r.Ctx, id))
		}
	})
}

// Every field of a job, wrong.
func TestBadJobs(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		labels := map[string]string{}
		for i := range 33 {
			labels[fmt.Sprint(i)] = ""
		}
		hook := func(edit func(*chronos.Webhook)) func(*chronos.Job) {
			return func(j *chronos.Job) {
				j.Handler, j.Webhook = "", &chronos.Webhook{URL: "https://example.com/"}
				edit(j.Webhook)
			}
		}
		century := 101 * 365 * 24 * time.Hour
		for _, tc := range []struct {
			field string
			edit  func(*chronos.Job)
		}{
			{"Job.ID", func(j *chronos.Job) { j.ID = "a b" }},
			{"Job.Handler", func(j *chronos.Job) { j.Handler = "" }},
			{"Job.Handler", func(j *chronos.Job) { j.Webhook = &chronos.Webhook{URL: "http://x"} }},
			{"Job.Handler", func(j *chronos.Job) { j.Handler = strings.Repeat("x", 129) }},
			{"Job.Handler", func(j *chronos.Job) { j.Handler = "a\x00" }},
			{"Job.Schedule", func(j *chronos.Job) { j.Schedule = chronos.Cron("61 * * * *") }},
			{"Job.Payload", func(j *chronos.Job) { j.Payload = make([]byte, 256<<10+1) }},
			{"Job.Labels", func(j *chronos.Job) { j.Labels = labels }},
			{"Job.Labels", func(j *chronos.Job) { j.Labels = map[string]string{"": "x"} }},
			{"Job.Labels key", func(j *chronos.Job) { j.Labels = map[string]string{strings.Repeat("x", 65): ""} }},
			{"Job.Labels[k]", func(j *chronos.Job) { j.Labels = map[string]string{"k": strings.Repeat("x", 257)} }},
			{"Job.Labels[k]", func(j *chronos.Job) { j.Labels = map[string]string{"k": "\xff"} }},
			{"Job.Description", func(j *chronos.Job) { j.Description = strings.Repeat("x", 1025) }},
			{"Job.Note", func(j *chronos.Job) { j.Note = "\x1b[2J" }},
			{"Job.Overlap", func(j *chronos.Job) { j.Overlap = "Skip" }},
			{"Job.BufferMax", func(j *chronos.Job) { j.BufferMax = 1001 }},
			{"Job.BufferMax", func(j *chronos.Job) { j.BufferMax = -1 }},
			{"Job.Misfire", func(j *chronos.Job) { j.Misfire = "some" }},
			{"Job.CatchUpMax", func(j *chronos.Job) { j.CatchUpMax = 10_001 }},
			{"Job.CatchUpWindow", func(j *chronos.Job) { j.CatchUpWindow = -1 }},
			{"Job.CatchUpWindow", func(j *chronos.Job) { j.CatchUpWindow = century }},
			{"Job.StartDeadline", func(j *chronos.Job) { j.StartDeadline = -1 }},
			{"Job.Retry.MaxAttempts", func(j *chronos.Job) { j.Retry.MaxAttempts = 10_001 }},
			{"Job.Retry.MaxAttempts", func(j *chronos.Job) { j.Retry.MaxAttempts = -1 }},
			{"Job.Retry.Initial", func(j *chronos.Job) { j.Retry.Initial = -1 }},
			{"Job.Retry.Initial", func(j *chronos.Job) { j.Retry.Initial = century }},
			{"Job.Retry.Multiplier", func(j *chronos.Job) { j.Retry.Multiplier = 0.5 }},
			{"Job.Retry.Multiplier", func(j *chronos.Job) { j.Retry.Multiplier = 1e9 }},
			{"Job.Retry.Max", func(j *chronos.Job) { j.Retry = chronos.Retry{Initial: time.Minute, Max: time.Second} }},
			{"Job.Retry.MaxElapsed", func(j *chronos.Job) { j.Retry.MaxElapsed = -1 }},
			{"Job.Delivery", func(j *chronos.Job) { j.Delivery = "exactly_once" }},
			{"Job.Timeout", func(j *chronos.Job) { j.Timeout = -1 }},
			{"Job.Timeout", func(j *chronos.Job) { j.Timeout = century }},
			{"Job.Priority", func(j *chronos.Job) { j.Priority = 101 }},
			{"Job.Priority", func(j *chronos.Job) { j.Priority = -101 }},
			{"Job.MaxRuns", func(j *chronos.Job) { j.MaxRuns = -1 }},
			{"Job.Webhook.URL", hook(func(w *chronos.Webhook) { w.URL = "" })},
			{"Job.Webhook.URL", hook(func(w *chronos.Webhook) { w.URL = "/relative" })},
			{"Job.Webhook.URL", hook(func(w *chronos.Webhook) { w.URL = "file:///etc/passwd" })},
			{"Job.Webhook.Method", hook(func(w *chronos.Webhook) { w.Method = "GE T" })},
			{"Job.Webhook.Method", hook(func(w *chronos.Webhook) { w.Method = "CONNECT" })},
			{"Job.Webhook.Headers[Bad Name]", hook(func(w *chronos.Webhook) { w.Headers = map[string]string{"Bad Name": ""} })},
			{"Job.Webhook.Headers[X]", hook(func(w *chronos.Webhook) { w.Headers = map[string]string{"X": "a\r\nY: b"} })},
			{"Job.Webhook.SecretHeaders[X]", hook(func(w *chronos.Webhook) { w.SecretHeaders = map[string]chronos.Secret{"X": "a\nb"} })},
			{"Job.Webhook.BasicPassword", hook(func(w *chronos.Webhook) { w.BasicUser, w.BasicPassword = "u", chronos.SecretKept })},
			{"Job.Webhook.Bearer", hook(func(w *chronos.Webhook) { w.Bearer = chronos.SecretKept })},
			{"Job.Webhook.Secrets", hook(func(w *chronos.Webhook) { w.Secrets = []chronos.Secret{chronos.SecretKept} })},
			{"Job.Webhook.SecretHeaders[X]", hook(func(w *chronos.Webhook) { w.SecretHeaders = map[string]chronos.Secret{"X": chronos.SecretKept} })},
			{"Job.Webhook.SuccessCodes[0]", hook(func(w *chronos.Webhook) { w.SuccessCodes = []int{99} })},
			{"Job.Webhook.FollowRedirects", hook(func(w *chronos.Webhook) { w.FollowRedirects = 11 })},
			{"Job.Webhook.MaxResponse", hook(func(w *chronos.Webhook) { w.MaxResponse = -1 })},
		} {
			job := chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Hour)}
			tc.edit(&job)
			_, err := r.Put(r.Ctx, job)
			rig.WantField(t, err, tc.field)
			_, err = r.PutAll(r.Ctx, []chronos.Job{{ID: "first", Handler: "h"}, job})
			rig.WantField(t, err, tc.field)
		}
		for j := range r.Jobs(r.Ctx, nil) {
			t.Errorf("%s was written", j.ID)
		}
	})
}

// The remaining arguments, wrong.
func TestBadArguments(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.MustPut(chronos.Job{ID: "idle"})
		r.MustPut(chronos.Job{ID: "after", Schedule: chronos.After(time.Minute)})
		r.AdvanceTo("01:00:00")
		long, name := strings.Repeat("x", 2000), chronos.WithActor(r.Ctx, strings.Repeat("x", 257))
		back := func(id string, from, to time.Time, o chronos.Overlap, note string) error {
			_, err := r.Backfill(r.Ctx, id, chronos.BackfillRequest{From: from, To: to, Overlap: o, Note: note})
			return err
		}
		trig := func(ctx context.Context, req chronos.TriggerRequest) error {
			_, err := r.Trigger(ctx, "job", req)
			return err
		}
		put := func(ctx context.Context) error {
			_, err := r.Put(ctx, chronos.Job{ID: "new", Handler: "h"})
			return err
		}
		all := func(_ any, err error) error { return err }
		query := func(q chronos.Query) error { return drainSeq(r.Executions(r.Ctx, q)) }
		for _, tc := range []struct {
			field string
			err   error
		}{
			{"name", r.Handle("", rig.Succeed)},
			{"name", r.Handle("h", rig.Succeed)}, // a second time
			{"name", r.Handle(strings.Repeat("x", 129), rig.Succeed)},
			{"name", r.Handle("a\x00", rig.Succeed)},
			{"handler", r.Handle("nil", nil)},
			{"note", r.Pause(r.Ctx, "job", long)},
			{"note", all(r.PauseAll(r.Ctx, nil, long))},
			{"note", all(r.PauseAll(r.Ctx, chronos.Selector{"none": ""}, long))},
			{"actor", r.Pause(name, "job", "")},
			{"actor", put(name)},
			{"actor", put(chronos.WithActor(r.Ctx, "a\nb\x01"))},
			{"actor", all(r.PutAll(name, []chronos.Job{{ID: "new", Handler: "h"}}))},
			{"actor", all(r.Declare(name, "app", []chronos.Job{{ID: "new", Handler: "h"}}))},
			{"actor", trig(name, chronos.TriggerRequest{})},
			{"TriggerRequest.Payload", trig(r.Ctx, chronos.TriggerRequest{Payload: make([]byte, 1_000_001)})},
			{"TriggerRequest.Overlap", trig(r.Ctx, chronos.TriggerRequest{Overlap: "x"})},
			{"TriggerRequest.Key", trig(r.Ctx, chronos.TriggerRequest{Key: strings.Repeat("x", 257)})},
			{"TriggerRequest.Key", trig(r.Ctx, chronos.TriggerRequest{Key: "a\x00"})},
			{"TriggerRequest.Note", trig(r.Ctx, chronos.TriggerRequest{Note: long})},
			{"BackfillRequest.From", back("job", time.Time{}, rig.Epoch, "", "")},
			{"BackfillRequest.To", back("job", rig.At("00:10:00"), rig.At("00:05:00"), "", "")},
			{"BackfillRequest.To", back("job", rig.At("00:10:00"), rig.At("02:00:00"), "", "")},
			{"BackfillRequest.To", back("job", rig.Epoch.AddDate(-1, 0, 0), rig.Epoch, "", "")},
			{"BackfillRequest.Overlap", back("job", rig.Epoch, rig.Epoch, "x", "")},
			{"BackfillRequest.Note", back("job", rig.Epoch, rig.Epoch, "", long)},
			{"id", back("idle", rig.Epoch, rig.Epoch, "", "")},
			{"id", back("after", rig.Epoch, rig.Epoch, "", "")},
			{"Query.Job", query(chronos.Query{Job: "a b"})},
			{"Query.Limit", query(chronos.Query{Limit: -1})},
			{"Query.After", query(chronos.Query{After: "x"})},
			{"Query.After", query(chronos.Query{After: "job:x"})},
			{"Query.After", query(chronos.Query{Job: "idle", After: "job:hkhkpnaah9c00-s6"})},
		} {
			rig.WantField(t, tc.err, tc.field)
		}
		if n := r.CountRecords("job"); n != 0 {
			t.Errorf("%d rows were written: %v", n, r.LedgerText("job"))
		}
		if got := r.MustGet("job"); got.State.Paused || got.Version != 1 {
			t.Errorf("job %+v", got)
		}
		if _, err := r.Get(r.Ctx, "new"); err == nil {
			t.Error("a job was written")
		}
		// The largest that is allowed.
		x := r.MustTrigger("job", chronos.TriggerRequest{Payload: make([]byte, 256<<10), Key: strings.Repeat("k", 256), Note: strings.Repeat("n", 1024)})
		r.MustPut(chronos.Job{ID: "large", Payload: make([]byte, 256<<10), Description: strings.Repeat("d", 1024)})
		r.Start()
		if got, err := r.Wait(r.Ctx, x.ID); err != nil || got.Status != chronos.StatusSucceeded {
			t.Errorf("got %+v, %v", got.Status, err)
		}
		chronos.SetOutput(r.Ctx, []byte("outside a handler"))
		if chronos.Permanent(nil) != nil || chronos.RetryAfter(time.Second, nil) == nil {
			t.Error("Permanent(nil) or RetryAfter(nil)")
		}
		if _, err := chronos.ParseSchedule("@every"); err == nil {
			t.Error("ParseSchedule took @every")
		}
	})
}

// An output beyond the bound is cut, and says so.
func TestOutputBound(t *testing.T) {
	rig.InMemory(t, chronos.Options{MaxOutput: 10}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			chronos.SetOutput(ctx, []byte("replaced"))
			chronos.SetOutput(ctx, []byte("0123456789abc"))
			return nil
		})
		r.MustPut(chronos.Job{})
		r.Start()
		x, err := r.Wait(r.Ctx, r.MustTrigger("job", chronos.TriggerRequest{}).ID)
		r.Must(err)
		if string(x.Output) != "0123456789" || !x.OutputTruncated {
			t.Errorf("row %+v", x)
		}
	})
}

func TestInvalidIDGetsASuggestion(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for id, want := range map[string]string{
			"email:send": `, such as "email-send"`, "Mail::Job ": `, such as "Mail-Job"`, "_a/b.c": `, such as "a/b.c"`, ":-": "letter or digit",
		} {
			if _, err := r.Put(r.Ctx, chronos.Job{ID: id, Handler: "h"}); err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("%q: %v, want the end %s", id, err, want)
			}
		}
	})
}
