package executions

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// reporter keeps what Around hears, by execution.
type reporter struct {
	mu    sync.Mutex
	heard map[string][]heardAttempt
}

type heardAttempt struct {
	chronos.Attempt
	last bool
}

func (p *reporter) around(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
	return ctx, func(a chronos.Attempt) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.heard == nil {
			p.heard = map[string][]heardAttempt{}
		}
		p.heard[c.Execution.ID] = append(p.heard[c.Execution.ID], heardAttempt{a, c.Execution.LastAttempt})
	}
}

func (p *reporter) options() chronos.Options {
	return chronos.Options{Around: []chronos.Around{p.around}}
}

// take returns what was heard of an execution since the last call.
func (p *reporter) take(id string) []heardAttempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer delete(p.heard, id)
	return p.heard[id]
}

// wantAgreement checks that only the last attempt was final, and only if the execution has failed.
func wantAgreement(t *testing.T, x chronos.Execution, heard []heardAttempt) {
	t.Helper()
	if !x.Final() {
		t.Errorf("%s has not ended", rig.RecordText(x))
	}
	for i, a := range heard {
		endsInAWait := x.Reason == chronos.ReasonDeadline && (x.EndedAt.After(a.Ended) || a.Reason == chronos.ReasonShutdown) // only OnFailure hears of that
		if want := i == len(heard)-1 && x.Stage == chronos.StageFailed && !endsInAWait; a.Final != want || a.Final && a.Err == nil {
			t.Errorf("%s of %s: report %d of %d is %+v", rig.RecordText(x), x.Job, i+1, len(heard), a)
		}
	}
}

// Whatever handlers return, and whatever happens to them, Around hears once of each attempt that fails for good.
func TestFinalAgreesWithTheLedger(t *testing.T) {
	t.Parallel()
	var p reporter
	opts := p.options()
	opts.Node, opts.DrainTimeout = "one", time.Millisecond
	rig.InMemory(t, opts, func(r *rig.Node) {
		failAtRandom(r, testseed.Seed(t), func(x chronos.Execution) {
			heard := p.take(x.ID)
			wantAgreement(r.T, x, heard)
			for _, a := range heard {
				canRelyOnIt := a.Err != nil && a.Err == rig.ErrBoom // and not RetryAfter
				if canRelyOnIt && a.last && a.Status == chronos.StatusFailed && !a.Final {
					r.T.Errorf("%s: a retry has followed the last attempt %+v", x.ID, a)
				}
			}
		})
	})
}

func TestOnFailureAgreesWithTheLedger(t *testing.T) {
	t.Parallel()
	var heard sync.Map
	outcome := func(x chronos.Execution) string { return fmt.Sprintf("%s %s(%s)", x.Stage, x.Status, x.Reason) }
	opts := chronos.Options{DrainTimeout: time.Millisecond, OnFailure: func(x chronos.Execution, last chronos.Attempt) {
		if earlier, twice := heard.Swap(x.ID, outcome(x)); twice || last.Err == nil {
			t.Errorf("%s is reported with %+v, after %v", x.ID, last, earlier)
		}
	}}
	rig.InMemory(t, opts, func(r *rig.Node) {
		failAtRandom(r, testseed.Seed(t), func(x chronos.Execution) {
			got, reported := heard.LoadAndDelete(x.ID)
			if reported != (x.Stage == chronos.StageFailed) || reported && got != outcome(x) {
				t.Errorf("%s is %s, and was reported as %v", x.ID, outcome(x), got)
			}
		})
	})
}

// failAtRandom lets executions end in many ways, and redrives the failed ones once. It calls check after each end.
func failAtRandom(r *rig.Node, seed uint64, check func(chronos.Execution)) {
	random := rand.New(rand.NewPCG(seed, 0))
	r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
		own := rand.New(rand.NewPCG(seed, x.FencingToken))
		if err := rig.Busy(time.Duration(own.IntN(5))*time.Second)(ctx, x); err != nil {
			return err
		}
		delay := time.Duration(own.IntN(9)) * time.Second
		return []error{
			nil, rig.ErrBoom, rig.ErrBoom, rig.ErrBoom, chronos.Permanent(rig.ErrBoom),
			chronos.RetryAfter(delay, rig.ErrBoom), chronos.RetryAfter(delay, nil), chronos.RetryAfter(delay, nil),
		}[own.IntN(8)]
	})
	put := func(id string) {
		r.MustPut(chronos.Job{
			ID: id, Overlap: chronos.OverlapAllowAll, Timeout: 3500 * time.Millisecond,
			Delivery: []chronos.Delivery{chronos.AtLeastOnce, chronos.AtMostOnce}[random.IntN(2)],
			Retry:    chronos.Retry{MaxAttempts: 1 + random.IntN(5), Initial: 2 * time.Second, MaxElapsed: time.Duration(random.IntN(3)) * 6 * time.Second},
		})
	}
	jobs := []string{"a", "b", "c"}
	for _, id := range jobs {
		put(id)
	}
	r.Start()
	var ids []string
	for range 150 {
		job := jobs[random.IntN(len(jobs))]
		ids = append(ids, r.MustTrigger(job, chronos.TriggerRequest{}).ID)
		time.Sleep(700*time.Millisecond + time.Microsecond) // never at the end of an attempt, which a call may overtake
		switch recent := ids[max(0, len(ids)-1-random.IntN(5))]; random.IntN(20) {
		case 0, 1, 2, 3:
			put(job)
		case 4, 5:
			r.Must(r.Cancel(r.Ctx, recent))
		case 6:
			r.Must(r.Terminate(r.Ctx, recent))
		case 7:
			r.StopRun()
			r.Start()
		}
	}
	for round := range 2 {
		time.Sleep(time.Hour)
		var redriven []string
		for _, id := range ids {
			x := r.MustExecution(id)
			check(x)
			if x.Stage == chronos.StageFailed && round == 0 {
				_, err := r.Redrive(r.Ctx, id)
				r.Must(err)
				redriven = append(redriven, id)
			}
		}
		ids = redriven
	}
}

