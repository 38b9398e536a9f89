package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// terminalOf returns a terminal whose server is a scheduler.
func terminalOf(t *testing.T, s *chronos.Scheduler) *terminal {
	t.Helper()
	h, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: s, Logger: quiet, AllowErase: true, Authorize: func(*http.Request, chronoshttp.Access) (string, error) { return "ann", nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	w := newTerminal(t)
	w.transport = inProcess{http.StripPrefix("/chronos", h)}
	return w
}

// says runs a command, whose output must have each of some texts, and none of those that begin with "!". Line breaks
// and repeated spaces count as one space.
func (w *terminal) says(code int, line string, texts ...string) {
	w.t.Helper()
	out := w.want(code, strings.Fields(line)...)
	for _, text := range texts {
		text, absent := strings.CutPrefix(text, "!")
		if strings.Contains(strings.Join(strings.Fields(out), " "), text) == absent {
			w.t.Errorf("chronos %s: has %q is %t:\n%s", line, text, absent, out)
		}
	}
}

// outage is a scheduler whose mail server was down for ten minutes: 60 of 250 reminders have failed, and later ones have
// succeeded. All were booked hours ago.
type outage struct {
	*terminal
	r *rig.Node

	mu   sync.Mutex
	down bool
	sent map[string]int // by payload
}

func inOutage(t *testing.T, test func(t *testing.T, o *outage)) {
	t.Helper()
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		o := &outage{terminal: terminalOf(r.T, r.Scheduler), r: r, sent: map[string]int{}}
		r.Must(r.Handle("mail", o.send))
		r.MustPut(chronos.Job{ID: "reminders", Handler: "mail"})
		r.Start()
		first := time.Now().Add(2 * time.Hour)
		for i := range 250 {
			order := fmt.Sprint("order-", 1000+i)
			r.MustTrigger("reminders", chronos.TriggerRequest{At: first.Add(time.Duration(i) * 10 * time.Second), Group: order, Payload: []byte(order)})
			time.Sleep(time.Second)
		}
		time.Sleep(time.Until(first) + 995*time.Second)
		o.setDown(true)
		time.Sleep(10 * time.Minute)
		o.setDown(false)
		time.Sleep(20 * time.Minute)
		test(r.T, o)
	})
}

func (o *outage) setDown(down bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.down = down
}

func (o *outage) send(_ context.Context, x chronos.Execution) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.down {
		return errors.New("mail for " + x.Group + ": connection refused")
	}
	o.sent[string(x.Payload)]++
	return nil
}

// The outage in the runbook goes as the page says, and each reminder is sent once.
func TestOutageTranscript(t *testing.T) {
	page := readTranscript(t, "## Many failed items")
	inOutage(t, func(t *testing.T, o *outage) {
		play := func(script string) string {
			var got strings.Builder
			for line := range strings.Lines(script) {
				if args, typed := strings.CutPrefix(line, "$ chronos "); typed {
					got.WriteString(line + strings.ReplaceAll(o.want(exitDone, strings.Fields(args)...), "2000-01-", "2027-03-"))
				}
			}
			return got.String()
		}
		golden(t, "outage.txt", play("$ chronos status\n$ chronos jobs --failing\n$ chronos runs reminders --group order-1117\n"))
		page.compare(t, play(page.text))
		for order, n := range o.sent {
			if n != 1 || len(o.sent) != 250 {
				t.Fatalf("%d orders were sent, %s %d times", len(o.sent), order, n)
			}
		}
	})
}

