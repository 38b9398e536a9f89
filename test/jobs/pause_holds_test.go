package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A backlog is a way in which the due triggers of a job wait, so that one runs at a time.
type backlog struct {
	name string
	opts chronos.Options
	job  chronos.Job
}

var backlogs = []backlog{
	{name: "in the queue of the job", job: chronos.Job{TriggerOverlap: chronos.OverlapQueue}},
	{name: "for a slot", job: chronos.Job{TriggerOverlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "mail", Limit: 1}}},
	{name: "for a rate", job: chronos.Job{TriggerOverlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "mail", Rate: 1, Per: time.Second}}},
	{name: "for a node", opts: chronos.Options{Concurrency: 1}, job: chronos.Job{TriggerOverlap: chronos.OverlapAllowAll}},
}

// withEachBacklog runs a test with each kind of backlog. The job is put, and nothing runs yet.
func withEachBacklog(t *testing.T, adjust func(*chronos.Job), test func(r *rig.Node)) {
	for _, b := range backlogs {
		t.Run(b.name, func(t *testing.T) {
			rig.InMemory(t, b.opts, func(r *rig.Node) {
				if adjust != nil {
					adjust(&b.job)
				}
				r.MustPut(b.job)
				test(r)
			})
		})
	}
}

// triggerMany triggers "job" n times, a millisecond apart, with the numbers from 0 as payloads.
func triggerMany(r *rig.Node, n int, req chronos.TriggerRequest) (ids []string) {
	r.T.Helper()
	for i := range n {
		req.Payload = []byte(strconv.Itoa(i))
		ids = append(ids, r.MustTrigger("job", req).ID)
		time.Sleep(time.Millisecond)
	}
	return ids
}

// wantCalls compares the number of calls of all handlers.
func wantCalls(r *rig.Node, when string, want int) {
	r.T.Helper()
	if got := len(r.Calls()); got != want {
		r.T.Errorf("%s: %d calls, want %d", when, got, want)
	}
}

// wantInOrder checks that the handler got the payloads of triggerMany once each, in order.
func wantInOrder(r *rig.Node, n int) {
	r.T.Helper()
	var got, want []string
	for _, x := range r.Calls() {
		if len(x.Payload) > 0 {
			got = append(got, string(x.Payload))
		}
	}
	for i := range n {
		want = append(want, strconv.Itoa(i))
	}
	if !slices.Equal(got, want) {
		r.T.Errorf("payloads: %v", got)
	}
}

func TestPauseHoldsDueReminders(t *testing.T) {
	withEachBacklog(t, nil, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Second))
		r.Start()
		ids := triggerMany(r, 20, chronos.TriggerRequest{At: rig.At("00:01:00")})
		r.AdvanceTo("00:01:05.5")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:10:00")
		wantCalls(r, "paused", 6)
		if x := r.MustExecution(ids[19]); x.Waiting != chronos.WaitingPaused {
			t.Errorf("it waits for %q", x.Waiting)
		}
		plain := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:11:00")
		if x := r.MustExecution(plain.ID); x.Status != chronos.StatusSucceeded {
			t.Errorf("the plain trigger: %s", rig.RecordText(x))
		}
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:20:00")
		wantInOrder(r, 20)
	})
}

// The held reminder does not make the job busy, so the default policy does not skip the trigger.
func TestHeldExecutionLeavesItsSlotAndItsTurn(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.Start()
		key := chronos.Concurrency{Key: "mail"}
		r.MustPut(chronos.Job{Concurrency: key, Overlap: chronos.OverlapBufferOne})
		r.MustPut(chronos.Job{ID: "other", Concurrency: key})
		r.MustTrigger("other", chronos.TriggerRequest{})
		held := r.MustTrigger("job", chronos.TriggerRequest{At: rig.At("00:00:00")})
		buffered := r.MustTrigger("job", chronos.TriggerRequest{})
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:05:00")
		other := r.MustTrigger("other", chronos.TriggerRequest{})
		r.AdvanceTo("00:10:00")
		plain := r.MustTrigger("job", chronos.TriggerRequest{Overlap: chronos.OverlapCancelOther})
		r.AdvanceTo("00:15:00")
		for id, want := range map[string]chronos.Status{
			held.ID: chronos.StatusPending, buffered.ID: chronos.StatusSucceeded, other.ID: chronos.StatusSucceeded, plain.ID: chronos.StatusSucceeded,
		} {
			if x := r.MustExecution(id); x.Status != want {
				t.Errorf("%s is %s, want %s", id, x.Status, want)
			}
		}
	})
}

