package executions

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// itemsOf returns n requests for a group. The payloads are the name of the group and a number from 1 on.
func itemsOf(group string, n int) (out []chronos.TriggerRequest) {
	for i := range n {
		out = append(out, chronos.TriggerRequest{Group: group, Payload: fmt.Append(nil, group, i+1)})
	}
	return out
}

func triggerItems(r *rig.Node, lists ...[]chronos.TriggerRequest) []chronos.Execution {
	r.T.Helper()
	stored, err := r.TriggerAll(r.Ctx, "job", slices.Concat(lists...))
	r.Must(err)
	return stored
}

// wantItemStarts compares the payloads of the attempts so far, by the second in which they began: "a1@0 b1@0".
func wantItemStarts(r *rig.Node, want string) {
	r.T.Helper()
	type start struct {
		second int
		item   string
	}
	var starts []start
	times := r.CallTimes()
	for i, x := range r.Calls() {
		starts = append(starts, start{int(times[i].Sub(rig.Epoch) / time.Second), string(x.Payload)})
	}
	slices.SortFunc(starts, func(a, b start) int {
		if a.second != b.second {
			return a.second - b.second
		}
		return strings.Compare(a.item, b.item)
	})
	var got []string
	for _, s := range starts {
		got = append(got, fmt.Sprint(s.item, "@", s.second))
	}
	if text := strings.Join(got, " "); text != want {
		r.T.Errorf("starts:\n got %s\nwant %s", text, want)
	}
}

// countOutcomes counts the records of "job" by status and reason.
func countOutcomes(r *rig.Node) string {
	counts := map[string]int{}
	for _, x := range r.Ledger("job") {
		counts[strings.TrimSpace(fmt.Sprint(x.Status, " ", x.Reason))]++
	}
	return fmt.Sprint(counts)
}

func wantOutcomes(r *rig.Node, want string) {
	r.T.Helper()
	if got := countOutcomes(r); got != want {
		r.T.Errorf("outcomes: got %s, want %s", got, want)
	}
}

// Each item takes ten seconds.
func TestGroupPoliciesAndTurns(t *testing.T) {
	t.Parallel()
	allowAll := chronos.OverlapAllowAll
	for name, c := range map[string]struct {
		job      chronos.Job
		capacity int
		want     string
	}{
		"default":           {want: "a1@0 b1@0 a2@10 b2@10 a3@20 a4@30"},
		"skip":              {job: chronos.Job{TriggerOverlap: chronos.OverlapSkip}, want: "a1@0 b1@0"},
		"buffer one":        {job: chronos.Job{TriggerOverlap: chronos.OverlapBufferOne}, want: "a1@0 b1@0 a2@10 b2@10"},
		"buffer all":        {job: chronos.Job{Overlap: chronos.OverlapBufferAll, BufferMax: 2}, want: "a1@0 b1@0 a2@10 b2@10 a3@20"},
		"allow all":         {job: chronos.Job{TriggerOverlap: allowAll}, want: "a1@0 a2@0 a3@0 a4@0 b1@0 b2@0"},
		"per group":         {job: chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 3}}, want: "a1@0 a2@0 a3@0 b1@0 b2@0 a4@10"},
		"one slot":          {job: chronos.Job{Concurrency: chronos.Concurrency{Key: "k"}}, want: "a1@0 b1@10 a2@20 b2@30 a3@40 a4@50"},
		"all want one slot": {job: chronos.Job{TriggerOverlap: allowAll, Concurrency: chronos.Concurrency{Key: "k"}}, want: "a1@0 a2@10 b1@20 a3@30 b2@40 a4@50"},
		"all want one node": {job: chronos.Job{TriggerOverlap: allowAll}, capacity: 1, want: "a1@0 a2@10 b1@20 a3@30 b2@40 a4@50"},
		"all want one rate": {job: chronos.Job{TriggerOverlap: allowAll, Concurrency: chronos.Concurrency{Key: "k", Rate: 1, Per: 5 * time.Second}}, want: "a1@0 a2@5 b1@10 a3@15 b2@20 a4@25"},
		"every node":        {job: chronos.Job{Placement: chronos.Placement{EveryNode: true}}, want: "a1@0 b1@0 a2@10 b2@10 a3@20 a4@30"},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{Concurrency: c.capacity}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(10 * time.Second))
				r.MustPut(c.job)
				r.Start()
				triggerItems(r, itemsOf("a", 4), itemsOf("b", 2))
				time.Sleep(2 * time.Minute)
				wantItemStarts(r, c.want)
			})
		})
	}
}

