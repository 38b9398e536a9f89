package chronostest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// approvals has a job that waits for the signal "approved", with its payload as the timeout, and a parent of such items.
type approvals struct {
	expires time.Duration
	ask     *chronos.TypedJob[time.Duration]
}

func (a *approvals) define(s *chronos.Scheduler) {
	a.ask = chronos.Define(s, chronos.Job{ID: "ask", Parallel: 2, Expires: a.expires}, func(ctx context.Context, _ chronos.Execution, timeout time.Duration) error {
		if _, err := chronos.Await[bool](ctx, "vetoed", -1); !errors.Is(err, chronos.ErrNoSignal) {
			return err
		}
		_, err := chronos.Await[bool](ctx, "approved", timeout)
		return err
	})
	chronos.Define(s, chronos.Job{ID: "ask-all"}, func(ctx context.Context, _ chronos.Execution, timeouts []time.Duration) error {
		ended, err := a.ask.AwaitAll(ctx, "all", timeouts, nil)
		chronos.SetOutput(ctx, fmt.Append(nil, ended))
		return err
	})
}

func (a *approvals) request(t *testing.T, timeout time.Duration, req chronos.TriggerRequest) chronos.Execution {
	x, err := a.ask.Trigger(t.Context(), timeout, req)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func TestMissingSignalIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a := &fake{TB: t}, new(approvals)
		k := chronostest.New(f, chronostest.Options{Define: a.define})
		const endless = `it waits for the signal "approved", without a timeout`
		failsAfter := func(want time.Duration, part func(), words ...string) {
			t.Helper()
			began := time.Now()
			f.fails(t, part, words...)
			if got := time.Since(began); got != want {
				t.Errorf("%v have passed, want %v", got, want)
			}
		}

		first := a.request(t, 0, chronos.TriggerRequest{Group: "ada"})
		failsAfter(time.Hour, func() { k.AdvanceToEnd("ask") }, "pending(signal)", endless)
		failsAfter(0, func() { k.AssertRan("ask", first.Due) }, endless)

		a.request(t, time.Minute, chronos.TriggerRequest{Group: "ada"})
		failsAfter(time.Hour, func() { k.AdvanceToEnd("ask") }, "it is behind "+first.ID+": "+endless)

		// The child that has a timeout might still send the signal to the other.
		timeouts := fmt.Appendf(nil, "[0, %d]", 150*time.Minute)
		failsAfter(3*time.Hour, func() { k.RunNow("ask-all", timeouts) }, "pending(children)", "it waits for 1 of its children", endless)

		timed := a.request(t, time.Minute, chronos.TriggerRequest{})
		failsAfter(0, func() { k.AssertRan("ask", timed.Due) }, `the signal "approved" until 2000-01-01T05:01:00Z`)
	})
}

func TestWaitsThatEndByThemselves(t *testing.T) {
	for name, c := range map[string]struct {
		timeout, expires, signalAfter time.Duration
		want                          chronos.Status
	}{
		"timeout":                 {timeout: 3 * time.Hour, want: chronos.StatusFailed},
		"expiry":                  {expires: 3 * time.Hour, want: chronos.StatusFailed},
		"signal at the last look": {signalAfter: time.Hour, want: chronos.StatusSucceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &approvals{expires: c.expires}
			k := chronostest.New(t, chronostest.Options{Define: a.define})
			a.request(t, c.timeout, chronos.TriggerRequest{Key: "leave"})
			if c.signalAfter > 0 {
				time.AfterFunc(c.signalAfter, func() { _ = a.ask.Signal(t.Context(), "leave", "approved", true) })
			}
			x := k.AdvanceToEnd("ask")
			if took := time.Since(x.Due).Round(time.Second); x.Status != c.want || took != c.timeout+c.expires+c.signalAfter {
				t.Errorf("%s: %s after %v", name, x.Status, took)
			}
		})
	}
}

func TestRunNowEndsAtAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for timeout, want := range map[time.Duration]time.Time{0: {}, time.Hour: time.Now().Add(time.Hour)} {
			x := chronostest.RunNow(t, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
				_, err := chronos.Await[bool](ctx, "approved", timeout)
				return err
			})
			if x.Waiting != chronos.WaitingSignal || !x.ReadyAt.Truncate(time.Minute).Equal(want) {
				t.Errorf("with a timeout of %v: %+v", timeout, x)
			}
		}
	})
}

// racingWaits lets children get their signals at the instant of their timeouts, and kills the node in between. It returns
// the answers to the signals, and then all records.
func racingWaits(t *testing.T) (story []string) {
	a := new(approvals)
	k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: a.define})
	timeouts := fmt.Appendf(nil, "[%d, %[1]d, %d, %[2]d, 0]", time.Minute, 2*time.Minute)
	if _, err := k.Scheduler().Trigger(t.Context(), "ask-all", chronos.TriggerRequest{Payload: timeouts}); err != nil {
		t.Fatal(err)
	}
	k.Advance(30 * time.Second)
	k.Kill("node-1")
	k.Restart("node-1")
	children := k.Executions("ask")
	k.AdvanceTo(children[0].ReadyAt)
	for _, i := range []int{0, 2, 4} {
		story = append(story, fmt.Sprint(k.Scheduler().Signal(t.Context(), children[i].ID, "approved", nil)))
	}
	if x := k.AdvanceToEnd("ask-all"); string(x.Output) != "{2 3}" {
		t.Errorf("the counts are %s, after %q", x.Output, story)
	}
	for _, x := range slices.Concat(k.Executions("ask"), k.Executions("ask-all")) {
		record, _ := json.Marshal(x)
		story = append(story, string(record))
	}
	return story
}

func TestWaitsGiveTheSameResultEachTime(t *testing.T) {
	run := func() (story []string) {
		synctest.Test(t, func(t *testing.T) { story = racingWaits(t) })
		return story
	}
	want := run()
	for range testlong.Size(1, 30) {
		for i, got := range run() {
			if got != want[i] {
				t.Fatalf("line %d is\n%s\nand was\n%s", i, got, want[i])
			}
		}
	}
}