// A payload that no node can decode fails on each of them, and finally on one.
func TestFinalOfDeclinedPayload(t *testing.T) {
	t.Parallel()
	var p reporter
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.Around = p.options().Around }
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		for _, s := range c.Nodes {
			if err := s.Handle("typed", chronos.JSON(func(context.Context, chronos.Execution, int) error { return nil })); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		c.MustPut(chronos.Job{ID: "job", Handler: "typed", Payload: []byte("{")})
		x, err := c.LeaderNode().Trigger(t.Context(), "job", chronos.TriggerRequest{})
		if err == nil {
			x, err = c.LeaderNode().Wait(t.Context(), x.ID)
		}
		heard := p.take(x.ID)
		if err != nil || len(heard) != 3 || x.Status != chronos.StatusFailed {
			t.Fatalf("%s after %d reports: %v", x.Status, len(heard), err)
		}
		wantAgreement(t, x, heard)
	})
}

func TestLastAttempt(t *testing.T) {
	t.Parallel()
	edit := func(attempts int) func(*rig.Node, string) {
		return func(r *rig.Node, _ string) { r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: attempts}}) }
	}
	for name, c := range map[string]struct {
		retry     chronos.Retry
		polls     int
		meanwhile func(r *rig.Node, id string) // during the first attempt
		want      string
	}{
		"no retries":  {want: "true"},
		"three":       {retry: chronos.Retry{MaxAttempts: 3}, want: "false false true"},
		"polls":       {retry: chronos.Retry{MaxAttempts: 2}, polls: 2, want: "false false false true"},
		"max elapsed": {retry: chronos.Retry{MaxAttempts: 9, Initial: 10 * time.Second, MaxElapsed: time.Minute, NoJitter: true}, want: "false false true"},
		"raised":      {meanwhile: edit(5), want: "true"},
		"lowered":     {retry: chronos.Retry{MaxAttempts: 5}, meanwhile: edit(1), want: "false true"},
		"stopped":     {retry: chronos.Retry{MaxAttempts: 2}, meanwhile: func(r *rig.Node, _ string) { r.StopRun(); r.Start() }, want: "false false true"},
		"redriven": {retry: chronos.Retry{MaxAttempts: 2}, want: "false true false true", meanwhile: func(r *rig.Node, id string) {
			time.Sleep(time.Minute)
			_, err := r.Redrive(r.Ctx, id)
			r.Must(err)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{DrainTimeout: time.Millisecond}, func(r *rig.Node) {
				r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
					if x.Attempt <= c.polls {
						return chronos.RetryAfter(time.Second, nil)
					}
					return errors.Join(rig.Busy(2*time.Second)(ctx, x), rig.ErrBoom)
				})
				r.MustPut(chronos.Job{Retry: c.retry})
				r.Start()
				x := r.MustTrigger("job", chronos.TriggerRequest{})
				if time.Sleep(time.Second); c.meanwhile != nil {
					c.meanwhile(r, x.ID)
				}
				time.Sleep(time.Hour)
				var got []bool
				for _, x := range r.Calls() {
					got = append(got, x.LastAttempt)
				}
				if fmt.Sprint(got) != "["+c.want+"]" {
					t.Errorf("got %v, want %s", got, c.want)
				}
			})
		})
	}
}

type errorList []error

func (errorList) Error() string { return "several" }

