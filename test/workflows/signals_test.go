package workflows

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

type payment struct{ Amount int }

// shop has orders that wait for their payment for as long as their payload says.
type shop struct {
	notes
	orders *chronos.TypedJob[time.Duration]
	fails  atomic.Bool // after the wait
}

func (p *shop) define(s *chronos.Scheduler, job chronos.Job) {
	job.ID = "orders"
	p.orders = chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, timeout time.Duration) error {
		paid, err := chronos.Await[payment](ctx, "paid", timeout)
		switch {
		case errors.Is(err, chronos.ErrNoSignal):
			p.add(x.Key + " unpaid")
		case err != nil:
			return err
		default:
			p.add(fmt.Sprint(x.Key, " paid ", paid.Amount))
		}
		if p.fails.Load() {
			return rig.ErrBoom
		}
		return nil
	})
}

func (p *shop) order(t *testing.T, key string, timeout time.Duration) (id string) {
	t.Helper()
	return trigger(t, p.orders, timeout, chronos.TriggerRequest{Key: key})
}

func (p *shop) pay(key string, amount int) error {
	return p.orders.Signal(context.Background(), key, "paid", payment{amount})
}

func inShop(t *testing.T, job chronos.Job, test func(r *rig.Node, p *shop)) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		p := &shop{}
		p.define(r.Scheduler, job)
		r.Start()
		test(r, p)
	})
}

func TestSignalOrTimeoutWins(t *testing.T) {
	inShop(t, chronos.Job{}, func(r *rig.Node, p *shop) {
		rig.WantError(r.T, p.pay("a", 1), chronos.ErrNotFound)
		a := p.order(r.T, "a", 15*time.Minute)
		p.order(r.T, "b", 15*time.Minute)
		endless := p.order(r.T, "c", 0)
		p.order(r.T, "d", -time.Second)
		p.want(r.T, "d unpaid")

		deadline := rig.Epoch.Add(15 * time.Minute)
		for id, until := range map[string]time.Time{a: deadline, endless: {}} {
			x := r.MustExecution(id)
			steps, err := r.Steps(r.Ctx, id)
			if want := []chronos.SavedStep{{Name: "paid", At: rig.Epoch, Until: until, Waiting: chronos.WaitingSignal}}; err != nil || !slices.Equal(steps, want) {
				r.T.Errorf("the steps are %v (%v)", steps, err)
			}
			if x.Waiting != chronos.WaitingSignal || !x.Sleeping || !x.ReadyAt.Equal(until) || x.Error != "" {
				r.T.Errorf("it does not wait until %v: %+v", until, x)
			}
		}
		pass(15*time.Minute - time.Millisecond)
		r.Must(p.pay("a", 1))
		p.want(r.T, "a paid 1")
		pass(time.Millisecond)
		p.want(r.T, "b unpaid")

		r.Must(p.pay("a", 2))
		rig.WantError(r.T, p.pay("b", 1), chronos.ErrConflict)
		rig.WantError(r.T, p.pay("d", 1), chronos.ErrConflict)
		rig.WantError(r.T, r.Signal(r.Ctx, a, "other", nil), chronos.ErrConflict)
		r.Must(r.Signal(r.Ctx, endless, "paid", nil))
		p.want(r.T, "c paid 0")
		if x := wantStatus(r, a, chronos.StatusSucceeded); x.Attempt != 2 {
			r.T.Errorf("one wait has taken %d attempts", x.Attempt)
		}
	})
}

func TestEarlySignalIsKept(t *testing.T) {
	inShop(t, chronos.Job{}, func(r *rig.Node, p *shop) {
		id := trigger(r.T, p.orders, -time.Second, chronos.TriggerRequest{Key: "a", At: time.Now().Add(time.Minute)})
		r.Must(p.pay("a", 1))
		r.Must(p.pay("a", 2))
		p.want(r.T)
		pass(time.Minute)
		p.want(r.T, "a paid 1")
		if x := wantStatus(r, id, chronos.StatusSucceeded); x.Attempt != 1 {
			r.T.Errorf("it has taken %d attempts", x.Attempt)
		}
	})
}

