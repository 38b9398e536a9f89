package clock

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// alarmBook is what a listener has heard of overdue jobs: the job, the instant at
// which it was overdue, and when the listener heard of it, if that was later.
type alarmBook struct {
	mu    sync.Mutex
	lines []string
}

func listenTo(s *chronos.Scheduler) *alarmBook {
	b := &alarmBook{}
	ch := s.Events(context.Background()) // until the scheduler is closed
	go func() {
		for ev := range ch {
			if ev.Kind != chronos.EventJobOverdue {
				continue
			}
			line := fmt.Sprintf("%s v%d %s", ev.Job, ev.Version, rig.ClockText(ev.At))
			if late := time.Since(ev.At).Round(time.Millisecond); late > 0 {
				line += fmt.Sprintf(" +%v", late)
			}
			b.mu.Lock()
			b.lines = append(b.lines, line)
			b.mu.Unlock()
		}
	}()
	return b
}

func (b *alarmBook) want(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	rig.WantSame(t, "alarms", b.lines, want)
}

// wantOverdue compares a job's state, and the status, with whether it is overdue.
func wantOverdue(r *rig.Node, job string, want bool) {
	r.T.Helper()
	synctest.Wait()
	st, n := r.MustGet(job).State, r.Status()
	if st.Overdue != want || (n.Overdue == 1) != want || (len(n.OverdueJobs) == 1 && n.OverdueJobs[0] == job) != want {
		r.T.Errorf("%s: overdue %v, to succeed by %s; status says %d, %v; want %v",
			job, st.Overdue, rig.ClockText(st.SucceedBy), n.Overdue, n.OverdueJobs, want)
	}
}

// A breach is one event, and over with the next success.
func TestOverdue(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var broken atomic.Bool
		r.MustHandle(func(context.Context, chronos.Execution) error {
			if broken.Load() {
				return rig.ErrBoom
			}
			return nil
		})
		book := listenTo(r.Scheduler)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), SucceedWithin: 90 * time.Second})
		r.MustPut(chronos.Job{ID: "other", Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:10:30")
		book.want(t)
		if by := r.MustGet("job").State.SucceedBy; !by.Equal(rig.At("00:11:30")) {
			t.Errorf("to succeed by %s", by)
		}
		broken.Store(true)
		r.AdvanceTo("00:11:30")
		book.want(t)
		wantOverdue(r, "job", false) // the last instant at which it may
		r.AdvanceTo("01:00:00")
		book.want(t, "job v1 00:11:30")
		wantOverdue(r, "job", true)
		broken.Store(false)
		r.AdvanceTo("01:01:00")
		wantOverdue(r, "job", false)
		broken.Store(true)
		r.AdvanceTo("02:00:00")
		book.want(t, "job v1 00:11:30", "job v1 01:02:30")
	})
}

// Without a success it counts from the Put that made the job, or set the limit.
func TestOverdueNeverSucceeded(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		book := listenTo(r.Scheduler)
		hour := chronos.Every(time.Hour)
		r.MustPut(chronos.Job{ID: "made", Schedule: hour, SucceedWithin: 10 * time.Minute})
		r.MustPut(chronos.Job{ID: "set", Schedule: hour})
		r.MustPut(chronos.Job{ID: "called", SucceedWithin: 15 * time.Minute}) // has no schedule at all
		r.Start()
		r.AdvanceTo("00:05:00")
		r.MustPut(chronos.Job{ID: "set", Schedule: hour, SucceedWithin: 10 * time.Minute})
		r.AdvanceTo("00:20:00")
		book.want(t, "made v1 00:10:00", "called v1 00:15:00", "set v2 00:15:00")
		r.Must(r.Delete(r.Ctx, "made"))
		r.MustPut(chronos.Job{ID: "made", Schedule: hour, SucceedWithin: 10 * time.Minute})
		r.AdvanceTo("00:40:00")
		book.want(t, "made v1 00:10:00", "called v1 00:15:00", "set v2 00:15:00", "made v3 00:30:00")
		r.MustHandle(rig.Succeed)
		r.MustTrigger("called", chronos.TriggerRequest{})
		r.AdvanceTo("00:54:00")
		if st := r.MustGet("called").State; st.Overdue || !st.LastSuccess.Equal(rig.At("00:40:00")) {
			t.Errorf("after a success: %+v", st)
		}
	})
}

