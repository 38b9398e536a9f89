package executions

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// customers returns n jobs like j, with IDs of their own.
func customers(n int, j chronos.Job) []chronos.Job {
	jobs := make([]chronos.Job, n)
	for i := range jobs {
		j.ID, j.Handler = fmt.Sprintf("customer/%05d", i), "h"
		jobs[i] = j
	}
	return jobs
}

// slowWrites lets each write to the log take as long as the result says. Work takes no time on a fake clock, so
// this is what makes a crowd last.
func slowWrites(t *testing.T) *atomic.Int64 {
	delay := new(atomic.Int64)
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.LogWrite = func() error {
			time.Sleep(time.Duration(delay.Load()))
			return nil
		}
	})
	return delay
}

// startsOf returns when the jobs with a prefix have started, and the most that one was late.
func startsOf(r *rig.Node, prefix string) (starts []time.Time, latest time.Duration) {
	times := r.CallTimes()
	for i, x := range r.Calls()[:len(times)] {
		if strings.HasPrefix(x.Job, prefix) {
			starts, latest = append(starts, times[i]), max(latest, times[i].Sub(x.Due))
		}
	}
	return starts, latest
}

// A crowd that takes the planner many seconds misses nothing, and neither do the jobs beside it.
func TestCrowdIsNoOutage(t *testing.T) {
	t.Parallel()
	const crowd, write = 9_000, 800 * time.Millisecond
	delay := slowWrites(t)
	var log rig.SafeBuffer
	rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		_, err := r.PutAll(r.Ctx, append(customers(crowd, chronos.Job{Schedule: chronos.Cron("1 0 * * *"), Misfire: chronos.MisfireSkip}),
			chronos.Job{ID: "important", Handler: "h", Schedule: chronos.Cron("1 0 * * *"), Priority: 1},
			chronos.Job{ID: "often", Handler: "h", Schedule: chronos.Every(5 * time.Second), Misfire: chronos.MisfireSkip, Overlap: chronos.OverlapAllowAll},
			chronos.Job{ID: "exclusive", Handler: "h", Schedule: chronos.Every(10 * time.Second), Misfire: chronos.MisfireSkip},
		))
		r.Must(err)
		r.Start()
		r.AdvanceTo("00:00:58")
		delay.Store(int64(write))
		r.AdvanceTo("00:01:05")
		if behind := r.Status().Behind; behind < 4*time.Second || behind > 5*time.Second {
			t.Errorf("five seconds into the crowd, the status is %v behind", behind)
		}
		r.AdvanceTo("00:02:01")
		delay.Store(0)
		if starts, latest := startsOf(r, "customer/"); len(starts) != crowd || latest < 12*time.Second {
			t.Errorf("%d of %d started, the last %v late", len(starts), crowd, latest)
		}
		if starts, latest := startsOf(r, "important"); len(starts) != 1 || latest > time.Second {
			t.Errorf("the higher priority started %d times, %v late", len(starts), latest)
		}
		// A job waits for the planner's current pass and for its own. Each has three entries, of up to two writes.
		const twoPasses = 2 * 3 * 2 * write
		for job, want := range map[string]int{"often": 24, "exclusive": 12} {
			if starts, latest := startsOf(r, job); len(starts) != want || latest > twoPasses {
				t.Errorf("%s started %d of %d times, at most %v late: %q", job, len(starts), want, latest, r.LedgerText(job))
			}
		}
		for message, want := range map[string]int{"overloaded": 1, "caught up with": 1, "running late": 0} {
			if got := strings.Count(log.String(), message); got != want {
				t.Errorf("the log says %q %d times, want %d", message, got, want)
			}
		}
	})
}

// While the log is so slow that a job is due again before its turn, its newest due time runs under each policy.
func TestBehindByMoreThanPeriod(t *testing.T) {
	t.Parallel()
	for _, misfire := range []chronos.Misfire{chronos.MisfireSkip, chronos.MisfireLatest, chronos.MisfireEarliest, chronos.MisfireAll} {
		t.Run(string(misfire), func(t *testing.T) {
			delay := slowWrites(t)
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Succeed)
				r.MustPut(chronos.Job{ID: "other", Handler: "h", Schedule: chronos.At(rig.At("00:00:09"))})
				r.MustPut(chronos.Job{ID: "j", Handler: "h", Schedule: chronos.Every(time.Second).From(rig.At("00:00:10")).Until(rig.At("00:00:12")), Misfire: misfire})
				r.Start()
				r.AdvanceTo("00:00:08")
				delay.Store(int64(4500 * time.Millisecond))
				r.AdvanceTo("00:00:09")
				delay.Store(0)
				r.AdvanceTo("00:00:20")
				want := 2
				if misfire == chronos.MisfireAll { // the older ones run, too
					want = 4
				}
				if calls := r.Calls(); len(calls) != want || !slices.ContainsFunc(calls, func(x chronos.Execution) bool { return x.Due.Equal(rig.At("00:00:12")) }) {
					t.Errorf("the ledger is %q", r.LedgerText("j"))
				}
			})
		})
	}
}