// The signal comes between the handler's look and the end of its attempt. The sleep after it ends with the timeout.
func TestSignalWhileTheHandlerLeaves(t *testing.T) {
	t.Parallel()
	for _, leaving := range []time.Duration{0, 2 * time.Second} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			var seen notes
			deadline := time.Now().Add(time.Minute)
			job := chronos.Queue(r.Scheduler, "job", func(ctx context.Context, _ int) error {
				if _, err := chronos.Await[int](ctx, "go", time.Until(deadline)); err != nil {
					time.Sleep(leaving)
					return err
				}
				seen.add("signal")
				if err := chronos.Sleep(ctx, "rest", time.Until(deadline)); err != nil {
					return err
				}
				seen.add("woken")
				return nil
			})
			r.Start()
			trigger(r.T, job, 0, chronos.TriggerRequest{Key: "k"})
			pass(time.Second)
			r.Must(job.Signal(r.Ctx, "k", "go", 1))
			pass(time.Second)
			seen.want(r.T, "signal")
			pass(time.Minute)
			seen.want(r.T, "signal", "woken")
		})
	}
}

func TestLaterAttemptsGetTheSameResult(t *testing.T) {
	inShop(t, chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}}, func(r *rig.Node, p *shop) {
		p.fails.Store(true)
		a, b := p.order(r.T, "a", time.Second), p.order(r.T, "b", time.Second)
		r.Must(p.pay("a", 1))
		pass(time.Minute)
		p.want(r.T, "a paid 1", "a paid 1", "b unpaid", "b unpaid")

		p.fails.Store(false)
		r.Must(p.pay("a", 2))
		redrive(r, a, chronos.RedriveOptions{StartOver: true})
		p.want(r.T, "a paid 1")
		p.fails.Store(true)
		redrive(r, b, chronos.RedriveOptions{FailedSteps: true})
		rig.WantError(r.T, p.pay("b", 1), chronos.ErrConflict)
		pass(time.Minute)
		p.want(r.T, "b unpaid", "b unpaid")

		redrive(r, b, chronos.RedriveOptions{StartOver: true})
		r.Must(p.pay("b", 3))
		p.want(r.T, "b paid 3")
	})
}

func TestReturnedTimeoutIsNotRetried(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Queue(r.Scheduler, "job", func(ctx context.Context, _ int) error {
			_, err := chronos.Await[int](ctx, "go", -1)
			return err
		})
		r.Start()
		if x := wantStatus(r, trigger(r.T, job, 0, chronos.TriggerRequest{}), chronos.StatusFailed); !strings.Contains(x.Error, `"go"`) {
			r.T.Errorf("the error is %q", x.Error)
		}
	})
}

// Under a second name, the wait would not get the signal that the sender knows.
func TestSecondWaitForASignalAdvisesADelayedItem(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Queue(r.Scheduler, "job", func(ctx context.Context, _ int) error {
			_, _ = chronos.Await[int](ctx, "go", -1)
			_, err := chronos.Await[int](ctx, "go", time.Hour)
			return err
		})
		r.Start()
		if x := wantStatus(r, trigger(r.T, job, 0, chronos.TriggerRequest{}), chronos.StatusFailed); !strings.Contains(x.Error, "delayed item") {
			r.T.Errorf("the error is %q", x.Error)
		}
	})
}

// A step whose fallback is a signal must not run again.
func TestWaitMakesErrorsFinal(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var seen notes
		job := chronos.Queue(r.Scheduler, "job", func(ctx context.Context, _ int) error {
			_, _ = chronos.Step(ctx, "card", func(context.Context) (int, error) { seen.add("card"); return 0, rig.ErrBoom })
			if _, err := chronos.Await[int](ctx, "transfer", 0); err != nil {
				return err
			}
			return errors.New("the warehouse is closed")
		})
		r.Start()
		id := trigger(r.T, job, 0, chronos.TriggerRequest{})
		r.Must(r.Signal(r.Ctx, id, "transfer", nil))
		pass(time.Minute)
		if x := r.MustExecution(id); x.Attempt < 4 {
			r.T.Fatalf("it has had %d attempts", x.Attempt)
		}
		seen.want(r.T, "card")
	})
}

