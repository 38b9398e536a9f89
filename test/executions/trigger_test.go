package executions

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestTrigger(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			chronos.SetOutput(ctx, append([]byte("got "), x.Payload...))
			return nil
		})
		r.MustPut(chronos.Job{Payload: []byte("default"), Labels: map[string]string{"k": "v"}})
		r.Start()
		r.AdvanceTo("00:05:00")
		x := r.MustTrigger("job", chronos.TriggerRequest{Note: "please"})
		y, err := r.Trigger(chronos.WithActor(r.Ctx, "ann"), "job", chronos.TriggerRequest{Payload: []byte("mine"), Overlap: chronos.OverlapAllowAll})
		r.Must(err)
		z := r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte{}, Overlap: chronos.OverlapAllowAll})
		for _, tc := range []struct{ id, out, actor, note string }{
			{x.ID, "got default", "", "please"}, {y.ID, "got mine", "ann", ""}, {z.ID, "got ", "", ""},
		} {
			got, err := r.Wait(r.Ctx, tc.id)
			r.Must(err)
			if string(got.Output) != tc.out || got.Actor != tc.actor || got.Note != tc.note || got.Origin != chronos.OriginTrigger ||
				!got.Due.Equal(rig.At("00:05:00")) || got.Status != chronos.StatusSucceeded || got.Attempt != 1 {
				t.Errorf("got %+v, want %+v", got, tc)
			}
		}
		if c := r.Calls()[0]; c.Labels["k"] != "v" || c.Count != 1 || c.Node != "local" || c.Generation == 0 {
			t.Errorf("handler got %+v", c)
		}
		if st := r.MustGet("job").State; st.Runs != 0 {
			t.Errorf("triggers count as runs: %+v", st)
		}
	})
}

// The same key gives the same execution, over a restart too, until the row is
// gone or the job is a new generation.
func TestTriggerKey(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustPut(chronos.Job{ID: "other"})
		x := r.MustTrigger("job", chronos.TriggerRequest{Key: "k"})
		same := r.MustTrigger("job", chronos.TriggerRequest{Key: "k", Payload: []byte("other payload")})
		if same.ID != x.ID || x.Key != "k" {
			t.Errorf("%s, then %s", x.ID, same.ID)
		}
		if y := r.MustTrigger("job", chronos.TriggerRequest{Key: "k2", Overlap: chronos.OverlapAllowAll}); y.ID == x.ID {
			t.Error("another key gives the same execution")
		}
		if y := r.MustTrigger("other", chronos.TriggerRequest{Key: "k"}); y.ID == x.ID {
			t.Error("another job gives the same execution")
		}
		r.StopFor(time.Hour)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("01:00:10")
		if again := r.MustTrigger("job", chronos.TriggerRequest{Key: "k"}); again.ID != x.ID || again.Status != chronos.StatusSucceeded {
			t.Errorf("after a restart %+v", again)
		}
		if len(r.Calls()) != 3 {
			t.Errorf("called %d times", len(r.Calls()))
		}
		r.Must(r.Delete(r.Ctx, "job"))
		r.MustPut(chronos.Job{})
		if again := r.MustTrigger("job", chronos.TriggerRequest{Key: "k"}); again.ID == x.ID {
			t.Error("a new generation got an old execution")
		}
	})
}

// A payload of its own survives a restart while the execution is pending.
func TestTriggerPayloadSurvives(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		broken := true
		r.MustHandle(func(context.Context, chronos.Execution) error {
			if broken {
				return rig.ErrBoom
			}
			return nil
		})
		r.MustPut(chronos.Job{Payload: []byte("default"), Retry: chronos.Retry{MaxAttempts: 5, Initial: time.Hour, NoJitter: true}})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("mine")})
		r.AdvanceTo("00:10:00")
		r.StopFor(5 * time.Minute)
		broken = false
		r.MustHandle(rig.Succeed)
		r.Start()
		got, err := r.Wait(r.Ctx, x.ID)
		r.Must(err)
		calls := r.Calls()
		if got.Status != chronos.StatusSucceeded || len(calls) != 2 || string(calls[1].Payload) != "mine" {
			t.Errorf("row %+v\ncalls %+v", got, calls)
		}
	})
}

// Triggers before Run, and of a job whose handler nobody has yet, wait and are
// visible.
func TestTriggerWaits(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustTrigger("job", chronos.TriggerRequest{})
		r.WantLedger("trigger 00:00:00 pending[room]")
		r.Start()
		r.AdvanceTo("00:10:00")
		r.WantLedger("trigger 00:00:00 pending[room]")
		if st := r.MustGet("job").State; st.Unfinished != 1 {
			t.Errorf("state %+v", st)
		}
		r.MustHandle(rig.Succeed) // while it runs
		r.WantLedger("trigger 00:00:00 succeeded")
		r.WantStarts("00:10:00")
	})
}

