package executions

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// importer is a job whose items continue from the output of their previous success, which is their payload.
type importer struct {
	*rig.Node
	got string
}

func newImporter(r *rig.Node, retention chronos.Retention) *importer {
	im := &importer{Node: r}
	r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
		if string(x.Payload) == "never asks" {
			return nil
		}
		last, _ := chronos.PreviousSuccess(ctx)
		im.got = cmp.Or(string(last.Output), "-")
		chronos.SetOutput(ctx, x.Payload)
		if string(x.Payload) == "fails once" && x.Attempt == 1 {
			return rig.ErrBoom
		}
		return nil
	})
	r.MustPut(chronos.Job{Parallel: 5, Retention: retention})
	r.Start()
	return im
}

func (im *importer) run(group, payload string) chronos.Execution {
	x := im.MustTrigger("job", chronos.TriggerRequest{Group: group, Payload: []byte(payload)})
	time.Sleep(time.Second)
	return x
}

func (im *importer) want(group, payload, cursor string) {
	im.T.Helper()
	if im.run(group, payload); im.got != cursor {
		im.T.Errorf("%q of group %q has continued from %q, want %q", payload, group, im.got, cursor)
	}
}

// crowdOut runs more items than the history has room for, and waits for retention.
func (im *importer) crowdOut(group func(i int) string, payload string) {
	for i := range 30 {
		im.run(group(i), payload)
	}
	time.Sleep(2 * time.Minute)
}

func TestCursorStaysInItsGroup(t *testing.T) {
	for _, format := range []uint32{9, 10} {
		t.Run(fmt.Sprint(format), func(t *testing.T) {
			rig.StoreOldFormat(t, format)
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				im := newImporter(r, chronos.Retention{})
				im.want("ann", "a1", "-")
				im.want("bob", "b1", "-")
				im.want("", "u1", "-")
				im.want("ann", "a2", "a1")
				im.want("", "u2", "u1")
				im.want("", "u3", "u2")
				im.want("bob", "b2", "b1")
				im.want("ann", "a3", "a2")
			})
		})
	}
}

func TestCursorOutlastsTheSuccessesOfOthers(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		im := newImporter(r, chronos.Retention{Count: 2, Age: 10 * time.Minute})
		im.run("ann", "a1")
		im.run("", "u1")
		im.crowdOut(func(int) string { return "bob" }, "b")
		im.crowdOut(func(i int) string { return fmt.Sprint("order/", i) }, "never asks")
		if n := r.CountRecords("job"); n > 2+16+2 { // Count, the slack of retention, and the cursors of two groups
			t.Errorf("%d records stay", n)
		}
		im.want("ann", "a2", "a1")
		im.want("bob", "b2", "b")

		time.Sleep(15 * time.Minute)
		if n := r.CountRecords("job"); n != 2 { // the job's newest success, and the newest without a group
			t.Errorf("%d records outlast Retention.Age", n)
		}
		im.want("", "u2", "u1")
		im.want("ann", "a3", "-")
	})
}

func TestLateRedriveGetsTheNewestCursorOfItsGroup(t *testing.T) {
	for _, group := range []string{"ann", ""} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			im := newImporter(r, chronos.Retention{Count: 2})
			im.run(group, "first")
			failed := im.run(group, "fails once")
			im.want(group, "newest", "first")
			im.crowdOut(func(int) string { return "bob" }, "b")
			_, err := r.Redrive(r.Ctx, failed.ID)
			r.Must(err)
			if time.Sleep(time.Second); im.got != "newest" {
				t.Errorf("group %q has continued from %q", group, im.got)
			}
			im.crowdOut(func(int) string { return "bob" }, "b")
			im.want(group, "next", "newest")
		})
	}
}

// The items of one call have the same due time, and wait behind each other.
func TestCursorsOfABatch(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		const groups = 3
		var runs atomic.Int32
		job := chronos.Define(r.Scheduler, chronos.Job{ID: "job", Parallel: 5}, func(ctx context.Context, x chronos.Execution, i int) error {
			want := ""
			if i >= groups {
				want = fmt.Sprint(i - groups)
			}
			if last, _ := chronos.PreviousSuccess(ctx); string(last.Output) != want {
				t.Errorf("item %d has continued from %q", i, last.Output)
			}
			chronos.SetOutput(ctx, fmt.Append(nil, i))
			runs.Add(1)
			return nil
		})
		r.Start()
		items := make([]int, 60)
		for i := range items {
			items[i] = i
		}
		_, err := job.TriggerAll(r.Ctx, items, func(i int) chronos.TriggerRequest { return chronos.TriggerRequest{Group: fmt.Sprint(i % groups)} })
		r.Must(err)
		if time.Sleep(time.Minute); int(runs.Load()) != len(items) {
			t.Errorf("%d runs", runs.Load())
		}
	})
}

// The items of one call have the same due time.
func TestItemsOfOneCallContinueFromEachOther(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var got []string
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			previous, _ := chronos.PreviousSuccess(ctx)
			got = append(got, string(previous.Output))
			chronos.SetOutput(ctx, x.Payload)
			return nil
		})
		r.MustPut(chronos.Job{})
		r.Start()
		for _, call := range []string{"a", "bcd"} {
			var items []chronos.TriggerRequest
			for _, name := range call {
				items = append(items, chronos.TriggerRequest{Group: "g", Payload: []byte{byte(name)}})
			}
			_, err := r.TriggerAll(r.Ctx, "job", items)
			r.Must(err)
			time.Sleep(time.Second)
		}
		r.Stop()
		if want := []string{"", "a", "b", "c"}; !slices.Equal(got, want) {
			t.Errorf("the items have continued from %q, want %q", got, want)
		}
	})
}

func TestRetryGetsNoSuccessThatRanBesideIt(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var got []string
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			chronos.SetOutput(ctx, x.Payload)
			if string(x.Payload) != "retried" {
				return rig.Busy(2*time.Second)(ctx, x)
			}
			previous, _ := chronos.PreviousSuccess(ctx)
			got = append(got, string(previous.Output))
			return rig.ErrBoom
		})
		r.MustPut(chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 2}, Retry: chronos.Retry{MaxAttempts: 2, Initial: 5 * time.Second, NoJitter: true}})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Group: "g", Payload: []byte("earlier")})
		time.Sleep(3 * time.Second)
		r.MustTrigger("job", chronos.TriggerRequest{Group: "g", Payload: []byte("beside")})
		time.Sleep(time.Second)
		r.MustTrigger("job", chronos.TriggerRequest{Group: "g", Payload: []byte("retried")})
		time.Sleep(10 * time.Second)
		r.Stop()
		if want := []string{"earlier", "earlier"}; !slices.Equal(got, want) {
			t.Errorf("the attempts have continued from %q, want %q", got, want)
		}
	})
}