func TestPauseHoldsFollowingExecutions(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.Must(r.Handle("quick", rig.Succeed))
		r.Start()
		r.MustPut(chronos.Job{ID: "first", Handler: "quick", TriggerOverlap: chronos.OverlapQueue})
		r.MustPut(chronos.Job{Follow: chronos.Follow{Job: "first", Each: true}})
		for range 5 {
			r.MustTrigger("first", chronos.TriggerRequest{})
		}
		r.AdvanceTo("00:00:30")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:30:00")
		wantCalls(r, "paused", 1)
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("01:00:00")
		wantCalls(r, "resumed", 5)
	})
}

func TestJobThatPausesItselfHoldsWhatIsQueued(t *testing.T) {
	withEachBacklog(t, func(j *chronos.Job) { j.PauseAfterFailures = 3 }, func(r *rig.Node) {
		r.MustHandle(func(context.Context, chronos.Execution) error {
			if time.Now().Before(rig.At("00:10:00")) {
				return rig.ErrBoom
			}
			return nil
		})
		triggerMany(r, 20, chronos.TriggerRequest{})
		r.Start()
		r.AdvanceTo("00:10:00")
		wantCalls(r, "paused", 3)
		r.MustTrigger("job", chronos.TriggerRequest{}) // somebody tries the repair
		r.Must(r.Pause(r.Ctx, "job", "I look at it"))
		r.AdvanceTo("00:11:00")
		wantCalls(r, "after a plain trigger", 4)
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:20:00")
		wantInOrder(r, 20)
	})
}

func TestHoldAll(t *testing.T) {
	hold := chronos.PauseOptions{HoldAll: true}
	for name, pause := range map[string]func(r *rig.Node) (resume func()){
		"one job": func(r *rig.Node) func() {
			r.Must(r.PauseWith(r.Ctx, "job", hold))
			r.Must(r.Pause(r.Ctx, "job", "releases nothing"))
			return func() { r.Must(r.Resume(r.Ctx, "job")) }
		},
		"with an end": func(r *rig.Node) func() {
			r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{HoldAll: true, Until: rig.At("01:00:01")}))
			return func() {}
		},
		"all jobs, also paused ones": func(r *rig.Node) func() {
			r.Must(r.Pause(r.Ctx, "job", ""))
			_, err := r.PauseAllWith(r.Ctx, chronos.Selector{}, hold)
			r.Must(err)
			return func() { r.Must(r.Resume(r.Ctx, "job")) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Fail)
				r.Start()
				r.MustPut(chronos.Job{TriggerOverlap: chronos.OverlapQueue, Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}})
				retried := r.MustTrigger("job", chronos.TriggerRequest{})
				r.AdvanceTo("00:00:01")
				resume := pause(r)
				triggerMany(r, 3, chronos.TriggerRequest{})
				r.AdvanceTo("00:30:00")
				r.StopFor(time.Minute)
				r.MustHandle(rig.Succeed)
				r.Start()
				r.AdvanceTo("01:00:00")
				wantCalls(r, "paused", 1)
				if !r.MustGet("job").State.HoldsAll {
					t.Error("the state does not show the hold")
				}
				resume()
				r.AdvanceTo("01:10:00")
				wantInOrder(r, 3)
				if calls := r.Calls(); calls[1].ID != retried.ID || r.MustGet("job").State.HoldsAll {
					t.Errorf("the retry was overtaken by %s, or the hold lasts", calls[1].ID)
				}
			})
		})
	}
}

func TestHeldExecutionsMissTheirStartDeadline(t *testing.T) {
	withEachBacklog(t, func(j *chronos.Job) { j.StartDeadline = time.Minute }, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Second))
		r.Start()
		ids := triggerMany(r, 3, chronos.TriggerRequest{At: rig.At("00:01:00")})
		r.AdvanceTo("00:01:00.5")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:03:00")
		if x := r.MustExecution(ids[2]); x.Status != chronos.StatusMissed || x.Reason != chronos.ReasonDeadline {
			t.Error(rig.RecordText(x))
		}
	})
}