// Each filter narrows what --all changes, and a dry run changes nothing.
func TestRedriveAll(t *testing.T) {
	inOutage(t, func(t *testing.T, o *outage) {
		for flags, matched := range map[string]int{
			"reminders": 60, "reminders --since 25m": 30, "reminders --since 10m": 0, "reminders --since 02:25": 10, "--group order-1100": 1,
			"--group order-1000": 0, "--label team=other": 0, "reminders --key k": 0, "reminders --status missed": 0, "--error timeout": 0,
			"--error refused": 0, "--error-part refused": 60, "--error-part ORDER-110": 10, "--until 25m": 30, "--since 02:20 --until 02:21": 7,
		} {
			o.says(exitDone, "redrive --all --dry-run --json "+flags, fmt.Sprintf(`{"dry_run":true,"matched":%d,"changed":0}`, matched))
		}
		o.says(exitDone, "redrive reminders --dry-run", "only the newest", "order-1159 failed")
		o.says(exitFailed, "redrive remimders --all", "not found")
		o.setDown(true)
		o.says(exitBad, "redrive reminders --all --since 25m --wait", "30 runs are redriven", "30 of 30 did not succeed", "connection refused")
		o.setDown(false)
		o.says(exitDone, "redrive --all --group order-1100 --wait --json", `"matched":1,"changed":1,"unsuccessful":0`)
		if out := o.want(exitDone, "redrive", "--all", "--error", "mail for order-7: connection refused", "--dry-run"); !strings.Contains(out, "59 runs are selected") {
			t.Errorf("--error: %s", out)
		}
		o.r.Must(o.r.Delete(t.Context(), "reminders"))
		o.says(exitDone, "redrive reminders --all", "0 runs are redriven. 59 runs are left")
	})
}

// --error means a whole error, and says what that leaves out.
func TestRedriveByErrorAndEnd(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.Must(r.Handle("fails", func(_ context.Context, x chronos.Execution) error { return errors.New(x.Note) }))
		r.MustPut(chronos.Job{ID: "job", Handler: "fails"})
		r.Start()
		for _, text := range []string{"timeout", "read: timeout", "mail: busy", "pay: busy"} {
			r.MustTrigger("job", chronos.TriggerRequest{Note: text})
			time.Sleep(time.Hour)
		}
		w.says(exitDone, "runs --error busy", "no run matches", "2 runs are left out", "--error-part")
		w.says(exitDone, "runs --error-part busy", "mail: busy", "pay: busy", "!timeout")
		w.says(exitDone, "redrive --all --error-part timeout --dry-run", "2 runs are selected")
		w.says(exitDone, "redrive --all --error timeout", "1 run is redriven", "1 run is left out", "--error-part")
		w.says(exitBad, "redrive --all --error-part busy --until 90m --wait", "1 run is redriven", "1 of 1 did not succeed", "mail: busy")
		w.says(exitUsage, "redrive --all --since 1h --until 2h", "before --since")
	})
}

// Neither a repeat nor a further filter makes --error select runs that it has left out.
func TestErrorFlagKeepsItsMeaning(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.Must(r.Handle("fails", func(_ context.Context, x chronos.Execution) error { return errors.New(x.Note) }))
		r.MustPut(chronos.Job{ID: "once", Handler: "fails"})
		r.MustPut(chronos.Job{ID: "again", Handler: "fails", Retry: chronos.Retry{MaxAttempts: 2, Initial: 24 * time.Hour, Max: 24 * time.Hour, NoJitter: true}})
		r.Start()
		for _, text := range []string{"timeout", "pay: timeout"} {
			r.MustTrigger("once", chronos.TriggerRequest{Note: text})
			r.MustTrigger("again", chronos.TriggerRequest{Note: text, Group: text})
			time.Sleep(time.Minute)
		}
		w.says(exitDone, "redrive once --all --error timeout --since 90s --dry-run", "0 runs are selected", "1 run is left out")
		w.says(exitDone, "cancel again --all --error timeout", "1 run is canceled", "1 run is left out", "!contains")
		w.says(exitDone, "cancel again --all --error timeout", "no unfinished run", "1 run is left out")
		w.says(exitDone, "retry again --all --error pay", "no waiting retry", "1 run is left out", "--error-part")
		w.says(exitDone, "cancel again --all --error pay", "no unfinished run", "1 run is left out", "--error-part")
	})
}

// After the repair, no run has the whole error any more.
func TestRepeatedRedriveLeavesLongerErrors(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.Must(r.Handle("pay", func(_ context.Context, x chronos.Execution) error {
			if x.Attempt > 1 {
				return nil
			}
			return errors.New(x.Note)
		}))
		r.MustPut(chronos.Job{ID: "pay", Handler: "pay"})
		r.Start()
		for _, text := range []string{"timeout", "timeout after the card was charged"} {
			r.MustTrigger("pay", chronos.TriggerRequest{Note: text})
			time.Sleep(time.Second)
		}
		w.says(exitDone, "redrive --all --error timeout --wait", "1 run succeeded")
		w.says(exitDone, "redrive --all --error timeout", "no run matches", "1 run is left out", "--error-part")
	})
}