// Handlers that take no time give all turns the same time, which must not let the oldest group run first.
func TestGroupsTakeTurnsWhileTheClockStandsStill(t *testing.T) {
	t.Parallel()
	for capacity, job := range map[int]chronos.Job{1: {}, 10: {Concurrency: chronos.Concurrency{Key: "one slot"}}} {
		rig.InMemory(t, chronos.Options{Concurrency: capacity}, func(r *rig.Node) {
			r.MustHandle(rig.Succeed)
			r.MustPut(job)
			r.Start()
			triggerItems(r, itemsOf("a", 4), itemsOf("b", 3), itemsOf("c", 2))
			var got []string
			for _, x := range r.Calls() {
				got = append(got, string(x.Payload))
			}
			rig.WantSame(t, "calls", got, strings.Fields("a1 b1 c1 a2 b2 c2 a3 b3 a4"))
		})
	}
}

func TestNewestItemEndsOnlyItsGroup(t *testing.T) {
	t.Parallel()
	for policy, want := range map[chronos.Overlap]string{
		chronos.OverlapCancelOther:    "map[canceled overlap:1 skipped overlap:1 succeeded:3]",
		chronos.OverlapTerminateOther: "map[skipped overlap:1 succeeded:3 terminated overlap:1]",
	} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustHandle(rig.Busy(10 * time.Second))
			r.MustPut(chronos.Job{})
			r.Start()
			triggerItems(r, itemsOf("a", 2), itemsOf("b", 1))
			time.Sleep(time.Second)
			r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("plain"), Overlap: policy})
			r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Payload: []byte("new"), Overlap: policy})
			time.Sleep(time.Minute)
			wantItemStarts(r, "a1@0 b1@0 new@1 plain@1")
			wantOutcomes(r, want)
		})
	}
}

func TestScheduleDoesNotOverlapWithGroups(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(15 * time.Second))
		r.MustPut(chronos.Job{Schedule: chronos.Cron("10 * * * * *"), Payload: []byte("due")})
		r.Start()
		triggerItems(r, itemsOf("a", 2))
		time.Sleep(time.Minute)
		wantItemStarts(r, "a1@0 due@10 a2@15")
	})
}

// The retries of one group take turns, too: b1 waits for one of them, not for all.
func TestRetriesHoldUpOnlyTheirGroup(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Group == "a" && x.Attempt == 1 {
				return chronos.RetryAfter(time.Minute, rig.ErrBoom)
			}
			time.Sleep(10 * time.Second)
			return nil
		})
		r.MustPut(chronos.Job{Concurrency: chronos.Concurrency{Key: "k", PerGroup: 4}, Retry: chronos.Retry{MaxAttempts: 2}})
		r.Start()
		triggerItems(r, itemsOf("a", 5))
		time.Sleep(5 * time.Second)
		triggerItems(r, itemsOf("c", 1))
		time.Sleep(time.Minute)
		triggerItems(r, itemsOf("b", 1))
		time.Sleep(3 * time.Minute)
		wantItemStarts(r, "a1@0 a2@0 a3@0 a4@0 a5@0 c1@5 a1@60 a2@70 b1@80 a3@90 a4@100 a5@110")
	})
}

func TestDebounce(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(30 * time.Second))
		r.MustPut(chronos.Job{})
		r.Start()
		time.Sleep(time.Second / 2)
		for _, req := range itemsOf("v", 8) { // at 0.5 s, 4.5 s and so on
			req.Replace, req.At, req.MaxDelay, req.Key = true, time.Now().Add(5*time.Second), 10*time.Second, string(req.Payload)
			r.MustTrigger("job", req)
			time.Sleep(4 * time.Second)
		}
		late := r.MustTrigger("job", chronos.TriggerRequest{Group: "v", Replace: true, Key: "v5", Payload: []byte("repeated")})
		if !late.Duplicate {
			t.Errorf("the key of a replaced call is forgotten: %+v", late)
		}
		time.Sleep(2 * time.Minute)
		wantItemStarts(r, "v3@10 v8@40")
		wantOutcomes(r, "map[succeeded:2]")
	})
}

// A replacement that is due keeps the place of the item in the queue, or a stream of them would starve it.
func TestReplacementKeepsItsPlace(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Concurrency: 1}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Second))
		r.MustPut(chronos.Job{})
		r.Start()
		triggerItems(r, itemsOf("a", 1), itemsOf("b", 1), itemsOf("c", 1))
		time.Sleep(time.Second)
		r.MustTrigger("job", chronos.TriggerRequest{Group: "b", Replace: true, Payload: []byte("new")})
		time.Sleep(time.Minute)
		wantItemStarts(r, "a1@0 new@10 c1@20")
	})
}

