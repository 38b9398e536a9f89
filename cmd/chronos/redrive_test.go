package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// inOrders has a job that takes orders as payloads. It fails until the address is known, and then
// records the order.
func inOrders(t *testing.T, test func(t *testing.T, i *incident, done *[]string)) {
	t.Helper()
	inIncident(t, func(t *testing.T, i *incident) {
		known, done := false, []string{}
		err := i.s.Handle("order", func(ctx context.Context, x chronos.Execution) error {
			if !known && len(x.Payload) > 0 {
				chronos.SetOutput(ctx, []byte("reading\ncustomer 17 has no\x1b[2J address\n"))
				return errors.New("exit status 1")
			}
			done = append(done, string(x.Payload))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := i.s.Put(t.Context(), chronos.Job{ID: "orders", Handler: "order", TriggerOverlap: chronos.OverlapQueue}); err != nil {
			t.Fatal(err)
		}
		i.mend = func() { known = true }
		test(t, i, &done)
	})
}

// A failed order is shown until it was redriven, also after triggers without its payload.
func TestRedriveKeepsThePayload(t *testing.T) {
	inOrders(t, func(t *testing.T, i *incident, done *[]string) {
		i.in = "order 1"
		out := i.want(exitBad, "trigger", "orders", "--payload-file", "-", "--wait")
		if !strings.Contains(out, "customer 17 has no") {
			t.Errorf("a failed trigger shows no output: %s", out)
		}
		wantHarmless(t, "output", out)
		time.Sleep(time.Second)
		i.want(exitDone, "trigger", "orders", "--wait") // nobody should, and it must hide nothing
		for _, has := range []string{"exit status 1", "customer 17 has no", "chronos redrive orders"} {
			if out := i.want(exitDone, "why", "orders"); !strings.Contains(out, has) {
				t.Errorf("why does not say %q: %s", has, out)
			}
		}
		out = i.want(exitDone, "runs", "orders", "--failed", "--verbose")
		if !strings.Contains(out, "\n  orders:") || !strings.Contains(out, "customer 17 has no") {
			t.Errorf("runs --verbose has no ID or no output: %s", out)
		}
		i.mend()
		if out := i.want(exitDone, "redrive", "orders", "--wait"); !strings.Contains(out, "orders succeeded") {
			t.Errorf("redrive: %s", out)
		}
		if got := fmt.Sprintf("%q", *done); got != `["" "order 1"]` {
			t.Errorf("the handler has done %s", got)
		}
		if out := i.want(exitDone, "why", "orders"); strings.Contains(out, "failed") {
			t.Errorf("after the redrive: %s", out)
		}
		if out := i.want(exitFailed, "redrive", "orders"); !strings.Contains(out, "no failed run") {
			t.Errorf("a second redrive: %s", out)
		}
	})
}

// A failure is shown until a later run of the same origin has succeeded.
func TestFailureUntilSuccess(t *testing.T) {
	inIncident(t, func(t *testing.T, i *incident) {
		if _, err := i.s.Put(t.Context(), chronos.Job{ID: "hourly", Handler: "report", Schedule: chronos.Every(time.Hour)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour + time.Minute)
		i.mend()
		i.want(exitDone, "trigger", "hourly", "--wait")
		if out := i.want(exitDone, "why", "hourly"); !strings.Contains(out, "chronos redrive hourly --wait") {
			t.Errorf("a trigger has hidden the failure of the schedule: %s", out)
		}
		time.Sleep(time.Hour)
		if out := i.want(exitDone, "why", "hourly"); strings.Contains(out, "failed") {
			t.Errorf("after the next hour: %s", out)
		}
	})
}

// A command that waits says what for, once.
func TestWaitSaysWhatFor(t *testing.T) {
	inIncident(t, func(t *testing.T, i *incident) {
		if out := i.want(exitDone, "why", "resize-images"); !strings.Contains(out, `No running node has handler "images"`) {
			t.Errorf("before the first run: %s", out)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		out, errOut := &buffer{}, &buffer{}
		i.callInto(ctx, out, errOut, "trigger", "resize-images", "--wait")
		if n := strings.Count(errOut.String(), `no running node has handler "images"`); n != 1 || out.String() != "" {
			t.Errorf("said %d times: %s%s", n, errOut, out)
		}
	})
}

// The list of the runs to wait for must not leave its paging in the request that redrives them.
func TestRedriveWaitsForMoreThanOnePage(t *testing.T) {
	inBank(t, chronos.Job{Parallel: 100}, func(t *testing.T, b *bank) {
		_, err := b.r.TriggerAll(t.Context(), "book", make([]chronos.TriggerRequest, pageMax+1))
		b.r.Must(err)
		time.Sleep(time.Minute)
		b.mend()
		b.says(exitDone, "redrive book --all --wait", "1001 runs succeeded")
	})
}