func TestAroundGetsTheError(t *testing.T) {
	t.Parallel()
	is := func(target error) func(error) bool { return func(err error) bool { return errors.Is(err, target) } }
	for name, c := range map[string]struct {
		handler chronos.Handler
		check   func(error) bool
	}{
		"itself":  {rig.Fail, func(err error) bool { return err == rig.ErrBoom }}, // nothing wraps it
		"timeout": {rig.Busy(time.Hour), is(context.DeadlineExceeded)},
		"stuck":   {rig.IgnoreContext(time.Minute, nil), is(context.DeadlineExceeded)},
		"panic with an error": {
			func(context.Context, chronos.Execution) error { panic(chronos.RetryAfter(0, fs.ErrClosed)) }, is(fs.ErrClosed),
		},
		"panic with a text": {
			func(context.Context, chronos.Execution) error { panic("oh") },
			func(err error) bool { return err.Error() == "panic: oh" && !errors.As(err, new(runtime.Error)) },
		},
		"not comparable": {
			func(context.Context, chronos.Execution) error { return errorList{rig.ErrBoom} },
			func(err error) bool { return errors.As(err, new(errorList)) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			var p reporter
			rig.InMemory(t, p.options(), func(r *rig.Node) {
				r.MustHandle(c.handler)
				r.MustPut(chronos.Job{Timeout: time.Second})
				r.Start()
				x := r.MustTrigger("job", chronos.TriggerRequest{})
				time.Sleep(time.Hour)
				heard := p.take(x.ID)
				if len(heard) != 1 {
					t.Fatalf("%+v", heard)
				}
				if a := heard[0].Attempt; !a.Final || !c.check(a.Err) || a != heard[0].Attempt {
					t.Errorf("%+v", a)
				}
			})
		})
	}
}

// Error trackers print the whole chain of an error, so no link of it may have a secret.
func TestErrOfWebhookHasNoSecret(t *testing.T) {
	t.Parallel()
	var p reporter
	hang := func(_ int, _ http.ResponseWriter, req *http.Request) { <-req.Context().Done() }
	rig.WithReceiver(t, p.options(), hang, func(r *rig.Node, _ *rig.Receiver) {
		r.MustPut(chronos.Job{Timeout: time.Second, Webhook: &chronos.Webhook{SecretURL: "http://receiver.test/very-secret-path"}})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Minute)
		a := p.take(x.ID)[0]
		if !a.Final || !errors.Is(a.Err, context.DeadlineExceeded) || a.Err.Error() != a.Error || errors.Unwrap(a.Err) != nil {
			t.Errorf("%+v", a)
		}
	})
}

func TestPostponingIsNoFailure(t *testing.T) {
	t.Parallel()
	var p reporter
	rig.InMemory(t, p.options(), func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			time.Sleep(time.Second)
			return chronos.RetryAfter(time.Minute, nil)
		})
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxElapsed: 90 * time.Second}})
		r.Start()
		id := r.MustTrigger("job", chronos.TriggerRequest{}).ID
		time.Sleep(30 * time.Second)
		x, heard := r.MustExecution(id), p.take(id)
		if a := x.Attempts[0]; a.Status != chronos.StatusPending || a.Reason != chronos.ReasonPostponed || a.Error != "" || x.Error != "" || heard[0].Attempt != a {
			t.Errorf("the ledger has %+v, and Around %+v", x, heard)
		}
		time.Sleep(time.Minute)
		x, heard = r.MustExecution(id), p.take(id)
		if a := heard[0]; x.Status != chronos.StatusFailed || !strings.Contains(x.Error, "Retry.MaxElapsed") ||
			!a.Final || a.Status != x.Attempts[1].Status || a.Err.Error() != x.Error {
			t.Errorf("the ledger has %+v, and Around %+v", x, heard)
		}

		id = r.MustTrigger("job", chronos.TriggerRequest{}).ID
		time.Sleep(time.Second / 2)
		r.Must(r.Delete(r.Ctx, "job"))
		time.Sleep(time.Second)
		if x, heard = r.MustExecution(id), p.take(id); x.Status != chronos.StatusCanceled || x.Reason != chronos.ReasonDeleted || heard[0].Final {
			t.Errorf("after Delete, the ledger has %+v, and Around %+v", x, heard)
		}
	})
}

// A node that is cut off loses its lease. The end of its attempt is not final, although the job has no retries.
func TestLostAttemptIsNotFinal(t *testing.T) {
	t.Parallel()
	var p reporter
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.Around = p.options().Around }
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		name := c.Follower()
		if err := c.Nodes[name].Handle("long", rig.Busy(time.Hour)); err != nil {
			t.Fatal(err)
		}
		c.MustPut(chronos.Job{ID: "job", Handler: "long"})
		x, err := c.LeaderNode().Trigger(t.Context(), "job", chronos.TriggerRequest{})
		time.Sleep(5 * time.Second)
		c.Net.Isolate("addr-" + name)
		time.Sleep(time.Minute)
		if heard := p.take(x.ID); err != nil || len(heard) != 1 || heard[0].Final || heard[0].Status != chronos.StatusTerminated {
			t.Errorf("%+v, %v", heard, err)
		}
	})
}
