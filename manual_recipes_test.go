package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The manual tells users to copy some functions from the examples. These tests run those recipes through the crashes,
// failures and bad input that an example does not show. They call the functions themselves, which only a test in this
// folder can do. The recipes are in example_move_test.go, example_web_test.go, example_workflow_test.go and
// example_users_test.go.

// movingService is a program that moves its customers to the job "digest".
type movingService struct {
	renames bool // they come from the job "summary", and not from a job each

	mu   sync.Mutex
	sent []string
}

func catchingUp(id string) chronos.Job {
	return chronos.Job{ID: id, Misfire: chronos.MisfireAll, Overlap: chronos.OverlapQueue, Retry: chronos.Retry{MaxAttempts: 9}}
}

func (p *movingService) define(s *chronos.Scheduler) {
	send := func(ctx context.Context, x chronos.Execution, customer string) error {
		if customer == "flaky" && x.Attempt == 1 {
			return chronos.RetryAfter(3*time.Minute, rig.ErrBoom)
		}
		if ok, err := isInCharge(ctx, s, x); !ok || err != nil {
			return err
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.sent = append(p.sent, customer+x.Due.UTC().Format(" 15:04"))
		return nil
	}
	chronos.Define(s, catchingUp("digest"), send)
	chronos.Define(s, catchingUp("summary"), send)
	chronos.Define(s, catchingUp("move"), func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
		old := oldJobs(ctx, s)
		if p.renames {
			old = s.Schedules(ctx, "summary", "")
		}
		return move(ctx, s, func(yield func(chronos.GroupSchedule[[]byte], error) bool) {
			for g, err := range old {
				_ = rig.Busy(25*time.Second)(ctx, chronos.Execution{}) // due times and kills fall into the copy
				if !yield(g, err) {
					return
				}
			}
		})
	})
}

// signUp stores a customer in the old way.
func (p *movingService) signUp(ctx context.Context, s *chronos.Scheduler, customer string, schedule chronos.Schedule) error {
	payload := fmt.Appendf(nil, "%q", customer)
	if p.renames {
		_, err := s.Schedule(ctx, "summary", "customer/"+customer, schedule.HashKey(customer), payload)
		if err == nil && customer == "paused" {
			err = s.PauseGroup(ctx, "summary", "customer/paused", "")
		}
		return err
	}
	job := catchingUp("digest/" + customer)
	job.Handler, job.Schedule, job.Payload = "digest", schedule, payload
	_, err := s.Put(ctx, job)
	if err == nil && customer == "paused" {
		err = s.Pause(ctx, job.ID, "")
	}
	return err
}

// sentInHalfAnHour returns the digests that the service sends, whatever happens from its second minute on.
func sentInHalfAnHour(t *testing.T, renames bool, happens func(t *testing.T, k *chronostest.Kit)) []string {
	p := &movingService{renames: renames}
	synctest.Test(t, func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: p.define})
		for customer, text := range map[string]string{
			"busy": "* * * * *", "ended": "@at 2000-01-01T00:00:30Z", "flaky": "2,20 * * * *", "hashed": "H/7 * * * *", "paused": "* * * * *",
		} {
			if err := p.signUp(t.Context(), k.Scheduler(), customer, chronos.Cron(text)); err != nil {
				t.Fatal(err)
			}
		}
		k.Advance(time.Minute)
		happens(t, k)
		k.AdvanceTo(rig.At("00:30:30"))
		k.AssertNoFailures()
	})
	slices.Sort(p.sent)
	return p.sent
}

