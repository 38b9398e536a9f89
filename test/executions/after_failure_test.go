package executions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

const afterMail = "mail/AfterFailure"

// A postOffice has a job whose items fail, unless their payload says otherwise, and acts on the failures.
type postOffice struct {
	*chronostest.Kit
	t    *testing.T
	ctx  context.Context
	mail *chronos.TypedJob[string]

	mu    sync.Mutex
	act   chronos.Handler
	calls []string
}

func withPostOffice(t *testing.T, job chronos.Job, test func(*postOffice)) {
	synctest.Test(t, func(t *testing.T) {
		p := &postOffice{t: t, ctx: t.Context(), act: rig.Succeed}
		job.ID, job.Parallel = "mail", 10
		p.Kit = chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
			p.mail = chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, text string) error {
				switch {
				case text == "slow":
					return rig.Busy(time.Hour)(ctx, x)
				case text == "fine", text == "once" && x.Attempt > 1:
					return nil
				}
				return rig.ErrBoom
			})
			p.mail.AfterFailure(func(ctx context.Context, x chronos.Execution, text string) error {
				p.mu.Lock()
				p.calls = append(p.calls, fmt.Sprintf("%s %s: %s, %.8s", x.Group, text, x.Status, x.Error))
				act := p.act
				p.mu.Unlock()
				return act(ctx, x)
			})
		}})
		test(p)
	})
}

func (p *postOffice) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *postOffice) actWith(h chronos.Handler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.act = h
}

func (p *postOffice) send(group, text string) (id string) {
	x, err := p.mail.Trigger(p.ctx, text, chronos.TriggerRequest{Group: group})
	p.must(err)
	p.Advance(time.Millisecond)
	return x.ID
}

