package docs_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// These tests hold what docs/queue.md and docs/moving.md say about items.

func newKit(t *testing.T) (*chronostest.Kit, *chronos.Scheduler) {
	k := chronostest.New(t, chronostest.Options{Define: func(*chronos.Scheduler) {}})
	return k, k.Scheduler()
}

// starts notes when items start. Each takes a minute.
type starts struct {
	mu    sync.Mutex
	lines []string
}

func (st *starts) handler(_ context.Context, _ chronos.Execution, text string) error {
	st.mu.Lock()
	st.lines = append(st.lines, text+" at "+time.Now().UTC().Format("15:04"))
	st.mu.Unlock()
	time.Sleep(time.Minute)
	return nil
}

func (st *starts) want(t *testing.T, want ...string) {
	t.Helper()
	st.mu.Lock()
	defer st.mu.Unlock()
	if slices.Sort(st.lines); !slices.Equal(st.lines, want) {
		t.Errorf("started %q, want %q", st.lines, want)
	}
}

// Three items are triggered a second apart.
func TestWhichItemsRun(t *testing.T) {
	inAnHour := time.Date(2000, 1, 1, 1, 0, 0, 0, time.UTC)
	skip := chronos.Job{TriggerOverlap: chronos.OverlapSkip}
	for name, c := range map[string]struct {
		job  chronos.Job
		req  chronos.TriggerRequest
		want []string
	}{
		"Define runs them one by one":      {want: []string{"0 at 00:00", "1 at 00:01", "2 at 00:02"}},
		"Parallel runs them side by side":  {job: chronos.Job{Parallel: 2}, want: []string{"0 at 00:00", "1 at 00:00", "2 at 00:01"}},
		"Parallel also does so with At":    {chronos.Job{Parallel: 2}, chronos.TriggerRequest{At: inAnHour}, []string{"0 at 01:00", "1 at 01:00", "2 at 01:01"}},
		"Concurrency alone does not":       {job: chronos.Job{Concurrency: chronos.Concurrency{Key: "k", Limit: 2}}, want: []string{"0 at 00:00", "1 at 00:01", "2 at 00:02"}},
		"OverlapSkip keeps one in a group": {skip, chronos.TriggerRequest{Group: "ada"}, []string{"0 at 00:00"}},
		"OverlapSkip keeps all with At":    {skip, chronos.TriggerRequest{Group: "ada", At: inAnHour}, []string{"0 at 01:00", "1 at 01:01", "2 at 01:02"}},
		"Replace keeps the last with At":   {req: chronos.TriggerRequest{Group: "ada", At: inAnHour, Replace: true}, want: []string{"2 at 01:00"}},
		"Key keeps the first with At":      {req: chronos.TriggerRequest{Key: "ada", At: inAnHour}, want: []string{"0 at 01:00"}},
		"Parallel overrides OverlapSkip":   {job: chronos.Job{Parallel: 2, TriggerOverlap: chronos.OverlapSkip}, want: []string{"0 at 00:00", "1 at 00:00", "2 at 00:01"}},
		"Parallel leaves it to groups":     {chronos.Job{Parallel: 2, TriggerOverlap: chronos.OverlapSkip}, chronos.TriggerRequest{Group: "ada"}, []string{"0 at 00:00"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k, s := newKit(t)
				var st starts
				c.job.ID = "sync"
				job := chronos.Define(s, c.job, st.handler)
				for i := range 3 {
					if _, err := job.Trigger(t.Context(), fmt.Sprint(i), c.req); err != nil {
						t.Fatal(err)
					}
					k.Advance(time.Second)
				}
				k.Advance(2 * time.Hour)
				st.want(t, c.want...)
			})
		})
	}
}

// Calls within the delay share one item, at the time of the first. A later call makes another.
func TestUniqueItemWithADelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKit(t)
		var st starts
		digest, ctx, user := chronos.Define(s, chronos.Job{ID: "digest"}, st.handler), t.Context(), "ada"
		for _, news := range []string{"a", "b", "c", "d", "e"} {
			_, err := digest.Trigger(ctx, news, chronos.TriggerRequest{Group: "user/" + user, Replace: true, At: time.Now().Add(time.Hour), MaxDelay: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			k.Advance(25 * time.Minute)
		}
		k.Advance(2 * time.Hour)
		st.want(t, "c at 01:00", "e at 02:15")
	})
}