// An edit of the limit or of the schedule begins anew; another one does not, and
// ends no breach: jobs are put with every deployment.
func TestOverdueEdit(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		book := listenTo(r.Scheduler)
		job := chronos.Job{Schedule: chronos.Every(time.Minute), SucceedWithin: 10 * time.Minute}
		r.MustPut(job)
		r.Start()
		r.AdvanceTo("00:05:00")
		job.Payload = []byte("2")
		r.MustPut(job)
		r.AdvanceTo("00:11:00")
		book.want(t, "job v2 00:10:00")
		job.Payload = []byte("3")
		r.MustPut(job)
		r.AdvanceTo("00:12:00")
		wantOverdue(r, "job", true)
		book.want(t, "job v2 00:10:00")
		job.SucceedWithin = 5 * time.Minute
		r.MustPut(job)
		wantOverdue(r, "job", false)
		r.AdvanceTo("00:18:00")
		book.want(t, "job v2 00:10:00", "job v4 00:17:00")
		job.Schedule = chronos.Every(30 * time.Second)
		r.MustPut(job)
		r.AdvanceTo("00:22:59")
		wantOverdue(r, "job", false)
		r.AdvanceTo("00:24:00")
		book.want(t, "job v2 00:10:00", "job v4 00:17:00", "job v5 00:23:00")
		job.SucceedWithin = 0
		r.MustPut(job)
		wantOverdue(r, "job", false)
		r.AdvanceTo("02:00:00")
		if _, err := r.Rollback(r.Ctx, "job", 4); err != nil {
			t.Fatal(err)
		}
		r.AdvanceTo("02:06:00")
		book.want(t, "job v2 00:10:00", "job v4 00:17:00", "job v5 00:23:00", "job v7 02:05:00")
	})
}

// A job that somebody has paused is not overdue, and counts anew when it is resumed. One
// that has paused itself is what the alarm is for.
func TestOverduePause(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		job := chronos.Job{Schedule: chronos.Every(time.Minute), SucceedWithin: 10 * time.Minute}
		r.MustPut(job)
		r.Start()
		before := listenTo(r.Scheduler)
		r.AdvanceTo("00:05:00")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("01:00:00")
		wantOverdue(r, "job", false)
		job.SucceedWithin = 20 * time.Minute
		r.MustPut(job) // is not what resumes it
		r.AdvanceTo("02:00:00")
		wantOverdue(r, "job", false)
		r.StopFor(time.Hour)
		before.want(t)
		r.MustHandle(rig.Fail)
		book := listenTo(r.Scheduler)
		r.Start()
		r.AdvanceTo("03:30:00")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("03:50:00")
		book.want(t)
		r.AdvanceTo("03:55:00")
		book.want(t, "job v2 03:50:00")
		r.Must(r.Pause(r.Ctx, "job", "we know"))
		wantOverdue(r, "job", false)
		r.Must(r.Resume(r.Ctx, "job"))
		wantOverdue(r, "job", false)

		job.PauseOnFailure = true
		r.MustPut(job)
		r.AdvanceTo("04:14:00")
		if st := r.MustGet("job").State; !st.Paused {
			t.Errorf("it has not paused itself: %+v", st)
		}
		r.AdvanceTo("04:16:00")
		book.want(t, "job v2 03:50:00", "job v3 04:15:00")
		wantOverdue(r, "job", true)
	})
}