// want lets time pass, and checks the sorted calls since the last check.
func (p *postOffice) want(d time.Duration, calls ...string) {
	p.t.Helper()
	p.Advance(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	rig.WantSame(p.t, "calls", slices.Sorted(slices.Values(p.calls)), calls)
	p.calls = nil
}

func (p *postOffice) crash() {
	p.Kill("node-1")
	p.Restart("node-1")
}

func (p *postOffice) pause() { p.must(p.Scheduler().Pause(p.ctx, afterMail, "")) }

func (p *postOffice) resume() { p.must(p.Scheduler().Resume(p.ctx, afterMail)) }

func (p *postOffice) wantStatuses(want ...string) {
	p.t.Helper()
	var got []string
	for _, x := range p.Executions(afterMail) {
		got = append(got, string(x.Status))
	}
	rig.WantSame(p.t, "statuses", got, want)
}

func TestAfterFailureSeesEachKindOfFinalFailure(t *testing.T) {
	t.Parallel()
	withPostOffice(t, chronos.Job{Timeout: time.Minute, Retry: chronos.Retry{MaxAttempts: 2, MaxLost: 1}}, func(p *postOffice) {
		p.send("a", "fine")
		p.send("b", "once")
		p.must(p.Scheduler().Cancel(p.ctx, p.send("c", "slow")))
		failed := p.send("d", "bad")
		p.send("e", "slow")
		p.want(3*time.Minute, "d bad: failed, boom", "e slow: timed_out, context ")
		p.send("f", "slow")
		p.crash()
		p.want(time.Minute, "f slow: lost, the node")
		p.must(errOf(p.Scheduler().Redrive(p.ctx, failed)))
		p.want(time.Minute, "d bad: failed, boom")
	})
}

func TestAfterFailureIsRepeatedAndBlocksNoOther(t *testing.T) {
	t.Parallel()
	withPostOffice(t, chronos.Job{}, func(p *postOffice) {
		p.actWith(rig.Busy(time.Hour))
		p.send("a", "bad")
		p.want(time.Second, "a bad: failed, boom")
		p.actWith(rig.Succeed)
		p.send("b", "bad")
		p.want(time.Second, "b bad: failed, boom")
		p.actWith(func(context.Context, chronos.Execution) error { return chronos.RetryAfter(time.Second, rig.ErrBoom) })
		p.crash()
		p.want(time.Minute, slices.Repeat([]string{"a bad: failed, boom"}, 20)...)
		p.wantStatuses("failed", "succeeded")
		p.actWith(rig.Succeed)
		p.must(errOf(p.Scheduler().RedriveAll(p.ctx, chronos.Query{Job: afterMail, Stage: chronos.StageFailed})))
		p.want(time.Second, "a bad: failed, boom")
	})
}

func TestAfterFailureLeavesOutWhatIsOver(t *testing.T) {
	t.Parallel()
	withPostOffice(t, chronos.Job{}, func(p *postOffice) {
		p.pause()
		p.send("erased", "bad")
		p.must(errOf(p.Scheduler().Redrive(p.ctx, p.send("repaired", "once"))))
		p.must(errOf(p.Scheduler().Redrive(p.ctx, p.send("twice", "bad"))))
		p.want(time.Second)
		p.must(errOf(p.Scheduler().Erase(p.ctx, "erased")))
		p.resume()
		p.want(time.Second, "twice bad: failed, boom")
		p.wantStatuses("succeeded", "succeeded", "succeeded")
	})
}

func TestAfterFailureGetsThePayloadOfASchedule(t *testing.T) {
	t.Parallel()
	for _, count := range []int{0, 1} { // with 1, retention removes the runs before the calls
		job := chronos.Job{Schedule: chronos.Every(time.Minute), MaxRuns: 20, Payload: []byte(`"common"`), Retention: chronos.Retention{Count: count}}
		withPostOffice(t, job, func(p *postOffice) {
			p.must(errOf(p.mail.Schedule(p.ctx, "a", job.Schedule, "own")))
			p.must(errOf(p.Scheduler().Schedule(p.ctx, "mail", "b", job.Schedule, nil)))
			p.pause()
			p.want(3 * time.Hour)
			if left := len(p.Executions("mail")); (left < 60) != (count == 1) {
				p.t.Fatalf("a Count of %d leaves %d runs", count, left)
			}
			p.resume()
			want := slices.Repeat([]string{" common: failed, boom", "a own: failed, boom", "b common: failed, boom"}, 20)
			p.want(time.Second, slices.Sorted(slices.Values(want))...)
		})
	}
}

func TestAfterFailureMakesUpNoPayload(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*postOffice){
		"retention": func(p *postOffice) { p.send("a", "bad") },
		"another schedule": func(p *postOffice) {
			p.must(errOf(p.mail.Schedule(p.ctx, "a", chronos.At(time.Now().Add(time.Second)), "bad")))
			p.Advance(2 * time.Second)
			p.must(p.mail.Unschedule(p.ctx, "a"))
			p.must(errOf(p.mail.Schedule(p.ctx, "a", chronos.Cron("@yearly"), "of another account")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPostOffice(t, chronos.Job{Retention: chronos.Retention{Age: time.Hour}}, func(p *postOffice) {
				p.actWith(func(context.Context, chronos.Execution) error { return chronos.RetryAfter(4*time.Hour, rig.ErrBoom) })
				fail(p)
				p.want(4*time.Hour+time.Minute, "a bad: failed, boom")
				if x := p.Executions(afterMail)[0]; !strings.HasPrefix(x.Error, "chronos: the payload of") || !strings.Contains(x.Error, "is gone") {
					p.t.Errorf("the call is %s: %q", x.Status, x.Error)
				}
			})
		})
	}
}

func TestAfterFailureRefusesTheFailureOfAnotherJob(t *testing.T) {
	t.Parallel()
	withPostOffice(t, chronos.Job{}, func(p *postOffice) {
		s := p.Scheduler()
		edited, err := s.Get(p.ctx, afterMail)
		p.must(err)
		edited.Follow.Job = "other"
		p.must(errOf(s.PutAll(p.ctx, []chronos.Job{{ID: "other", Handler: "mail"}, edited})))
		p.must(errOf(s.Trigger(p.ctx, "other", chronos.TriggerRequest{})))
		p.want(time.Minute)
		if x := p.Executions(afterMail)[0]; !strings.Contains(x.Error, "does not follow job mail") {
			p.t.Errorf("the call is %s: %q", x.Status, x.Error)
		}
	})
}

func TestEraseRemovesTheCallsOfAfterFailure(t *testing.T) {
	t.Parallel()
	withPostOffice(t, chronos.Job{Delivery: chronos.AtMostOnce}, func(p *postOffice) {
		p.send("other", "bad")
		p.send("ada", "slow")
		p.crash()
		p.actWith(rig.Fail)
		p.send("ada", "bad")
		causes := make(chan error, 9)
		p.actWith(func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			causes <- context.Cause(ctx)
			return errOf(p.mail.Trigger(context.WithoutCancel(ctx), "fine", chronos.TriggerRequest{Group: "ada"}))
		})
		p.send("ada", "bad")
		if n, err := p.Scheduler().Erase(p.ctx, "ada"); n != 6 || err != nil {
			p.t.Errorf("Erase has removed %d executions, want 6: %v", n, err)
		}
		rig.WantError(p.t, <-causes, chronos.ErrRevoked)
		p.Advance(time.Minute)
		p.wantStatuses("succeeded")
		if left := p.Executions("mail"); len(left) != 1 {
			p.t.Errorf("these are left: %+v", left)
		}
		p.must(p.Scheduler().DeleteWith(p.ctx, "mail", chronos.DeleteOptions{Erase: true}))
		p.wantStatuses()
	})
}