// An item keeps its ID, and is otherwise what its newest call says, whether it has waited for its time or its turn.
func TestReplacementBringsItsOptions(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Second))
		r.MustPut(chronos.Job{Payload: []byte("of the job")})
		r.Start()
		const queue, allowAll = chronos.OverlapQueue, chronos.OverlapAllowAll
		for i, c := range []struct {
			oldPolicy chronos.Overlap
			oldDelay  time.Duration
			new       chronos.TriggerRequest
			want      string
		}{
			{queue, 0, chronos.TriggerRequest{Payload: []byte("new"), Note: "new"}, `"new" with note "new" after 10s`},
			{queue, 0, chronos.TriggerRequest{}, `"of the job" with note "" after 10s`},
			{queue, 0, chronos.TriggerRequest{Payload: []byte{}}, `"" with note "" after 10s`},
			{queue, 0, chronos.TriggerRequest{Overlap: allowAll}, `"of the job" with note "" after 0s`},
			{queue, time.Hour, chronos.TriggerRequest{Overlap: allowAll, Note: "new"}, `"of the job" with note "new" after 0s`},
			{allowAll, time.Hour, chronos.TriggerRequest{}, `"of the job" with note "" after 10s`},
		} {
			group, began := fmt.Sprint(i), time.Now()
			r.MustTrigger("job", chronos.TriggerRequest{Group: group}) // keeps the group busy
			req := chronos.TriggerRequest{Group: group, Payload: []byte("old"), Note: "old", Overlap: c.oldPolicy}
			if c.oldDelay > 0 {
				req.At = began.Add(c.oldDelay)
			}
			old := r.MustTrigger("job", req)
			c.new.Group, c.new.Replace = group, true
			x, err := r.Trigger(chronos.WithActor(r.Ctx, "grace"), "job", c.new)
			r.Must(err)
			if x.ID != old.ID || x.Actor != "grace" || x.HasPayload != (c.new.Payload != nil) {
				t.Errorf("case %d: %+v replaces %s", i, x, old.ID)
			}
			time.Sleep(time.Minute)
			var got []string
			for j, x := range r.Calls() {
				if x.ID == old.ID {
					got = append(got, fmt.Sprintf("%q with note %q after %v", x.Payload, x.Note, r.CallTimes()[j].Sub(began)))
				}
			}
			rig.WantSame(t, "case "+group, got, []string{c.want})
		}
	})
}

// More items than one log entry can end, some of them due in a moment.
func TestReplaceLargeGroup(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Second))
		r.MustPut(chronos.Job{Retention: chronos.Retention{Count: -1}})
		r.Start()
		timed := itemsOf("a", 600)
		for i := range timed {
			timed[i].At = time.Now().Add(time.Second)
		}
		triggerItems(r, itemsOf("a", 700), timed, []chronos.TriggerRequest{{Group: "a", Replace: true, Payload: []byte("new")}, {Group: "a", Payload: []byte("next")}})
		time.Sleep(time.Minute)
		wantItemStarts(r, "a1@0 new@10 next@20")
		wantOutcomes(r, "map[canceled replaced:1298 succeeded:3]")
	})
}

// A thousand replacements leave one record, and retention removes all their keys with it.
func TestReplacementsLeaveNoHistory(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Retention: chronos.Retention{Count: 3, Age: time.Hour}})
		r.Start()
		triggerItems(r, itemsOf("a", 2))
		edits := itemsOf("v", 1000)
		for i := range edits {
			edits[i].Replace, edits[i].At, edits[i].Key = true, time.Now().Add(time.Minute), fmt.Sprint("key-", i)
		}
		triggerItems(r, edits)
		time.Sleep(10 * time.Minute)
		wantItemStarts(r, "a1@0 a2@0 v1000@60")
		wantOutcomes(r, "map[succeeded:3]")
		r.MustTrigger("job", chronos.TriggerRequest{}) // retention keeps the newest success
		time.Sleep(3 * time.Hour)
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		if triggerItems(r, edits[:1])[0].Duplicate || bytes.Contains(backup.Bytes(), []byte("key-")) {
			t.Error("keys have outlasted their execution")
		}
	})
}