// A crowd that waits for capacity for minutes keeps nobody else waiting, although all have one handler.
func TestCrowdWaitsForCapacity(t *testing.T) {
	t.Parallel()
	const crowd = 1_000
	rig.InMemory(t, chronos.Options{Concurrency: 6}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if strings.HasPrefix(x.Job, "customer/") {
				return rig.Busy(900*time.Millisecond)(ctx, x)
			}
			return nil
		})
		_, err := r.PutAll(r.Ctx, append(customers(crowd, chronos.Job{Schedule: chronos.Cron("10 0 0 * * *")}),
			chronos.Job{ID: "important", Handler: "h", Schedule: chronos.Cron("2 0 * * *"), Priority: 1},
			chronos.Job{ID: "often", Handler: "h", Schedule: chronos.Every(time.Second)},
			chronos.Job{ID: "unimportant", Handler: "h", Schedule: chronos.Cron("2 0 * * *"), Priority: -1},
			chronos.Job{ID: "triggered", Handler: "h"},
		))
		r.Must(err)
		r.Start()
		r.AdvanceTo("00:02:00")
		r.MustTrigger("triggered", chronos.TriggerRequest{})
		if waiting := r.Status().Waiting; len(waiting) != 1 || waiting[0].Handler != "h" || !waiting[0].Since.Equal(rig.At("00:00:10")) {
			t.Errorf("the status has %+v waiting", waiting)
		}
		r.AdvanceTo("00:02:10")
		for job, want := range map[string]int{"important": 1, "often": 129, "triggered": 1} {
			if starts, latest := startsOf(r, job); len(starts) < want || latest > time.Second {
				t.Errorf("%s started %d of %d times, at most %v late", job, len(starts), want, latest)
			}
		}
		if starts, _ := startsOf(r, "unimportant"); len(starts) > 0 {
			t.Error("a lower priority has passed the crowd")
		}
		r.AdvanceTo("00:05:00")
		if starts, _ := startsOf(r, "customer/"); len(starts) != crowd {
			t.Errorf("%d of %d started", len(starts), crowd)
		}
	})
}

// Jobs with ten minutes of jitter are due at 00:10. An outage neither discards the jitter, nor misses a start
// that lies ahead.
func TestJitterAcrossOutage(t *testing.T) {
	t.Parallel()
	const crowd = 100
	for _, c := range []struct {
		name, from, to string
		job            chronos.Job
		least, most    int // starts
	}{
		{"across the due time", "00:09:50", "00:10:03", chronos.Job{Misfire: chronos.MisfireSkip}, 97, crowd},
		{"across all starts", "00:09:50", "00:30:00", chronos.Job{}, crowd, crowd},
		{"while they wait", "00:10:00", "00:30:00", chronos.Job{}, crowd, crowd},
		{"half of them skipped", "00:09:50", "00:15:00", chronos.Job{Misfire: chronos.MisfireSkip}, 35, 65},
		{"half of them skipped while they wait", "00:10:00", "00:15:00", chronos.Job{Misfire: chronos.MisfireSkip}, 35, 65},
		{"deadline", "00:09:50", "00:15:00", chronos.Job{StartDeadline: time.Second}, 35, 65},
		{"deadline while they wait", "00:10:00", "00:15:00", chronos.Job{StartDeadline: time.Second}, 35, 65},
	} {
		t.Run(c.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Succeed)
				c.job.Schedule = chronos.Cron("10 0 * * *").Jitter(10 * time.Minute)
				_, err := r.PutAll(r.Ctx, customers(crowd, c.job))
				r.Must(err)
				r.Start()
				r.AdvanceTo(c.from)
				r.StopRun()
				r.AdvanceTo(c.to)
				r.Start()
				r.AdvanceTo("00:41:00")
				starts, _ := startsOf(r, "customer/")
				if len(starts) < c.least || len(starts) > c.most {
					t.Errorf("%d started, want %d to %d", len(starts), c.least, c.most)
				}
				perSecond := map[int64]int{}
				for _, at := range starts {
					if perSecond[at.Unix()]++; perSecond[at.Unix()] == 6 {
						t.Errorf("more than five started at %s", rig.ClockText(at))
					}
				}
			})
		})
	}
}

// Of a crowd that exceeds the capacity, few enter the queue ahead of their time. From the due time on, a backlog has
// records, and all that were held back run, also after an outage.
func TestCrowdEntersQueueWhenDue(t *testing.T) {
	t.Parallel()
	const crowd, capacity, queuedAhead = 2_000, 500, 1_000
	for _, outage := range []bool{false, true} {
		rig.InMemory(t, chronos.Options{Concurrency: capacity}, func(r *rig.Node) {
			wantWaiting := func(want int) {
				t.Helper()
				if waiting := r.Status().Waiting; len(waiting) != 1 || waiting[0].Count != want {
					t.Errorf("at %s, the status has %+v waiting, want %d", rig.ClockText(time.Now()), waiting, want)
				}
			}
			r.MustHandle(rig.Busy(time.Second))
			_, err := r.PutAll(r.Ctx, customers(crowd, chronos.Job{Schedule: chronos.Cron("1 0 * * *")}))
			r.Must(err)
			r.Start()
			r.AdvanceTo("00:00:59.9")
			wantWaiting(queuedAhead)
			if outage {
				r.StopRun()
				r.AdvanceTo("00:01:30")
				r.Start()
			} else {
				r.AdvanceTo("00:01:00.1")
				wantWaiting(crowd - capacity)
			}
			r.AdvanceTo("00:02:00")
			if starts, _ := startsOf(r, "customer/"); len(starts) != crowd {
				t.Errorf("%d of %d started", len(starts), crowd)
			}
		})
	}
}