func TestAfterFailureMayEraseTheGroup(t *testing.T) {
	t.Parallel()
	withPostOffice(t, chronos.Job{}, func(p *postOffice) {
		s := p.Scheduler()
		erased := make(chan error, 1)
		p.actWith(func(ctx context.Context, x chronos.Execution) error {
			erased <- errOf(s.Erase(ctx, x.Group))
			return nil
		})
		p.send("ada", "bad")
		p.must(<-erased)
		p.wantStatuses()
	})
}

func TestAfterFailureKeepsUpWithAFlood(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: 10}}, func(r *rig.Node) {
		numbers := make([]int, testlong.Size(300, 100_000))
		for i := range numbers {
			numbers[i] = i
		}
		calls := make([]int, len(numbers))
		job := chronos.Define(r.Scheduler, chronos.Job{ID: "job", Parallel: 100}, func(context.Context, chronos.Execution, int) error { return rig.ErrBoom })
		job.AfterFailure(func(_ context.Context, _ chronos.Execution, i int) error {
			calls[i]++
			return nil
		})
		r.Must(errOf(job.TriggerAll(r.Ctx, numbers, nil)))
		r.Start()
		r.AdvanceTo("00:00:10")
		if slices.Min(calls) != 1 || slices.Max(calls) != 1 {
			r.T.Errorf("a failure has %d to %d calls", slices.Min(calls), slices.Max(calls))
		}
	})
}

func TestDefinitionsOfAfterFailure(t *testing.T) {
	t.Parallel()
	fn := func(context.Context, chronos.Execution, int) error { return nil }
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, id := range []string{"mail", strings.Repeat("a", 115), strings.Repeat("a", 116), strings.Repeat("a", 128)} {
			chronos.Define(r.Scheduler, chronos.Job{ID: id}, fn).AfterFailure(fn)
		}
		placed := chronos.Job{ID: "placed", Placement: chronos.Placement{Labels: map[string]string{"zone": "eu"}, EveryNode: true}, Retention: chronos.Retention{Age: time.Hour}}
		chronos.Define(r.Scheduler, placed, fn).AfterFailure(fn)
		r.Start()
		r.MustGet(strings.Repeat("a", 115) + "/AfterFailure")
		if j := r.MustGet("placed/AfterFailure"); j.Placement.Labels["zone"] != "eu" || j.Retention.Age != time.Hour {
			r.T.Errorf("the second job is %+v", j)
		}
		x, err := r.Wait(r.Ctx, r.MustTrigger(afterMail, chronos.TriggerRequest{}).ID)
		if err != nil || x.Attempt != 1 || !strings.Contains(x.Error, "only for one failure") {
			r.T.Errorf("a trigger ends with %q: %v", x.Error, err)
		}
	})
	for want, calls := range map[string][]func(context.Context, chronos.Execution, int) error{"is nil": {nil}, "already defined": {fn, fn}} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			job := chronos.Define(r.Scheduler, chronos.Job{ID: "job"}, fn)
			for _, call := range calls {
				job.AfterFailure(call)
			}
			if err := r.Run(r.Ctx); !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "after_failure_test.go") {
				r.T.Errorf("Run returns %v, want %q", err, want)
			}
		})
	}
}