func TestGroupsThroughPauseEditAndRestart(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{DrainTimeout: time.Minute}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Second))
		r.MustPut(chronos.Job{})
		r.Start()
		items := triggerItems(r, itemsOf("a", 6))
		time.Sleep(time.Second)
		r.Must(r.Pause(r.Ctx, "job", ""))
		triggerItems(r, itemsOf("b", 1))
		r.MustTrigger("job", chronos.TriggerRequest{Group: "b", Replace: true, Payload: []byte("b2")})
		r.Must(r.Cancel(r.Ctx, items[1].ID))
		r.Must(r.Cancel(r.Ctx, items[3].ID))
		_, err := r.Redrive(r.Ctx, items[1].ID)
		r.Must(err)
		r.AdvanceTo("00:00:20")
		r.StopFor(10 * time.Second)
		r.MustHandleAs("other", rig.Busy(10*time.Second))
		r.MustPut(chronos.Job{Handler: "other"})
		r.Start()
		r.AdvanceTo("00:01:00")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:01:05")
		r.MustPut(chronos.Job{Handler: "other", Concurrency: chronos.Concurrency{PerGroup: 2}})
		r.AdvanceTo("00:02:00")
		wantItemStarts(r, "a1@0 a3@60 b2@60 a5@65 a6@70 a2@75")
	})
}

func TestGroupsOfRetiredAndDeletedJobs(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Second))
		job := chronos.Job{ID: "job", Handler: "h", Retention: chronos.Retention{Count: -1}}
		other := chronos.Job{ID: "other", Handler: "h"}
		_, err := r.Declare(r.Ctx, "shop", []chronos.Job{job, other})
		r.Must(err)
		r.Start()
		triggerItems(r, itemsOf("a", 3))
		_, err = r.Declare(r.Ctx, "shop", []chronos.Job{other})
		r.Must(err)
		r.AdvanceTo("00:01:00")
		_, err = r.Get(r.Ctx, "job")
		rig.WantError(t, err, chronos.ErrNotFound)

		r.MustPut(job)
		triggerItems(r, itemsOf("a", 700), itemsOf("b", 600))
		time.Sleep(time.Second)
		r.Must(r.Delete(r.Ctx, "job"))
		r.MustPut(job)
		triggerItems(r, itemsOf("a", 1))
		time.Sleep(time.Minute)
		wantItemStarts(r, "a1@0 a2@10 a3@20 a1@60 b1@60 a1@61")
		wantOutcomes(r, "map[canceled deleted:1300 succeeded:4]")
	})
}

// Items that were due may have run after the backup. A reminder for later stays, and can be replaced.
func TestGroupsAfterRestore(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		triggerItems(r, itemsOf("a", 3), []chronos.TriggerRequest{{Group: "a", At: rig.At("00:01:00")}})
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.StopFor(time.Second)
		r.Must(r.Restore(r.Ctx, &backup))
		r.MustHandle(rig.Succeed)
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Replace: true, At: rig.At("00:02:00"), Payload: []byte("moved")})
		triggerItems(r, itemsOf("a", 1))
		r.AdvanceTo("00:03:00")
		wantItemStarts(r, "a1@1 moved@120")
		wantOutcomes(r, "map[lost restore:3 succeeded:2]")
	})
}

func TestTriggerAllSaysWhatItStored(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		for field, bad := range map[string]chronos.TriggerRequest{
			"TriggerRequest.Group":    {Replace: true},
			"TriggerRequest.Replace":  {Group: "a", MaxDelay: time.Second},
			"TriggerRequest.MaxDelay": {Group: "a", Replace: true, MaxDelay: -1},
		} {
			_, err := r.TriggerAll(r.Ctx, "job", append(itemsOf("a", 1), bad))
			rig.WantField(t, err, field)
		}
		wantOutcomes(r, "map[]")

		ctx, cancel := context.WithCancel(r.Ctx)
		defer cancel()
		stored, err := r.TriggerAll(endsWith{ctx, func() bool { return r.MustGet("job").State.Buffered > 0 }, cancel}, "job", itemsOf("a", 1000))
		if !errors.Is(err, context.Canceled) || errors.Is(err, chronos.ErrUncertain) {
			t.Errorf("error: %v", err)
		}
		ledger := r.Ledger("job")
		if len(stored) == 0 || !slices.EqualFunc(stored, ledger, func(a, b chronos.Execution) bool { return a.ID == b.ID }) {
			t.Errorf("it returns %d executions, and has stored %d", len(stored), len(ledger))
		}
	})
}

// endsWith is a context that ends when somebody looks at it while a condition holds.
type endsWith struct {
	context.Context
	condition func() bool
	cancel    func()
}

func (c endsWith) Err() error {
	if c.condition() {
		c.cancel()
	}
	return c.Context.Err()
}