func TestPauseEndsAtItsTime(t *testing.T) {
	rig.PassesDays(t)
	for _, c := range []struct {
		name     string
		schedule chronos.Schedule
		misfire  chronos.Misfire
		down     bool
		want     []string
	}{
		{name: "on time", schedule: chronos.Cron("0 * * * *"), want: []string{"01:00:00 skipped(paused)", "02:00:00 succeeded", "03:00:00 succeeded"}},
		{name: "down", schedule: chronos.Cron("0 * * * *"), down: true, want: []string{"01:00:00 skipped(paused)", "02:00:00 missed(catch_up)", "03:00:00 succeeded"}},
		{name: "down, all", schedule: chronos.Cron("0 * * * *"), misfire: chronos.MisfireAll, down: true, want: []string{"01:00:00 succeeded", "02:00:00 succeeded", "03:00:00 succeeded"}},
		{name: "down, once", schedule: chronos.At(rig.At("03:00:00")), down: true, want: []string{"03:00:00 succeeded"}},
		{name: "down, fixed delay", schedule: chronos.After(time.Hour), down: true, want: []string{"01:00:00 skipped(paused)", "03:00:00 succeeded"}},
		{name: "fixed delay until the end", schedule: chronos.After(2 * time.Hour), want: []string{"02:00:00 succeeded"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustPut(chronos.Job{Schedule: c.schedule, Misfire: c.misfire, Overlap: chronos.OverlapQueue})
				r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{Until: rig.At("02:00:00")}))
				if c.down {
					r.StopFor(3*time.Hour + 10*time.Minute)
				}
				r.MustHandle(rig.Succeed)
				r.Start()
				r.AdvanceTo("03:15:00")
				r.WantLedger(c.want...)
			})
		})
	}
}

func TestSkipRunOutlastsTheEndOfAPause(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		j := r.MustPut(chronos.Job{Schedule: chronos.Cron("0 * * * *")})
		r.Must(r.SkipRun(r.Ctx, "job", j.State.NextDue))
		r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{Until: rig.At("00:10:00")}))
		r.AdvanceTo("01:10:00")
		r.WantLedger(fmt.Sprintf("01:00:00 skipped(%s)", chronos.ReasonRequest))
	})
}

func TestMoveTriggerMovesRemindersThatAreDue(t *testing.T) {
	withEachBacklog(t, nil, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.Start()
		ids := triggerMany(r, 3, chronos.TriggerRequest{At: rig.At("00:01:00")})
		r.AdvanceTo("00:01:00.5")
		_, err := r.MoveTrigger(r.Ctx, ids[1], rig.At("00:10:00"))
		r.Must(err)
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:05:00")
		_, err = r.MoveTrigger(r.Ctx, ids[2], rig.At("00:20:00"))
		r.Must(err)
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:30:00")
		r.WantStarts("00:01:00 00:10:00 00:20:00")
	})
}

func TestPauseHoldsGroups(t *testing.T) {
	for name, selfPause := range map[string]bool{"on request": false, "by itself": true} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
					return cmp.Or(rig.Busy(time.Second)(ctx, x), failBefore("00:01:00")(ctx, x))
				})
				r.MustPut(chronos.Job{Concurrency: chronos.Concurrency{Key: "mail"}, PauseOnFailure: selfPause})
				trigger := func(from, to int) {
					for i := from; i < to; i++ {
						r.MustTrigger("job", chronos.TriggerRequest{Group: strconv.Itoa(i % 3), Payload: []byte(strconv.Itoa(i))})
					}
				}
				trigger(0, 9)
				r.Start()
				if !selfPause {
					r.Must(r.Pause(r.Ctx, "job", ""))
				}
				r.AdvanceTo("00:00:30")
				trigger(9, 15)
				r.AdvanceTo("00:01:00")
				wantCalls(r, "paused", 1)
				r.Must(r.Resume(r.Ctx, "job"))
				r.AdvanceTo("00:02:00")
				wantCalls(r, "resumed", 15)
				next := map[string]int{"0": 0, "1": 1, "2": 2}
				for _, x := range r.Calls() {
					if want := strconv.Itoa(next[x.Group]); string(x.Payload) != want {
						t.Errorf("group %s ran %s instead of %s", x.Group, x.Payload, want)
					}
					next[x.Group] += 3
				}
			})
		})
	}
}