// Unlike Define, Func and Put skip an item while the job is busy.
func TestOnlyDefineQueuesByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKit(t)
		s.Func("func", chronos.Schedule{}, func(context.Context) error { time.Sleep(time.Minute); return nil })
		if _, err := s.Put(t.Context(), chronos.Job{ID: "put", Handler: "func"}); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"func", "put"} {
			xs, err := s.TriggerAll(t.Context(), id, make([]chronos.TriggerRequest, 2))
			if err != nil || xs[1].Status != chronos.StatusSkipped {
				t.Errorf("%s: %v, %v", id, xs, err)
			}
		}
		k.Advance(time.Hour)
	})
}

// The pages say how long an outage these attempts outlast. Jitter halves the delays on average.
func TestHowLongRetriesLast(t *testing.T) {
	for attempts, want := range map[int]time.Duration{5: 15 * time.Second, 10: 511 * time.Second, 20: 8*time.Hour + 495*time.Second} {
		synctest.Test(t, func(t *testing.T) {
			k, s := newKit(t)
			chronos.Define(s, chronos.Job{ID: "mail", Retry: chronos.Retry{MaxAttempts: attempts, NoJitter: true}},
				func(context.Context, chronos.Execution, struct{}) error { return errors.New("down") })
			if x := k.RunNow("mail", nil); x.EndedAt.Sub(x.Due).Round(time.Second) != want {
				t.Errorf("%d attempts last %s", attempts, x.EndedAt.Sub(x.Due))
			}
		})
	}
}

func TestOutputOfARunningAttemptIsInInterimLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKit(t)
		x, err := chronos.Define(s, chronos.Job{ID: "import"}, func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
			chronos.SetOutput(ctx, []byte("half"))
			time.Sleep(time.Minute)
			return nil
		}).Trigger(t.Context(), struct{}{}, chronos.TriggerRequest{})
		k.Advance(10 * time.Second)
		logs, err1 := s.Logs(t.Context(), x.ID)
		interim, err2 := s.InterimLogs(t.Context(), x.ID)
		if err := errors.Join(err, err1, err2); err != nil || len(logs) != 0 || len(interim) != 1 || string(interim[0].Output) != "half" {
			t.Errorf("Logs has %v, InterimLogs %v: %v", logs, interim, err)
		}
		if x := k.AdvanceToEnd("import"); string(x.Output) != "half" {
			t.Errorf("the output is %q", x.Output)
		}
	})
}

// The README shuts its server down between Run and Close.
func TestItemsAreAcceptedBetweenRunAndClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := chronos.New(chronos.Options{InMemory: true})
		if err != nil {
			t.Fatal(err)
		}
		mail := chronos.Define(s, chronos.Job{ID: "mail"}, new(starts).handler)
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		err = s.Run(ctx)
		x, before := mail.Trigger(t.Context(), "ada", chronos.TriggerRequest{})
		if err := errors.Join(err, before, s.Close()); err != nil || x.Status != chronos.StatusPending {
			t.Errorf("before Close: %s, %v", x.Status, err)
		}
		if _, err := mail.Trigger(t.Context(), "eve", chronos.TriggerRequest{}); !errors.Is(err, chronos.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestWaitReturnsTheUnfinishedItemAtADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKit(t)
		item, err := chronos.Define(s, chronos.Job{ID: "mail"}, new(starts).handler).Trigger(t.Context(), "ada", chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		k.Advance(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if x, err := s.Wait(ctx, item.ID); !errors.Is(err, context.DeadlineExceeded) || x.ID != item.ID || x.Status != chronos.StatusRunning {
			t.Errorf("at the deadline: %q is %s, %v", x.ID, x.Status, err)
		}
		if x, err := s.Wait(ctx, item.ID); !errors.Is(err, context.DeadlineExceeded) || x.ID != "" {
			t.Errorf("after the deadline: %q, %v", x.ID, err)
		}
		k.AssertRan("mail", k.AdvanceToEnd("mail").Due)
	})
}

func TestWhatTheBacklogOfParallelWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKit(t)
		if _, err := chronos.Define(s, chronos.Job{ID: "mail", Parallel: 2}, new(starts).handler).TriggerAll(t.Context(), make([]string, 5), nil); err != nil {
			t.Fatal(err)
		}
		k.Advance(time.Second)
		var got []chronos.Waiting
		for _, x := range k.Executions("mail") {
			got = append(got, x.Waiting)
		}
		if want := []chronos.Waiting{"", "", chronos.WaitingCapacity, chronos.WaitingOverlap, chronos.WaitingOverlap}; !slices.Equal(got, want) {
			t.Errorf("the items wait for %q", got)
		}
		k.Advance(time.Hour)
	})
}