// Who pauses a job that has paused itself knows of it, and ends the breach.
func TestOverduePauseTwice(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		book := listenTo(r.Scheduler)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), SucceedWithin: 10 * time.Minute, PauseOnFailure: true})
		r.Start()
		r.AdvanceTo("00:11:00")
		book.want(t, "job v1 00:10:00")
		wantOverdue(r, "job", true)
		r.Must(r.Pause(r.Ctx, "job", "we know"))
		wantOverdue(r, "job", false)
		if st := r.MustGet("job").State; !st.Paused || st.PauseNote != "we know" || !st.SucceedBy.IsZero() {
			t.Errorf("paused %v, %q, to succeed by %s", st.Paused, st.PauseNote, rig.ClockText(st.SucceedBy))
		}
		r.Must(r.Pause(r.Ctx, "job", "again")) // is paused by somebody
		if st := r.MustGet("job").State; st.PauseNote != "we know" {
			t.Errorf("note %q", st.PauseNote)
		}
		r.AdvanceTo("01:00:00")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("01:11:00")
		book.want(t, "job v1 00:10:00", "job v1 01:10:00")
	})
}

// When the schedule has come to its end, a success after its last instant is enough.
func TestOverdueLastInstant(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustHandleAs("fail", rig.Fail)
		r.MustHandleAs("third", func(_ context.Context, x chronos.Execution) error {
			if x.Due.Equal(rig.At("00:03:00")) {
				return rig.ErrBoom
			}
			return nil
		})
		book := listenTo(r.Scheduler)
		once, within := chronos.At(rig.At("00:01:00")), 10*time.Minute
		r.MustPut(chronos.Job{ID: "good", Schedule: once, SucceedWithin: within})
		r.MustPut(chronos.Job{ID: "removed", Schedule: once, SucceedWithin: within, RemoveAfter: true, Handler: "fail"})
		r.MustPut(chronos.Job{ID: "bad", Schedule: once, SucceedWithin: within, Handler: "fail"})
		r.MustPut(chronos.Job{ID: "runs", Schedule: chronos.Every(time.Minute), MaxRuns: 3, SucceedWithin: within})
		r.MustPut(chronos.Job{ID: "third", Schedule: chronos.Every(time.Minute), MaxRuns: 3, SucceedWithin: within, Handler: "third"})
		r.Start()
		r.AdvanceTo("00:30:00")
		r.MustTrigger("good", chronos.TriggerRequest{}) // nobody expects it to
		r.AdvanceTo("01:00:00")
		book.want(t, "bad v1 00:10:00", "third v1 00:12:00")
	})
}

// An orderly stop remembers what was reported. After a crash it is reported once more,
// and is seen to be the same; so is what passed while nobody was there.
func TestOverdueRestart(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		book := listenTo(r.Scheduler)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), SucceedWithin: 10 * time.Minute})
		r.MustPut(chronos.Job{ID: "later", Schedule: chronos.Every(time.Minute), SucceedWithin: time.Hour})
		r.MustPut(chronos.Job{ID: "fine", SucceedWithin: 24 * time.Hour})
		r.Start()
		r.AdvanceTo("00:15:00")
		book.want(t, "job v1 00:10:00")
		for range 2 {
			r.StopFor(time.Minute)
			book = listenTo(r.Scheduler)
			r.MustHandle(rig.Fail)
			r.Start()
			time.Sleep(time.Minute)
			book.want(t)
			wantOverdue(r, "job", true)
		}
		r.StopFor(time.Hour)
		time.Sleep(time.Minute)
		r.MustHandle(rig.Fail)
		r.Start()
		r.AdvanceTo("01:21:00") // nobody listens yet
		if n := r.Status(); n.Overdue != 2 || strings.Join(n.OverdueJobs, " ") != "job later" {
			t.Errorf("status %d %v", n.Overdue, n.OverdueJobs)
		}
		book = listenTo(r.Scheduler)
		book.want(t, "later v1 01:00:00 +21m0s")
		again := listenTo(r.Scheduler) // a moment later
		again.want(t, "later v1 01:00:00 +21m0s")

		crashed := r.Crash()
		book = listenTo(crashed.Scheduler)
		book.want(t, "later v1 01:00:00 +21m0s") // the note of the last orderly stop knows of the other one
		crashed.Stop()
	})
}