func TestWait(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{Overlap: chronos.OverlapBufferAll})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
		defer cancel()
		if got, err := r.Wait(ctx, x.ID); !errors.Is(err, context.DeadlineExceeded) || got.Status != chronos.StatusRunning {
			t.Errorf("got %+v, %v", got, err)
		}
		many := make(chan error, 10)
		for range 10 {
			go func() {
				got, err := r.Wait(r.Ctx, x.ID)
				if err == nil && got.Status != chronos.StatusSucceeded {
					err = errors.New(string(got.Status))
				}
				many <- err
			}()
		}
		for range 10 {
			r.Must(<-many)
		}
		if since := time.Since(rig.Epoch); since != time.Minute {
			t.Errorf("waited until %v", since)
		}
		_, err := r.Wait(r.Ctx, x.ID) // over already
		r.Must(err)
		_, err = r.Wait(r.Ctx, x.ID[:len(x.ID)-1])
		rig.WantError(t, err, chronos.ErrNotFound)
	})
}

// Closing ends every Wait.
func TestWaitEndsWithClose(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		done := make(chan error)
		s := r.Scheduler
		go func() {
			_, err := s.Wait(r.Ctx, x.ID)
			done <- err
		}()
		synctest.Wait()
		r.Stop()
		rig.WantError(t, <-done, chronos.ErrClosed)
	})
}

// An execution that is withdrawn is no more, and Wait says so.
func TestWaitWithdrawn(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:00:59")
		time.Sleep(500 * time.Millisecond)
		x := r.Ledger("job")[0]
		done := make(chan error)
		go func() {
			_, err := r.Wait(r.Ctx, x.ID)
			done <- err
		}()
		synctest.Wait()
		r.Must(r.Pause(r.Ctx, "job", ""))
		rig.WantError(t, <-done, chronos.ErrNotFound)
	})
}

// asked is what an execution says of who asked for it.
func asked(x chronos.Execution) string { return x.Key + "|" + x.Actor + "|" + x.Note }

// A handler, and what stands around it, see who asked for the execution, in each of its
// attempts, over a restart and a crash too; as the history does.
func TestTriggerSeenInside(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var around []string
	see := func(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
		mu.Lock()
		defer mu.Unlock()
		around = append(around, asked(c.Execution))
		return ctx, nil
	}
	rig.OnDisk(t, chronos.Options{Around: []chronos.Around{see}}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Schedule: chronos.Every(24 * time.Hour), Retry: chronos.Retry{MaxAttempts: 4, Initial: time.Hour, Multiplier: 1, NoJitter: true}})
		r.Start()
		x, err := r.Trigger(chronos.WithActor(r.Ctx, "ann"), "job", chronos.TriggerRequest{Key: "k", Note: "please"})
		r.Must(err)
		r.AdvanceTo("01:30:00")
		first := r.Calls()
		r.StopFor(time.Minute)
		r.MustHandle(rig.Fail)
		r.Start()
		r.AdvanceTo("02:30:00")
		crashed := r.Crash()
		crashed.MustHandle(rig.Succeed)
		crashed.Start()
		crashed.AdvanceTo("03:30:00")
		calls := append(r.Calls(), crashed.Calls()...)
		if len(first) != 2 || len(calls) < 4 {
			t.Fatalf("%d calls, then %d", len(first), len(calls))
		}
		const want = "k|ann|please"
		for _, c := range calls {
			if c.ID != x.ID || asked(c) != want {
				t.Errorf("attempt %d of %s sees %q", c.Attempt, c.ID, asked(c))
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if len(around) != len(calls) {
			t.Errorf("%d calls, %d around them", len(calls), len(around))
		}
		for _, a := range around {
			if a != want {
				t.Errorf("around it %q is seen", a)
			}
		}
		if got := crashed.MustExecution(x.ID); asked(got) != want || got.Status != chronos.StatusSucceeded {
			t.Errorf("the row says %q, %s", asked(got), got.Status)
		}
		crashed.Stop()
	})
}

// What is due by its schedule was asked for by nobody; a backfill was.
func TestBackfillSeenInside(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:01:30")
		_, err := r.Backfill(chronos.WithActor(r.Ctx, "ann"), "job", chronos.BackfillRequest{From: rig.At("00:01:00"), To: rig.At("00:01:00"), Note: "again"})
		r.Must(err)
		var got []string
		for _, c := range r.Calls() {
			got = append(got, string(c.Origin)+" "+asked(c))
		}
		rig.WantSame(t, "seen", got, []string{"schedule ||", "backfill |ann|again"})
	})
}

// Each node of a cluster sees it, whoever leads and whoever was asked.
func TestClusterTriggerSeenInside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		var mu sync.Mutex
		seen := map[string]string{}
		c.Change = func(o *chronos.Options) {
			node := o.Node
			o.Around = []chronos.Around{func(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
				mu.Lock()
				defer mu.Unlock()
				seen[node] += asked(c.Execution) + ";"
				return ctx, nil
			}}
		}
		c.Open("a", "b", "c")
		defer c.CloseAll()
		for _, name := range c.Names {
			c.Run(name, "h")
		}
		time.Sleep(time.Second) // each has said that it runs
		c.MustPut(chronos.Job{ID: "job", Handler: "h", Placement: chronos.Placement{EveryNode: true}})
		_, err := c.Nodes[c.Follower()].Trigger(chronos.WithActor(t.Context(), "ann"), "job", chronos.TriggerRequest{Key: "k", Note: "please"})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		for _, name := range c.Names {
			if seen[name] != "k|ann|please;" {
				t.Errorf("%s sees %q", name, seen[name])
			}
		}
	})
}
