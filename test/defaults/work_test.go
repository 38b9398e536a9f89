package defaults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var yearly = chronos.Cron("0 0 1 7 *")

func item(i int) chronos.TriggerRequest { return chronos.TriggerRequest{Payload: fmt.Append(nil, i)} }

func wantCalls(r *rig.Node, when string, want int) {
	r.T.Helper()
	if got := len(r.Calls()); got != want {
		r.T.Errorf("%s: %d calls, want %d", when, got, want)
	}
}

// A diary notes what handlers do, in order.
type diary struct {
	mu    sync.Mutex
	lines []string
}

func (d *diary) note(what ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, fmt.Sprint(what...))
}

func (d *diary) want(t *testing.T, when, want string) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if got := strings.Join(d.lines, " "); got != want {
		t.Errorf("%s: got %q, want %q", when, got, want)
	}
}

func TestWorkWaitsUnlessAPolicyIsChosenForItems(t *testing.T) {
	for name, c := range map[string]struct {
		job      chronos.Job
		req      chronos.TriggerRequest
		groupHas chronos.Schedule
		want     int
	}{
		"no policy":                   {want: 5},
		"the policy of a schedule":    {job: chronos.Job{Schedule: yearly, Overlap: chronos.OverlapSkip}, want: 5},
		"the buffer of a schedule":    {job: chronos.Job{Schedule: yearly, Overlap: chronos.OverlapBufferAll, BufferMax: 1}, want: 5},
		"that, in a group":            {job: chronos.Job{Schedule: yearly, Overlap: chronos.OverlapBufferOne}, req: chronos.TriggerRequest{Group: "g"}, want: 5},
		"the policy of groups' runs":  {job: chronos.Job{Overlap: chronos.OverlapBufferOne}, req: chronos.TriggerRequest{Group: "g"}, groupHas: yearly, want: 5},
		"OverlapSkip, in a group":     {job: chronos.Job{Overlap: chronos.OverlapSkip}, req: chronos.TriggerRequest{Group: "g"}, want: 5},
		"OverlapSkip, no schedule":    {job: chronos.Job{Overlap: chronos.OverlapSkip}, want: 1},
		"a buffer, no schedule":       {job: chronos.Job{Overlap: chronos.OverlapBufferOne}, want: 2},
		"TriggerOverlap":              {job: chronos.Job{Schedule: yearly, TriggerOverlap: chronos.OverlapSkip}, want: 1},
		"the policy of the item":      {req: chronos.TriggerRequest{Overlap: chronos.OverlapSkip}, want: 1},
		"a schedule's policy cancels": {job: chronos.Job{Schedule: yearly, Overlap: chronos.OverlapCancelOther}, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(time.Second))
				r.MustPut(c.job)
				r.MustPut(r.MustGet("job")) // an edit of what was read chooses nothing
				if c.groupHas.String() != "" {
					_, err := r.Schedule(r.Ctx, "job", "g", c.groupHas, nil)
					r.Must(err)
				}
				r.Start()
				for i := range 5 {
					c.req.Payload = item(i).Payload
					r.MustTrigger("job", c.req)
				}
				time.Sleep(time.Minute)
				succeeded := slices.DeleteFunc(r.Ledger("job"), func(x chronos.Execution) bool { return x.Status != chronos.StatusSucceeded })
				if len(succeeded) != c.want {
					t.Errorf("want %d successes: %v", c.want, r.LedgerText("job"))
				}
				if found, err := r.Findings(r.Ctx); len(found) > 0 || err != nil {
					t.Errorf("findings: %v, %v", found, err)
				}
			})
		})
	}
}

func TestEditOfWhatWasReadChoosesNoPolicy(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: yearly})
		job := r.MustGet("job")
		job.Schedule, job.Version = chronos.Schedule{}, 0
		for _, id := range []string{"job", "copy", "declared"} {
			if job.ID = id; id == "declared" {
				_, err := r.Declare(r.Ctx, "files", []chronos.Job{job})
				r.Must(err)
			} else {
				r.MustPut(job)
			}
			r.MustTrigger(id, item(1))
			if x := r.MustTrigger(id, item(2)); x.Status != chronos.StatusPending {
				t.Errorf("the second item of %s is %s", id, x.Status)
			}
		}
	})
}