// Each listener hears of each breach once: also of one that stands when it begins,
// whoever has heard of it before, and not of one that is over.
func TestOverdueListeners(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustHandleAs("good", rig.Succeed)
		put := func(id string, within time.Duration) {
			r.MustPut(chronos.Job{ID: id, Schedule: chronos.Every(time.Minute), SucceedWithin: within})
		}
		put("b", 10*time.Minute)
		put("a", 20*time.Minute)
		put("over", 10*time.Minute)
		r.Start()
		r.AdvanceTo("00:15:00") // nobody listens
		one := listenTo(r.Scheduler)
		two := listenTo(r.Scheduler)
		both := func(want ...string) {
			t.Helper()
			one.want(t, want...)
			two.want(t, want...)
		}
		both("b v1 00:10:00 +5m0s", "over v1 00:10:00 +5m0s")
		r.MustPut(chronos.Job{ID: "over", Schedule: chronos.Every(time.Minute), SucceedWithin: 10 * time.Minute, Handler: "good"})
		r.AdvanceTo("00:20:01")
		both("b v1 00:10:00 +5m0s", "over v1 00:10:00 +5m0s", "a v1 00:20:00")
		r.AdvanceTo("00:30:00")
		three := listenTo(r.Scheduler)
		three.want(t, "b v1 00:10:00 +20m0s", "a v1 00:20:00 +10m0s")
		r.AdvanceTo("00:31:00")
		put("b", 5*time.Minute)
		r.AdvanceTo("00:40:00")
		both("b v1 00:10:00 +5m0s", "over v1 00:10:00 +5m0s", "a v1 00:20:00", "b v2 00:36:00")
		three.want(t, "b v1 00:10:00 +20m0s", "a v1 00:20:00 +10m0s", "b v2 00:36:00")
	})
}

// A success while the node was away is no alarm, whether it knows of it or not; and
// the past of a backup is none.
func TestOverdueRestore(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), SucceedWithin: 10 * time.Minute})
		r.MustPut(chronos.Job{ID: "paused", Schedule: chronos.Every(time.Minute), SucceedWithin: 10 * time.Minute})
		r.Start()
		r.AdvanceTo("00:01:30")
		r.Must(r.Pause(r.Ctx, "paused", ""))
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.Stop()
		r.AdvanceTo("2 00:00:00")
		r.Open()
		book := listenTo(r.Scheduler)
		r.Must(r.Restore(r.Ctx, &file))
		wantOverdue(r, "job", false)
		r.AdvanceTo("2 00:09:00") // nothing runs
		book.want(t)
		r.AdvanceTo("2 00:20:00")
		book.want(t, "job v1 2000-01-02 00:10:00")
	})
}

// Status names so many and counts all; who listens hears of each.
func TestOverdueMany(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var jobs []chronos.Job
		for i := range 300 {
			jobs = append(jobs, chronos.Job{
				ID: fmt.Sprintf("job-%03d", i), Handler: "h", SucceedWithin: time.Hour - time.Duration(i)*time.Second,
			})
		}
		if _, err := r.PutAll(r.Ctx, jobs); err != nil {
			t.Fatal(err)
		}
		book := listenTo(r.Scheduler)
		r.AdvanceTo("02:00:00")
		n := r.Status()
		if n.Overdue != 300 || len(n.OverdueJobs) != 100 || n.OverdueJobs[0] != "job-299" || n.OverdueJobs[99] != "job-200" {
			t.Errorf("%d, %v", n.Overdue, n.OverdueJobs)
		}
		synctest.Wait()
		book.mu.Lock()
		defer book.mu.Unlock()
		if len(book.lines) != 300 || book.lines[0] != "job-299 v1 00:55:01" || book.lines[299] != "job-000 v1 01:00:00" {
			t.Errorf("%d alarms, first %v", len(book.lines), book.lines[:1])
		}
	})
}

func TestOverdueField(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, d := range []time.Duration{-1, 200 * 365 * 24 * time.Hour} {
			_, err := r.Put(r.Ctx, chronos.Job{ID: "job", Handler: "h", SucceedWithin: d})
			rig.WantField(t, err, "Job.SucceedWithin")
		}
		if got := r.MustPut(chronos.Job{SucceedWithin: time.Hour}); got.SucceedWithin != time.Hour {
			t.Errorf("stored as %v", got.SucceedWithin)
		}
	})
}

