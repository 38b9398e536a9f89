package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestSignalAndWhatWaitsForIt(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		w.width = 0
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			if _, err := chronos.Await[int](ctx, "paid", 15*time.Minute); err != nil {
				return err
			}
			by, err := chronos.Await[string](ctx, "approved", 0)
			chronos.SetOutput(ctx, []byte(by))
			return err
		})
		r.MustPut(chronos.Job{ID: "job"})
		r.Start()
		stopTail := (&incident{terminal: w}).watch("tail")
		id := r.MustTrigger("job", chronos.TriggerRequest{Group: "ann", Key: "order/17"}).ID
		r.MustTrigger("job", chronos.TriggerRequest{Group: "ann"})
		r.AdvanceTo("00:01:00")
		for _, subject := range []string{id, "job", "job --group ann"} {
			w.says(exitDone, "why "+subject, `waits for signal "paid" until 2000-01-01 00:15:00, in 14m.`, `"paid", a wait for the signal, at most until 2000-01-01 00:15:00`, "!sleep")
		}
		for _, line := range []string{"runs job", "status"} {
			w.says(exitDone, line, `waits for signal "paid", timeout in 14m`)
		}
		w.says(exitDone, "trigger job --key order/17", "job waits for a signal, timeout in 14m")

		w.says(exitUsage, "signal job paid", "add --key")
		w.says(exitUsage, "signal "+id+" paid --key order/17", "--key needs the ID of a job")
		w.says(exitUsage, "signal "+id+" paid --payload-file=", "--payload-file is empty")
		w.says(exitFailed, "signal job paid --key order/18", "no such item")
		for _, w.in = range []string{"", "private"} {
			w.says(exitFailed, "signal "+id+" paid --payload-file -", "is not JSON", "!private")
		}
		w.says(exitDone, "signal job paid --key order/17", `the signal "paid" is stored for the item "order/17" of job`)
		r.AdvanceTo("00:01:10")
		w.says(exitDone, "why "+id, `waits for signal "approved", without a timeout.`, `"approved", a wait for the signal, without a timeout`, "!0001", "!2262")
		w.says(exitDone, "runs job", `waits for signal "approved", no timeout`)
		if out := stopTail(); !strings.Contains(out, `waits for signal "paid", timeout in 15m`) || !strings.Contains(out, `waits for signal "approved", no timeout`) {
			t.Errorf("tail has\n%s", out)
		}

		w.in = "\"bob\"\n"
		w.says(exitDone, "signal "+id+" approved --payload-file -", "has the signal", "!bob")
		r.AdvanceTo("00:01:20")
		if x := r.MustExecution(id); string(x.Output) != "bob" {
			t.Errorf("it is %s, with the output %q", x.Status, x.Output)
		}
		w.says(exitDone, "signal "+id+" approved --json", `{"signaled":true}`)
		w.says(exitFailed, "signal "+id+" other", "has ended")
	})
}

func TestParentAndItsChildren(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		w.width = 0
		rows := chronos.Define(r.Scheduler, chronos.Job{ID: "rows", Parallel: 3}, func(ctx context.Context, _ chronos.Execution, row int) error {
			if row < 0 {
				return chronos.Permanent(rig.ErrBoom)
			}
			return chronos.Sleep(ctx, "nap", time.Duration(row)*time.Hour)
		})
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			_, err := rows.AwaitAll(ctx, "all rows", []int{-1, 0, 1}, nil)
			return err
		})
		r.MustPut(chronos.Job{ID: "job"})
		r.Start()
		id := r.MustTrigger("job", chronos.TriggerRequest{Group: "ann"}).ID
		r.Must(rows.Enqueue(r.Ctx, 2))
		r.AdvanceTo("00:00:10")
		list := "runs --awaited-by " + id
		for _, subject := range []string{id, "job", "job --group ann"} {
			w.says(exitDone, "why "+subject, "waits for its children: 2 of 3 ended, 1 without success.", "chronos "+list, `"all rows", a wait for children`, "!sleep")
		}
		w.says(exitDone, "runs job --verbose", "waits for its children", "chronos "+list)
		w.says(exitDone, list, "boom", "succeeded", "due in 59m", "!due in 1h", "!children")
		w.says(exitUsage, "runs --awaited-by job", "give the ID of an execution")
		w.says(exitUsage, "cancel rows --awaited-by "+id, "needs --all")
		w.says(exitDone, "redrive --all --dry-run --awaited-by "+id, "1 run is selected")
		w.says(exitDone, "cancel --all --awaited-by "+id, "1 run is canceled")
	})
}