func TestRecipeMoveRunsEachDueTimeOnce(t *testing.T) {
	t.Parallel()
	for name, renames := range map[string]bool{"a job for each customer": false, "a renamed job": true} {
		want := sentInHalfAnHour(t, renames, func(*testing.T, *chronostest.Kit) {})
		if len(want) < 37 {
			t.Fatalf("%s sends only %q", name, want)
		}
		for when, killAfter := range map[string]time.Duration{"in the copy": 80 * time.Second, "after the mark": 140 * time.Second} {
			got := sentInHalfAnHour(t, renames, func(t *testing.T, k *chronostest.Kit) {
				if _, err := k.Scheduler().Trigger(t.Context(), "move", chronos.TriggerRequest{}); err != nil {
					t.Fatal(err)
				}
				k.Advance(killAfter)
				k.Kill("node-1")
				k.Advance(5 * time.Minute)
				k.Restart("node-1")
				k.RunNow("move", nil)
				k.AdvanceTo(rig.At("00:18:30"))
				for _, j := range k.Jobs() {
					if j.ID != "summary" && !strings.HasPrefix(j.ID, "digest/") {
						continue
					}
					if err := k.Scheduler().DeleteWith(t.Context(), j.ID, chronos.DeleteOptions{DropTriggers: true}); err != nil {
						t.Fatal(err)
					}
				}
			})
			rig.WantSame(t, name+", killed "+when, got, want)
		}
	}
}

func TestRecipeTypedSchedule(t *testing.T) {
	berlin := rig.Zone("Europe/Berlin")
	for _, text := range []string{"0 9 * * MON", "*/15 * * * *", "H 9 * * *", "@every 1h", "@after 1h", "@daily", "CRON_TZ=Asia/Tokyo 0 9 L * *"} {
		if _, err := checkTyped(text, "4711", berlin); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, text := range []string{
		"", "soon", "0 9 30 2 *", "@at 1999-01-01T00:00:00Z", "@every 1ms", "@after 1ms", "rate(1 minute)", "* * 9 29 2 *", "0,55 0,23 * * *",
		"0 9 * * * | 1 9 * * *", "0 9 * * * | * * * * * * 2200", "0 9 * * * | @every 1ms; from=2200-01-01",
	} {
		if _, err := checkTyped(text, "4711", berlin); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestRecipePoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		polls := map[string]int{}
		isDone := func(_ context.Context, video string) (bool, error) {
			if polls[video]++; polls[video] == 2 {
				return false, errors.New("the provider is down")
			}
			if video == "flaky" && polls[video]%2 == 0 {
				return false, errors.New("the provider is down")
			}
			return video == "short" && polls[video] == 30, nil
		}
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) { defineTranscode(s, isDone) }})

		if x := k.RunNow("transcode", []byte(`"short"`)); x.Status != chronos.StatusSucceeded || x.Attempt != 30 {
			t.Errorf("%s after %d attempts", x.Status, x.Attempt)
		}
		if x := k.RunNow("transcode", []byte(`"flaky"`)); x.Status != chronos.StatusFailed || x.Attempt != 20 {
			t.Errorf("with an error at every other poll: %s after %d attempts", x.Status, x.Attempt)
		}
		x := k.RunNow("transcode", []byte(`"endless"`))
		if took := x.EndedAt.Sub(x.Due); x.Status != chronos.StatusFailed || took.Round(time.Minute) != time.Hour {
			t.Errorf("%s after %s", x.Status, took)
		}
	})
}

func TestRecipeWaitInARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{Define: func(*chronos.Scheduler) {}})
		s := k.Scheduler()
		quote := chronos.Define(s, chronos.Job{ID: "quote", Parallel: 10}, func(ctx context.Context, _ chronos.Execution, order string) error {
			if order == "bad" {
				return errors.New("no such product")
			}
			if order == "slow" {
				time.Sleep(time.Minute)
			}
			chronos.SetOutput(ctx, []byte("12 EUR"))
			return nil
		})
		ask := func(order string) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
			answerWithQuote(w, r, s, quote, order)
			return w
		}

		if w := ask("fast"); w.Code != http.StatusOK || w.Body.String() != "12 EUR" {
			t.Errorf("fast: %d %s", w.Code, w.Body)
		}
		if w := ask("bad"); w.Code != http.StatusInternalServerError {
			t.Errorf("bad: %d %s", w.Code, w.Body)
		}
		w := ask("slow")
		k.Advance(time.Hour)
		if x, err := s.Execution(t.Context(), strings.TrimSpace(w.Body.String())); w.Code != http.StatusAccepted || string(x.Output) != "12 EUR" {
			t.Errorf("slow: %d, then %q, %v", w.Code, x.Output, err)
		}
	})
}