// listenAll listens on every node.
func listenAll(c *rig.Cluster) map[string]*alarmBook {
	out := map[string]*alarmBook{}
	for name, s := range c.Nodes {
		out[name] = listenTo(s)
	}
	return out
}

// Each node reports it once, at the same instant, whoever leads and also when nobody can.
func TestClusterOverdue(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		books := listenAll(c)
		c.MustPut(chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second), SucceedWithin: time.Minute},
			chronos.Job{ID: "stops", Handler: "nobody", Schedule: chronos.Every(time.Second), SucceedWithin: 30 * time.Second})
		time.Sleep(40 * time.Second)
		want := "stops v1 " + rig.ClockText(getJob(c, "stops").State.CreatedAt.Add(30*time.Second))
		for _, b := range books {
			b.want(t, want)
		}
		// Without a majority nothing is committed any more, and both jobs are overdue.
		stay := "a"
		for _, name := range c.Names {
			if name != stay {
				c.Kill(name)
			}
		}
		time.Sleep(2 * time.Minute)
		st := c.Nodes[stay].Status()
		if st.Leader != "" || st.Overdue != 2 {
			t.Errorf("led by %q, %d overdue", st.Leader, st.Overdue)
		}
		job, err := c.Nodes[stay].Get(t.Context(), "job")
		if err != nil {
			t.Fatal(err)
		}
		books[stay].want(t, want, "job v1 "+rig.ClockText(job.State.LastSuccess.Add(time.Minute))+" +5s") // a lease later
	})
}

// A node that was cut off, or was not there, and has not applied the successes of
// meanwhile says nothing before it has.
func TestClusterOverdueBehind(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second), SucceedWithin: 20 * time.Second})
		time.Sleep(5 * time.Second)
		gone := c.Follower()
		c.Kill(gone)
		time.Sleep(testlong.Size(time.Minute, 10*time.Minute))
		c.Open(gone)
		c.Run(gone, "h")
		books := listenAll(c)
		time.Sleep(time.Minute)
		for name, b := range books {
			b.want(t)
			if n := c.Nodes[name].Status().Overdue; n != 0 {
				t.Errorf("%s: %d overdue", name, n)
			}
		}
		// One that is back within a lease has nothing to say, although the time that it
		// knew of had passed.
		for range testlong.Size(1, 3) {
			c.Net.Isolate("addr-" + gone)
			time.Sleep(22 * time.Second)
			c.Net.Join("addr-" + gone)
			time.Sleep(20 * time.Second)
			books[gone].want(t)
		}
		// One that is cut off goes by what it knows, after a lease; and no longer than
		// until it is back.
		c.Net.Isolate("addr-" + gone)
		time.Sleep(time.Minute)
		if n := c.Nodes[gone].Status().Overdue; n != 1 {
			t.Errorf("cut off: %d overdue", n)
		}
		c.Net.Join("addr-" + gone)
		time.Sleep(20 * time.Second)
		if n := c.Nodes[gone].Status().Overdue; n != 0 {
			t.Errorf("back: %d overdue", n)
		}
	})
}

func getJob(c *rig.Cluster, job string) chronos.Job {
	c.T.Helper()
	j, err := c.LeaderNode().Get(c.T.Context(), job)
	if err != nil {
		c.T.Fatal(err)
	}
	return j
}

// A node that is no member any more hears of no success, and has nothing to say of jobs.
func TestClusterOverdueRemoved(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second), SucceedWithin: 20 * time.Second})
		time.Sleep(5 * time.Second)
		gone := c.Follower()
		book := listenTo(c.Nodes[gone])
		if err := c.Nodes[c.Leader()].RemoveMember(t.Context(), gone); err != nil {
			t.Fatal(err)
		}
		time.Sleep(testlong.Size(time.Minute, 10*time.Minute))
		st := c.Nodes[gone].Status()
		book.want(t)
		if st.Overdue != 0 {
			t.Errorf("%d overdue", st.Overdue)
		}
	})
}