func TestEmptyObjectIsNoPayloadOnlyForATypeWithoutFields(t *testing.T) {
	type filter struct {
		Name string `json:",omitempty"`
	}
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var d diary
		plain := chronos.Define(r.Scheduler, chronos.Job{ID: "plain"}, func(context.Context, chronos.Execution, struct{}) error { d.note("plain"); return nil })
		all := chronos.Define(r.Scheduler, chronos.Job{ID: "all"}, func(context.Context, chronos.Execution, filter) error { d.note("all"); return nil })
		r.Start()
		r.Must(errors.Join(r.Pause(r.Ctx, "plain", ""), r.Pause(r.Ctx, "all", ""), plain.Enqueue(r.Ctx, struct{}{}), all.Enqueue(r.Ctx, filter{})))
		_, err := plain.TriggerAll(r.Ctx, make([]struct{}, 1), nil)
		r.Must(err)
		r.MustTrigger("plain", chronos.TriggerRequest{Payload: []byte(`{"later": 1}`)})
		time.Sleep(time.Minute)
		d.want(t, "during the pause", "plain plain")
	})
}

func TestDueTimeWaitsBehindWork(t *testing.T) {
	hourly := chronos.Cron("0 * * * *")
	for name, c := range map[string]struct {
		job   chronos.Job
		group string
		items int
		req   chronos.TriggerRequest
		want  int // scheduled runs for the due times 01:00, 02:00 and 03:00
	}{
		"an item":                        {items: 1, req: item(1), want: 3},
		"a delayed item":                 {items: 1, req: chronos.TriggerRequest{At: rig.At("00:59:30")}, want: 3},
		"a run by hand":                  {items: 1, want: 2},
		"a customer's item":              {group: "g", items: 1, req: item(1), want: 3},
		"a customer's run by hand":       {group: "g", items: 1, want: 2},
		"a backlog, so runs pile not up": {items: 150, req: item(1), want: 1},
		"a customer's backlog":           {group: "g", items: 150, req: item(1), want: 1},
		"a backlog before owed runs":     {job: chronos.Job{Misfire: chronos.MisfireAll}, items: 150, req: item(1), want: 3},
		"a backlog beyond BufferMax":     {job: chronos.Job{Overlap: chronos.OverlapBufferAll, BufferMax: 2}, group: "g", items: 5, req: item(1), want: 3},
	} {
		t.Run(name, func(t *testing.T) {
			rig.PassesMinutes(t)
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(time.Minute))
				if c.group == "" {
					c.job.Schedule = hourly
				}
				r.MustPut(c.job)
				if c.group != "" {
					_, err := r.Schedule(r.Ctx, "job", c.group, hourly, []byte("month"))
					r.Must(err)
				}
				r.Start()
				r.AdvanceTo("00:59:10")
				c.req.Group = c.group
				_, err := r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{c.req}, c.items))
				r.Must(err)
				r.AdvanceTo("03:59:00")
				runs := slices.DeleteFunc(r.Calls(), func(x chronos.Execution) bool { return x.Origin != chronos.OriginSchedule })
				if len(runs) != c.want || len(r.Calls()) != c.want+c.items {
					t.Errorf("%d of %d calls are scheduled runs, want %d beside %d items", len(runs), len(r.Calls()), c.want, c.items)
				}
			})
		})
	}
}

// The run of 01:00 waits for an item, and so lasts beyond 02:00.
func TestOwedRunWaitsBehindOneThatWorkHasDelayed(t *testing.T) {
	rig.PassesMinutes(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(50 * time.Minute))
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 * * * *"), Misfire: chronos.MisfireAll})
		r.Start()
		r.AdvanceTo("00:59:00")
		r.MustTrigger("job", item(1))
		r.AdvanceTo("03:50:00")
		r.WantStarts("00:59:00 01:49:00 02:39:00 03:29:00")
	})
}

func TestFixedDelayBeginsWhenAnItemFallsAsleep(t *testing.T) {
	rig.PassesMinutes(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Origin == chronos.OriginSchedule {
				return nil
			}
			time.Sleep(10 * time.Second)
			return chronos.Sleep(ctx, "rest", time.Hour)
		})
		r.MustPut(chronos.Job{Schedule: chronos.After(time.Minute)})
		r.Start()
		r.MustTrigger("job", item(1))
		time.Sleep(time.Second)
		r.Must(errors.Join(r.Pause(r.Ctx, "job", ""), r.Resume(r.Ctx, "job"))) // a resume leaves the delay to the running item
		r.AdvanceTo("00:02:00")
		r.WantStarts("00:00:00 00:01:10")
	})
}