func TestWaitFailsOnlyWhenItHasExpired(t *testing.T) {
	inShop(t, chronos.Job{Expires: time.Minute}, func(r *rig.Node, p *shop) {
		p.order(r.T, "a", time.Hour)
		b := p.order(r.T, "b", 0)
		pass(59 * time.Second)
		r.Must(p.pay("a", 1))
		p.want(r.T, "a paid 1")
		pass(2 * time.Second)
		if x := wantStatus(r, b, chronos.StatusFailed); x.Reason != chronos.ReasonExpired || x.Waiting != chronos.WaitingNone {
			r.T.Errorf("it has ended as %+v", x)
		}
		rig.WantError(r.T, p.pay("b", 1), chronos.ErrConflict)
	})
}

func TestPauseHoldsTheWokenAndNotTheSignal(t *testing.T) {
	inShop(t, chronos.Job{Parallel: 1}, func(r *rig.Node, p *shop) {
		p.order(r.T, "a", time.Minute)
		p.order(r.T, "b", time.Minute)
		r.Must(r.Pause(r.Ctx, "orders", "maintenance"))
		r.Must(p.pay("a", 1))
		pass(2 * time.Minute)
		rig.WantError(r.T, p.pay("b", 1), chronos.ErrConflict)
		p.want(r.T)
		r.Must(r.Resume(r.Ctx, "orders"))
		p.want(r.T, "a paid 1", "b unpaid")
	})
}

func TestSignalThatDoesNotDecode(t *testing.T) {
	inShop(t, chronos.Job{Retry: chronos.Retry{MaxAttempts: 5}}, func(r *rig.Node, p *shop) {
		id := p.order(r.T, "a", 0)
		r.Must(p.orders.Signal(r.Ctx, "a", "paid", "secret"))
		pass(5 * time.Minute)
		if x := wantStatus(r, id, chronos.StatusFailed); !strings.Contains(x.Error, "workflows.payment") || strings.Contains(x.Error, "secret") {
			r.T.Errorf("the error is %q", x.Error)
		}
		p.want(r.T)
	})
}

func TestLimitsOfSignals(t *testing.T) {
	inShop(t, chronos.Job{}, func(r *rig.Node, p *shop) {
		id := p.order(r.T, "a", 0)
		rig.WantField(r.T, r.Signal(r.Ctx, id, "", nil), "name")
		rig.WantField(r.T, r.Signal(r.Ctx, id, strings.Repeat("n", 129), nil), "name")
		rig.WantField(r.T, r.Signal(r.Ctx, id, "n", bytes.Repeat([]byte("1"), 256<<10+1)), "payload")
		rig.WantField(r.T, p.orders.Signal(r.Ctx, "", "n", 1), "key")
		rig.WantField(r.T, p.orders.Signal(r.Ctx, "a", "n", struct{ hidden int }{1}), "value")
		rig.WantField(r.T, r.Signal(r.Ctx, id, "n", []byte("ok")), "payload")
		r.Must(r.Signal(r.Ctx, id, "large", bytes.Repeat([]byte("1"), 256<<10)))
		rig.WantError(r.T, p.pay("a", 1), chronos.ErrInvalid)
		for i := range 999 {
			r.Must(r.Signal(r.Ctx, id, fmt.Sprint(i), nil))
		}
		rig.WantError(r.T, r.Signal(r.Ctx, id, "paid", nil), chronos.ErrInvalid)
		r.Must(r.Signal(r.Ctx, id, "large", nil))
		_, err := chronos.Await[int](r.Ctx, "n", 0)
		rig.WantField(r.T, err, "ctx")
	})
}

func TestNameOfAnotherKindOfCall(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Define(r.Scheduler, chronos.Job{ID: "job", Parallel: 2}, func(ctx context.Context, x chronos.Execution, sleepsIn int) error {
			if x.Attempt == sleepsIn {
				return chronos.Sleep(ctx, "n", time.Second)
			}
			_, err := chronos.Await[int](ctx, "n", time.Second)
			return err
		})
		r.Start()
		for sleepsIn, want := range map[int]string{1: "was a Sleep", 2: "was an Await"} {
			id := trigger(r.T, job, sleepsIn, chronos.TriggerRequest{})
			pass(5 * time.Minute)
			if x := wantStatus(r, id, chronos.StatusFailed); !strings.Contains(x.Error, want) {
				r.T.Errorf("the error is %q", x.Error)
			}
		}
	})
}