// outputsOf returns the sorted outputs of a job's executions.
func outputsOf(k *chronostest.Kit, job string) (outputs []string) {
	for _, x := range k.Executions(job) {
		outputs = append(outputs, string(x.Output))
	}
	slices.Sort(outputs)
	return outputs
}

func TestRefundExampleCoversEachKindOfFailure(t *testing.T) {
	t.Parallel()
	fulfill := func(ctx context.Context, x chronos.Execution, fate string) error {
		switch {
		case fate == "recovers" && x.Attempt > 1:
			return nil
		case fate == "permanent":
			return chronos.Permanent(rig.ErrBoom)
		case fate == "panic":
			panic(fate)
		case fate == "timeout", fate == "crash":
			<-ctx.Done()
		}
		return rig.ErrBoom
	}
	refund := func(ctx context.Context, x chronos.Execution, fate string) error {
		if time.Since(x.EndedAt) < time.Minute {
			return chronos.RetryAfter(2*time.Minute, rig.ErrBoom) // beyond the crash
		}
		chronos.SetOutput(ctx, []byte(fate))
		return nil
	}
	synctest.Test(t, func(t *testing.T) {
		var order *chronos.TypedJob[string]
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
			order = chronos.Define(s, chronos.Job{ID: "order", Parallel: 10, Timeout: 10 * time.Second, Retry: chronos.Retry{MaxAttempts: 2, MaxLost: 1}}, fulfill)
			order.AfterFailure(refund)
		}})
		place := func(fates ...string) {
			if _, err := order.TriggerAll(t.Context(), fates, nil); err != nil {
				t.Fatal(err)
			}
		}
		place("error", "panic", "permanent", "recovers", "timeout")
		k.Advance(time.Minute)
		place("crash")
		k.Advance(time.Second)
		k.Kill("node-1")
		k.Restart("node-1")
		k.Advance(5 * time.Minute)
		rig.WantSame(t, "refunds", outputsOf(k, "order/AfterFailure"), []string{"crash", "error", "panic", "permanent", "timeout"})
	})
}

func TestUsersExampleCatchesUpAfterACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		table := map[string]string{"kept": "1 0 * * *", "changed": "9 0 * * *", "removed": "1 0 * * *"}
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Declare: func(s *chronos.Scheduler) error {
			r := &reports{users: func(context.Context) (map[string]string, error) { return table, nil }}
			r.job = chronos.Define(s, chronos.Job{ID: "report"}, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
				chronos.SetOutput(ctx, []byte(x.Group+x.Due.UTC().Format(" 15:04")))
				return nil
			})
			return r.sync(t.Context())
		}})
		table = map[string]string{"kept": "1 0 * * *", "changed": "4 0 * * *", "added": "5 0 * * *"}
		k.Kill("node-1")
		k.Advance(2 * time.Minute)
		k.Restart("node-1")
		k.Advance(10 * time.Minute)
		want := []string{"", "added 00:05", "changed 00:04", "kept 00:01"} // the first is the missed due time of the removed user
		if got := outputsOf(k, "report"); !slices.Equal(got, want) {
			t.Errorf("the reports are %q, want %q", got, want)
		}
	})
}

// jobWithPolicy returns one of the jobs of docs/policies.md.
func jobWithPolicy(id string) chronos.Job {
	jobs := jobsWithPolicies()
	return jobs[slices.IndexFunc(jobs, func(j chronos.Job) bool { return j.ID == id })]
}