func TestRedriveAllOfDueTimesThatNeverRan(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.Must(r.Handle("ok", func(context.Context, chronos.Execution) error { return nil }))
		r.MustPut(chronos.Job{ID: "report", Handler: "ok", Schedule: chronos.Cron("0 * * * *")})
		time.Sleep(150 * time.Minute)
		r.Start()
		time.Sleep(time.Minute)
		const line = "redrive report --all --status missed"
		w.says(exitDone, line+" --dry-run", "1 run is for due times that never ran", "add --never-ran")
		w.says(exitDone, line+" --dry-run --json", `"need_backfill":1`)
		w.says(exitDone, line, "0 runs are redriven", "add --never-ran", "!deleted")
	})
}

func TestCancel(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		const job = "a/../b" // is not the job b
		w := terminalOf(r.T, r.Scheduler)
		r.Must(r.Handle("slow", func(ctx context.Context, x chronos.Execution) error {
			defer time.Sleep(100 * time.Millisecond) // so that the answer to a cancel finds it running
			return rig.Busy(time.Hour)(ctx, x)
		}))
		r.MustPut(chronos.Job{ID: job, Handler: "slow"})
		r.MustPut(chronos.Job{ID: "b", Handler: "slow"})
		r.Start()
		trigger := func(job, group, key string) string {
			time.Sleep(time.Second)
			return r.MustTrigger(job, chronos.TriggerRequest{Group: group, Key: key}).ID
		}
		running, other := trigger(job, "one", ""), trigger("b", "one", "")
		waiting := trigger(job, "one", "")
		trigger(job, "one", "k&1")
		trigger(job, "one", "")
		trigger(job, "two", "")
		time.Sleep(time.Second)
		w.says(exitDone, "runs --key k&1", "a/../b one k&1 pending", "!running")
		w.says(exitDone, "runs "+job+" --group two", "two running", "!one")
		w.says(exitDone, "cancel "+job+" --all --dry-run", "5 runs are selected", "2 running, 3 waiting", "and 2 more")
		w.says(exitDone, "cancel --dry-run "+waiting, "pending")
		w.says(exitDone, "cancel "+waiting, "is canceled")
		w.says(exitDone, "cancel --all --key k&1", "1 run is canceled.")
		w.says(exitDone, "cancel "+job+" --all --status pending --json", `"matched":1,"changed":1`)
		w.says(exitDone, "cancel "+running, "is asked to stop")
		time.Sleep(time.Second)
		w.says(exitDone, "cancel "+job+" --all", "1 run is canceled or asked to stop")
		time.Sleep(time.Second)
		w.says(exitDone, "cancel "+job+" --all", "no unfinished run matches a/../b")
		w.says(exitDone, "redrive "+waiting, "runs again")
		time.Sleep(2 * time.Hour)
		w.says(exitFailed, "cancel "+other, "it has ended: succeeded")
	})
}

// A command for many runs refuses what could select more than the user has meant.
func TestWrongUseOfAll(t *testing.T) {
	w := newTerminal(t)
	w.transport = inProcess{http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a request for %s", r.URL) })}
	for _, args := range [][]string{
		{"cancel"}, {"cancel", "job"}, {"cancel", "--all"}, {"cancel", "", "--all"}, {"cancel", "job:1", "--all"}, {"cancel", "job:1", "--group", "g"},
		{"cancel", "job", "--all", "--group", ""}, {"cancel", "job", "--all", "--key="}, {"cancel", "--all", "--label", " "},
		{"cancel", "job", "--all", "--status", "failed"}, {"cancel", "job", "--all", "--dir", "."},
		{"redrive"}, {"redrive", "--all"}, {"redrive", "job", "--since", "1h"}, {"redrive", "job", "--all", "--since", ""},
		{"redrive", "job", "--all", "--since", "soon"}, {"redrive", "job", "--all", "--since", "2999-01-01"},
		{"redrive", "job", "--all", "--start-over"}, {"redrive", "job", "--all", "--status", "succeeded"},
	} {
		w.want(exitUsage, args...)
	}
}