func TestSleepingItemLetsOthersRun(t *testing.T) {
	for group, want := range map[string]string{"": "0 1 2", "g": "0"} {
		t.Run("group "+group, func(t *testing.T) {
			rig.PassesMinutes(t)
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				var d diary
				var alone sync.Mutex
				start := func() *chronos.TypedJob[int] {
					defer r.Start()
					return chronos.Define(r.Scheduler, chronos.Job{ID: "drip"}, func(ctx context.Context, x chronos.Execution, user int) error {
						if !alone.TryLock() {
							t.Error("two attempts run at once")
							return nil
						}
						defer alone.Unlock()
						d.note(user)
						time.Sleep(time.Second)
						return chronos.Sleep(ctx, "first hour", time.Hour)
					})
				}
				_, err := start().TriggerAll(r.Ctx, []int{0, 1, 2}, func(int) chronos.TriggerRequest { return chronos.TriggerRequest{Group: group} })
				r.Must(err)
				time.Sleep(time.Minute)
				d.want(t, "after a minute", want)
				r.StopFor(2 * time.Hour) // so all wake at once
				start()
				time.Sleep(3 * time.Hour)
				d.want(t, "in the end", map[string]string{"": "0 1 2 0 1 2", "g": "0 0 1 1 2 2"}[group])
			})
		})
	}
}

func TestLateRunWaitsBehindAnInterruptedOne(t *testing.T) {
	for _, kind := range []string{"stop", "retry", "stop in a group"} {
		t.Run(kind, func(t *testing.T) {
			rig.PassesMinutes(t)
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				var d diary
				handler := func(ctx context.Context, x chronos.Execution) error {
					d.note(x.Due.UTC().Hour())
					if kind == "retry" && x.Due.UTC().Hour() == 1 && x.Attempt == 1 {
						return rig.ErrBoom
					}
					return rig.Busy(10*time.Minute)(ctx, x)
				}
				job := chronos.Job{Schedule: chronos.Cron("0 * * * *"), Retry: chronos.Retry{MaxAttempts: 2, Initial: 5 * time.Minute, NoJitter: true}}
				if kind == "stop in a group" {
					r.MustPut(chronos.Job{})
					_, err := r.Schedule(r.Ctx, "job", "g", job.Schedule, nil)
					r.Must(err)
				} else {
					r.MustPut(job)
				}
				r.MustHandle(handler)
				r.Start()
				r.AdvanceTo("01:01:00")
				r.StopFor(time.Hour)
				r.MustHandle(handler)
				r.Start()
				r.AdvanceTo("02:50:00")
				d.want(t, "hours", "1 1 2")
			})
		})
	}
}

func TestBackfillIgnoresStartDeadline(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 12 * * *"), StartDeadline: 150 * time.Second})
		r.Start()
		_, err := r.Backfill(r.Ctx, "job", chronos.BackfillRequest{From: time.Now().AddDate(0, 0, -10), To: time.Now()})
		r.Must(err)
		time.Sleep(20 * time.Minute)
		wantCalls(r, "after ten days were backfilled", 10)
	})
}

func TestEditToMisfireAllRunsEachDueTime(t *testing.T) {
	rig.PassesMinutes(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{Schedule: chronos.Cron("30 * * * *")})
		job := r.MustGet("job")
		job.Misfire, job.Version = chronos.MisfireAll, 0
		r.MustPut(job)
		r.MustPut(job)
		r.AdvanceTo("03:00:00")
		r.Start()
		r.AdvanceTo("03:10:00")
		r.WantStarts("03:00:00 03:01:00 03:02:00")
	})
}

// A read shows no Overlap if late runs queue.
func TestOverlapSkipStaysUnlessAReadJobGetsMisfireAll(t *testing.T) {
	skipping := chronos.Job{Schedule: yearly, Misfire: chronos.MisfireAll, Overlap: chronos.OverlapSkip}
	for name, c := range map[string]struct {
		stored chronos.Job
		edit   func(*chronos.Job)
	}{
		"the default is put back": {chronos.Job{Schedule: yearly}, func(*chronos.Job) {}},
		"a choice is put back":    {skipping, func(*chronos.Job) {}},
		"both are written":        {chronos.Job{Schedule: yearly}, func(j *chronos.Job) { *j = skipping }},
		"an edit chooses it":      {chronos.Job{Schedule: yearly, Misfire: chronos.MisfireAll}, func(j *chronos.Job) { j.Overlap = chronos.OverlapSkip }},
	} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustPut(c.stored)
			job := r.MustGet("job")
			c.edit(&job)
			r.MustPut(job)
			if got := r.MustGet("job").Overlap; got != chronos.OverlapSkip {
				t.Errorf("%s: the job has the Overlap %q", name, got)
			}
		})
	}
}