// newslettersAhead enqueues 300 login mails while a newsletter is going out. It returns how many
// newsletters start before the last login mail. edit changes the jobs of the page.
func newslettersAhead(t *testing.T, edit func(login, newsletter *chronos.Job)) (ahead int64) {
	loginJob, newsletterJob := jobWithPolicy("login"), jobWithPolicy("newsletter")
	edit(&loginJob, &newsletterJob)
	synctest.Test(t, func(t *testing.T) {
		var login, newsletter *chronos.TypedJob[int]
		var logins, newsletters atomic.Int64
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) {
			send := func(ctx context.Context, x chronos.Execution, _ int) error {
				if x.Job == "login" {
					logins.Add(1)
				} else if logins.Load() < 300 {
					newsletters.Add(1)
				}
				return rig.Busy(300*time.Millisecond)(ctx, x)
			}
			login, newsletter = chronos.Define(s, loginJob, send), chronos.Define(s, newsletterJob, send)
		}})
		if _, err := newsletter.TriggerAll(t.Context(), make([]int, 600), nil); err != nil {
			t.Fatal(err)
		}
		k.Advance(30 * time.Second)
		newsletters.Store(0)
		if _, err := login.TriggerAll(t.Context(), make([]int, 300), nil); err != nil {
			t.Fatal(err)
		}
		k.Advance(15 * time.Minute)
		if n := logins.Load(); n != 300 {
			t.Errorf("%d login mails were sent", n)
		}
		ahead = newsletters.Load()
	})
	return ahead
}

func TestPriorityOrdersOnlyWhatWaitsAtTheKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit, parallel, priority int
		goFirst                   bool
	}{
		"a rate alone":            {0, 10, 100, false},
		"Limit equal to Parallel": {10, 10, 100, true},
		"Parallel equal to Rate":  {0, 100, 100, true},
		"no priority":             {4, 10, 0, false},
	} {
		ahead := newslettersAhead(t, func(login, newsletter *chronos.Job) {
			login.Concurrency.Limit, newsletter.Concurrency.Limit = c.limit, c.limit
			login.Parallel, login.Priority = c.parallel, c.priority
		})
		if (ahead == 0) != c.goFirst {
			t.Errorf("%s: %d newsletters went before the last login mail", name, ahead)
		}
	}
	if ahead := newslettersAhead(t, func(_, _ *chronos.Job) {}); ahead != 0 {
		t.Errorf("with the jobs of the page, %d newsletters went before the last login mail", ahead)
	}
}

// The provider refuses one contact more often than the job has attempts.
func TestTooManyRequestsUseNoAttempts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		send := func(_ context.Context, contact string) error {
			if contact == "ada" && time.Since(began) < 30*time.Minute {
				return errTooManyRequests
			}
			return nil
		}
		var upload *chronos.TypedJob[string]
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) { upload = defineUpload(s, send) }})
		items, err := upload.TriggerAll(t.Context(), []string{"ada", "bob"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []int{31, 1} {
			x, err := k.Scheduler().Wait(t.Context(), items[i].ID)
			if x.Status != chronos.StatusSucceeded || x.Attempt != want || x.EndedAt.Sub(began) > time.Duration(want)*time.Minute {
				t.Errorf("item %d is %s at %s, after %d attempts (%v)", i, x.Status, x.EndedAt, x.Attempt, err)
			}
		}
	})
}

func TestTwoJobsShareTheSlotsOfAKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int64
		work := func(ctx context.Context, x chronos.Execution, _ int) error {
			started.Add(1)
			return rig.Busy(time.Minute)(ctx, x)
		}
		var jobs []*chronos.TypedJob[int]
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) {
			jobs = append(jobs, chronos.Define(s, jobWithPolicy("export"), work), chronos.Define(s, jobWithPolicy("import"), work))
		}})
		for _, job := range jobs {
			if _, err := job.TriggerAll(t.Context(), make([]int, 3), nil); err != nil {
				t.Fatal(err)
			}
		}
		k.Advance(30 * time.Second)
		if n := started.Load(); n != 4 {
			t.Errorf("%d items run at once", n)
		}
		k.Advance(2 * time.Minute)
	})
}