func TestSignalsSurviveACrashAndARestore(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		p := &shop{}
		p.define(r.Scheduler, chronos.Job{})
		r.Start()
		p.order(r.T, "a", time.Minute)
		b := p.order(r.T, "b", 0)
		p.order(r.T, "c", time.Minute)
		r.StopRun()
		r.Must(p.pay("a", 1))
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		crashed := r.Crash()
		r.Stop()
		pass(2 * time.Minute)

		goOn := func(n *rig.Node) {
			p.define(n.Scheduler, chronos.Job{})
			rig.WantError(r.T, p.pay("c", 1), chronos.ErrConflict)
			n.Start()
			r.Must(p.pay("b", 2))
			pass(time.Second)
			p.want(r.T, "a paid 1", "b paid 2", "c unpaid")
			n.Stop()
		}
		restore := func(opts chronos.RestoreOptions) *rig.Node {
			n := &rig.Node{T: r.T, Ctx: r.Ctx, Opts: chronos.Options{InMemory: true}}
			n.Open()
			r.Must(n.RestoreWith(r.Ctx, bytes.NewReader(backup.Bytes()), opts))
			return n
		}
		goOn(crashed)
		goOn(restore(chronos.RestoreOptions{CarryOn: true}))

		// Without CarryOn, the order may have been paid and shipped since the backup.
		n := restore(chronos.RestoreOptions{})
		p.define(n.Scheduler, chronos.Job{})
		n.Start()
		wantStatus(n, b, chronos.StatusLost)
		redrive(n, b, chronos.RedriveOptions{})
		r.Must(p.pay("b", 2))
		p.want(r.T, "b paid 2")
		n.Stop()
	})
}

func TestSignalOnAFullDisk(t *testing.T) {
	t.Parallel()
	full := rig.FullDisks(t)
	rig.OnDisk(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		p := &shop{}
		p.define(r.Scheduler, chronos.Job{})
		r.Start()
		p.order(r.T, "a", 0)
		full.Store(new("one"))
		pass(5 * time.Second)
		rig.WantError(r.T, p.pay("a", 1), chronos.ErrDiskFull)
		full.Store(nil)
		pass(5 * time.Second)
		r.Must(p.pay("a", 2))
		p.want(r.T, "a paid 2")
	})
}

// In a rolling upgrade, a wait uses up no attempt while a member is too old for it.
func TestWaitDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	var upgraded atomic.Bool
	rig.PassesMinutes(t)
	rig.AdjustRaft(t, func(cfg *raftfsm.Config) {
		if cfg.ID == "c" && !upgraded.Load() {
			cfg.MaxLevel = raftfsm.Level9
		}
	})
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		p := &shop{}
		p.define(c.Nodes["a"], chronos.Job{})
		c.Run("a")
		id := p.order(t, "k", time.Hour)
		pass(25 * time.Second)
		if x, err := c.Nodes["a"].Execution(t.Context(), id); err != nil || !x.Sleeping || x.Waiting != chronos.WaitingInstant {
			t.Fatalf("%+v, %v", x, err)
		}
		rig.WantError(t, p.pay("k", 1), chronos.ErrInvalid)

		c.Close("c")
		upgraded.Store(true)
		c.Open("c")
		pass(25 * time.Second)
		if x, err := c.Nodes["a"].Execution(t.Context(), id); err != nil || x.Waiting != chronos.WaitingSignal {
			t.Fatalf("%+v, %v", x, err)
		}
		if err := c.Nodes["b"].Signal(t.Context(), id, "paid", []byte(`{"Amount":1}`)); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		p.want(t, "k paid 1")
	})
}

func TestWaitIsAFindingOnlyIfItSkipsDueTimes(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		await := func(ctx context.Context) error {
			_, err := chronos.Await[int](ctx, "go", 0)
			return err
		}
		r.Func("hourly", chronos.Every(time.Hour), await)
		r.Func("delayed", chronos.After(time.Minute), await)
		items := chronos.Queue(r.Scheduler, "items", func(ctx context.Context, _ int) error { return await(ctx) })
		r.Start()
		for _, group := range []string{"", "g", "g"} {
			trigger(r.T, items, 0, chronos.TriggerRequest{Group: group})
		}
		pass(4 * time.Hour)
		found, err := r.Findings(r.Ctx)
		r.Must(err)
		if len(found) != 1 || !strings.Contains(found[0].Text, "hourly waits for a signal") {
			r.T.Errorf("the findings are %+v", found)
		}
	})
}
