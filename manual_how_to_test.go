package chronos_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// These tests run the code of docs/how-to.md, which is in example_how_to_test.go and example_in_batches_test.go. They also
// make the mistakes of which the page warns. They begin on Saturday, 1 January 2000.

// trial is a program that tries one answer.
type trial struct {
	*chronostest.Kit
	*testing.T
	ctx context.Context

	mu   sync.Mutex
	seen []string // what handlers have noted, in order
}

func try(t *testing.T, name string, play func(*trial)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { play(&trial{T: t, ctx: t.Context()}) })
	})
}

func (p *trial) start(define func(*chronos.Scheduler)) {
	p.Kit = chronostest.New(p.T, chronostest.Options{Define: define})
}

func (p *trial) startOnDisk(define func(*chronos.Scheduler)) {
	p.Kit = chronostest.New(p.T, chronostest.Options{Define: define, OnDisk: true})
}

func (p *trial) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *trial) note(what ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen = append(p.seen, what...)
}

// after lets time pass, and returns and forgets the notes.
func (p *trial) after(d time.Duration) []string {
	p.Advance(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	seen := p.seen
	p.seen = nil
	return seen
}

func (p *trial) want(d time.Duration, want ...string) {
	p.Helper()
	if got := p.after(d); !slices.Equal(got, want) {
		p.Errorf("handlers noted %q, want %q", got, want)
	}
}

func (p *trial) wantCount(q chronos.Query, want int) {
	p.Helper()
	if n, err := p.Scheduler().CountExecutions(p.ctx, q); n != want || err != nil {
		p.Errorf("job %s has %d executions in the stage %s, want %d: %v", q.Job, n, q.Stage, want, err)
	}
}

func (p *trial) send(_ context.Context, m Letter) error { p.note(m.To); return nil }

// worker defines a job whose items note the job's ID, and then take d.
func (p *trial) worker(s *chronos.Scheduler, job chronos.Job, d time.Duration) {
	chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
		p.note(job.ID)
		return rig.Busy(d)(ctx, x)
	})
}

// fill enqueues n items, which it spreads over some groups, or over none.
func (p *trial) fill(job string, n, groups int) {
	p.Helper()
	requests := make([]chronos.TriggerRequest, n)
	for i := range requests {
		if groups > 0 {
			requests[i].Group = "lane/" + strconv.Itoa(i%groups)
		}
	}
	p.must(errorOf(p.Scheduler().TriggerAll(p.ctx, job, requests)))
}

func countOf(notes []string, what string) int {
	return len(slices.DeleteFunc(slices.Clone(notes), func(note string) bool { return note != what }))
}

func TestHowToBegin(t *testing.T) {
	try(t, "a schedule and a queue", func(p *trial) {
		report := func(context.Context) error { p.note(time.Now().UTC().Format("Mon 15:04")); return nil }
		p.start(func(s *chronos.Scheduler) { p.must(reportAndMail(p.ctx, s, report, p.send, Letter{"ada"})) })
		p.want(3*oneDay, "ada", "Mon 08:00")
	})
	try(t, "Define in place of Queue changes nothing", func(p *trial) {
		define := func(s *chronos.Scheduler) { chronos.Queue(s, "mail", p.send) }
		p.startOnDisk(func(s *chronos.Scheduler) { define(s) })
		p.Stop("node-1")
		define = func(s *chronos.Scheduler) { queueWithOptions(s, p.send) }
		p.Restart("node-1")
		if changes := p.Changes("mail"); len(changes) != 1 {
			p.Errorf("the changes are %+v", changes)
		}
	})
	try(t, "a delayed item", func(p *trial) {
		var mail *chronos.TypedJob[Letter]
		p.start(func(s *chronos.Scheduler) { mail = queueWithOptions(s, p.send) })
		p.must(errorOf(sendTomorrow(p.ctx, mail, Letter{"ada"}, "1")))
		p.want(oneDay - time.Second)
		p.want(time.Second, "ada")
	})
}

// The page's tables give these answers without a snippet.
func TestHowToShortAnswers(t *testing.T) {
	try(t, "run a job by hand", func(p *trial) {
		p.start(func(s *chronos.Scheduler) {
			s.Func("report", chronos.Cron("0 9 * * *"), func(context.Context) error { time.Sleep(time.Second); return nil })
		})
		for _, skipped := range []bool{false, true} {
			x, err := p.Scheduler().Trigger(p.ctx, "report", chronos.TriggerRequest{})
			if err != nil || (x.Status == chronos.StatusSkipped) != skipped {
				p.Errorf("the item is %s: %v", x.Status, err)
			}
		}
		p.Advance(time.Minute)
	})
	try(t, "Define alone neither retries nor runs items side by side", func(p *trial) {
		p.start(func(s *chronos.Scheduler) {
			chronos.Define(s, chronos.Job{ID: "mail"}, func(context.Context, chronos.Execution, struct{}) error {
				p.note("mail")
				time.Sleep(time.Minute)
				return rig.ErrBoom
			})
		})
		p.fill("mail", 2, 0)
		p.want(time.Second, "mail")
		p.want(time.Hour, "mail")
	})
	try(t, "a Rate without a Key is refused", func(p *trial) {
		p.start(func(*chronos.Scheduler) {})
		_, err := p.Scheduler().Put(p.ctx, chronos.Job{ID: "mail", Handler: "mail", Concurrency: chronos.Concurrency{Rate: 1}})
		if !errors.Is(err, chronos.ErrInvalid) {
			p.Errorf("Put returned %v", err)
		}
	})
	try(t, "empty a queue", func(p *trial) {
		p.start(func(s *chronos.Scheduler) { p.worker(s, chronos.Job{ID: "mail", Parallel: 1}, time.Minute) })
		p.fill("mail", 5, 0)
		p.want(time.Second, "mail")
		p.must(errorOf(p.Scheduler().CancelAll(p.ctx, chronos.Query{Job: "mail", Status: []chronos.Status{chronos.StatusPending}})))
		p.want(time.Hour)
		p.wantCount(chronos.Query{Job: "mail", Stage: chronos.StageSucceeded}, 1)
	})
}

func TestHowToSkipHolidays(t *testing.T) {
	for _, c := range []struct{ after, want string }{
		{"2026-12-25", "2026-12-28"}, {"2027-01-01", "2027-01-04"}, {"2027-03-26", "2027-03-29"}, {"2029-03-26", "2029-03-26"},
	} {
		after, _ := time.Parse(time.DateOnly, c.after)
		if next, _ := skipHolidays().Next(after); next.Format(time.DateOnly) != c.want {
			t.Errorf("after %s, the job is due at %s, want %s", c.after, next, c.want)
		}
	}
	if err := chronos.Cron("0 9 * * MON-FRI; holidays=01-01").Err(); !errors.Is(err, chronos.ErrInvalid) {
		t.Errorf("holidays alone: %v", err)
	}
}

func TestHowToRemindThreeTimes(t *testing.T) {
	const week = 7 * oneDay
	begin := func(p *trial) {
		remind := func(_ context.Context, _ chronos.Execution, id string) error { p.note(id); return nil }
		p.start(func(s *chronos.Scheduler) { p.must(remindThreeTimes(p.ctx, s, remind, "1", time.Now().Add(oneDay))) })
		p.want(2*oneDay, "1")
	}
	schedule := func(p *trial, group string) {
		weekly := chronos.Every(week).StartingAt(time.Now().Add(oneDay))
		p.must(errorOf(p.Scheduler().Schedule(p.ctx, "remind", group, weekly, []byte(`"2"`))))
	}
	try(t, "each invoice has its own count", func(p *trial) {
		begin(p)
		schedule(p, "invoice/2")
		p.want(4*week, "2", "1", "2", "1", "2")
	})
	try(t, "only Unschedule restarts the count of a group", func(p *trial) {
		begin(p)
		p.want(3*week, "1", "1")
		schedule(p, "invoice/1")
		p.want(week)
		p.must(p.Scheduler().Unschedule(p.ctx, "remind", "invoice/1"))
		schedule(p, "invoice/1")
		p.want(4*week, "2", "2", "2")
	})
	try(t, "paid", func(p *trial) {
		begin(p)
		p.must(p.Scheduler().EndGroup(p.ctx, "remind", "invoice/1"))
		p.want(2 * week)
	})
}

func TestHowToSendOnlyByDay(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for enqueued, sent := range map[string]string{
		"01-01 07:59": "01-01 08:00", "01-01 08:00": "01-01 08:00", "01-01 21:59": "01-01 21:59", "01-01 22:00": "01-02 08:00",
		"01-02 00:00": "01-02 08:00", "03-25 23:00": "03-26 08:00", "10-28 22:00": "10-29 08:00", // the clock changes twice
	} {
		try(t, enqueued, func(p *trial) {
			start, err := time.ParseInLocation("2006-01-02 15:04", "2000-"+enqueued, berlin)
			p.must(err)
			var enqueue func(context.Context, Letter) error
			p.Kit = chronostest.New(p.T, chronostest.Options{Start: start, Define: func(s *chronos.Scheduler) {
				enqueue = defineDaytimeMail(s, berlin, func(context.Context, Letter) error {
					p.note(time.Now().In(berlin).Format("01-02 15:04"))
					return nil
				})
			}})
			p.must(enqueue(p.ctx, Letter{}))
			p.want(12*time.Hour, sent)
			if x := p.Executions("mail")[0]; x.Attempt != 1 {
				p.Errorf("the handler was called %d times", x.Attempt)
			}
		})
	}
	try(t, "a retry that reaches the night", func(p *trial) {
		var enqueue func(context.Context, Letter) error
		p.Kit = chronostest.New(p.T, chronostest.Options{Start: time.Date(2000, 1, 1, 21, 0, 0, 0, berlin), Define: func(s *chronos.Scheduler) {
			enqueue = defineDaytimeMail(s, berlin, func(context.Context, Letter) error {
				p.note(time.Now().In(berlin).Format("15:04"))
				return chronos.RetryAfter(2*time.Hour, rig.ErrBoom)
			})
		}})
		p.must(enqueue(p.ctx, Letter{}))
		p.want(12*time.Hour, "21:00", "08:00")
	})
}

func TestHowToWaitOutA429(t *testing.T) {
	try(t, "a snooze and a rate", func(p *trial) {
		var mail *chronos.TypedJob[Letter]
		reopens := time.Now().Add(10 * time.Minute)
		p.start(func(s *chronos.Scheduler) {
			withoutRetries := chronos.Job{ID: "mail", Parallel: 10}
			mail = respectRateLimit(s, withoutRetries, func(context.Context, Letter) (time.Duration, error) {
				p.note("call")
				if wait := time.Until(reopens); wait > 0 {
					return wait, errors.New("status 429")
				}
				return 0, nil
			})
		})
		p.must(errorOf(mail.TriggerAll(p.ctx, make([]Letter, 150), nil)))
		p.want(50*time.Second, times(100, "call")...)
		p.want(9*time.Minute, times(50, "call")...)
		p.want(5*time.Minute, times(150, "call")...)
		p.wantCount(chronos.Query{Job: "mail", Stage: chronos.StageSucceeded}, 150)
	})
	try(t, "a pause skips ordinary due times", func(p *trial) {
		p.start(func(s *chronos.Scheduler) { p.worker(s, chronos.Job{ID: "mail"}, 0) })
		s := p.Scheduler()
		due, err := s.Schedule(p.ctx, "mail", "customer/1", chronos.Cron("5 0 * * *"), nil)
		p.must(err)
		p.must(s.PauseWith(p.ctx, "mail", chronos.PauseOptions{Until: time.Now().Add(10 * time.Minute)}))
		p.want(time.Hour)
		p.AssertStatus("mail", due, chronos.StatusSkipped, chronos.ReasonPaused)
		p.want(oneDay, "mail")
	})
}

func TestHowToLetUrgentItemsGoFirst(t *testing.T) {
	// overtaken returns how many newsletters start before the last of 150 login mails, which come half a minute later.
	overtaken := func(p *trial, login, news chronos.Job) int {
		p.start(func(s *chronos.Scheduler) {
			p.worker(s, login, 300*time.Millisecond)
			p.worker(s, news, 300*time.Millisecond)
		})
		p.fill("news", 600, 0)
		p.after(30 * time.Second)
		p.fill("login", 150, 0)
		started := p.after(10 * time.Minute)
		if n := countOf(started, "login"); n != 150 {
			p.Fatalf("%d login mails were sent", n)
		}
		for started[len(started)-1] == "news" {
			started = started[:len(started)-1]
		}
		return countOf(started, "news")
	}
	for name, c := range map[string]struct {
		change     func(login, news *chronos.Job)
		urgentWins bool
	}{
		"as shown": {func(_, _ *chronos.Job) {}, true},
		"without a Limit": {func(login, news *chronos.Job) {
			login.Concurrency.Limit, news.Concurrency.Limit = 0, 0
		}, false},
		"with a Parallel below the Limit":       {func(login, _ *chronos.Job) { login.Parallel = 2 }, false},
		"with a Parallel as large as the Limit": {func(login, _ *chronos.Job) { login.Parallel = 4 }, true},
		"with a Parallel as large as the Rate": {func(login, news *chronos.Job) {
			login.Concurrency.Limit, news.Concurrency.Limit, login.Parallel = 0, 0, 100
		}, true},
	} {
		try(t, name, func(p *trial) {
			login, news := urgentFirst()
			c.change(&login, &news)
			if n := overtaken(p, login, news); (n == 0) != c.urgentWins {
				p.Errorf("%d newsletters went first", n)
			}
		})
	}
}

func TestHowToShareWorkers(t *testing.T) {
	// An item takes a second on average, so eight workers start 160 in 20 seconds.
	for name, c := range map[string]struct {
		exports, resizeGroups, exportGroups int
		parallel                            int // in place of the page's
		wantResizes                         int
	}{
		"a job alone gets all workers":    {0, 0, 0, 0, 160},
		"so does one group":               {0, 1, 0, 0, 160},
		"two busy jobs take turns":        {200, 0, 0, 0, 80},
		"one group against three":         {200, 1, 3, 0, 40},
		"no group against three":          {200, 0, 3, 0, 40},
		"one group against seven":         {200, 1, 7, 0, 20},
		"a small Parallel evens that out": {200, 1, 7, 8, 44},
	} {
		try(t, name, func(p *trial) {
			var calls atomic.Int64
			resize, export := shareWorkers()
			if c.parallel > 0 {
				resize.Parallel, export.Parallel = c.parallel, c.parallel
			}
			p.start(func(s *chronos.Scheduler) {
				for _, job := range []chronos.Job{resize, export} {
					chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
						p.note(job.ID)
						return rig.Busy(time.Duration(500+calls.Add(617)%1000)*time.Millisecond)(ctx, x)
					})
				}
			})
			p.fill("resize", 200, c.resizeGroups)
			p.after(time.Second / 2)
			if c.exports > 0 {
				p.fill("export", c.exports, c.exportGroups)
			}
			p.after(2 * time.Second)
			started := p.after(20 * time.Second)
			near := func(n, want int) bool { return max(n-want, want-n) <= 6 }
			if n := countOf(started, "resize"); !near(len(started), 160) || !near(n, c.wantResizes) {
				p.Errorf("%d of %d items were resizes, want about %d of 160", n, len(started), c.wantResizes)
			}
		})
	}
}

func TestHowToChangeConcurrency(t *testing.T) {
	try(t, "at once, and until the next start", func(p *trial) {
		p.startOnDisk(func(s *chronos.Scheduler) {
			chronos.Queue(s, "mail", func(ctx context.Context, _ struct{}) error {
				p.note("mail")
				return rig.Busy(time.Minute)(ctx, chronos.Execution{})
			})
		})
		p.fill("mail", 100, 0)
		p.want(time.Second, times(10, "mail")...)
		p.must(setParallel(p.ctx, p.Scheduler()))
		p.want(time.Second, times(40, "mail")...)
		p.Stop("node-1")
		p.Restart("node-1")
		p.want(30*time.Second, times(10, "mail")...)
	})
}

func TestHowToCancelACustomersWork(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(context.Context, *chronos.Scheduler) error
		want []string
	}{
		"EndGroup": {func(ctx context.Context, s *chronos.Scheduler) error { return endCustomer(ctx, s, "1") }, []string{"bob"}},
		"Erase": {func(ctx context.Context, s *chronos.Scheduler) error {
			return errorOf(s.Erase(ctx, "customer/1"))
		}, []string{"bob"}},
		"CancelAll leaves the schedule": {func(ctx context.Context, s *chronos.Scheduler) error {
			return errorOf(s.CancelAll(ctx, chronos.Query{Group: "customer/1"}))
		}, []string{"digest", "bob"}},
	} {
		try(t, name, func(p *trial) {
			p.start(func(s *chronos.Scheduler) {
				mail, digest := chronos.Queue(s, "mail", p.send), chronos.Queue(s, "digest", p.send)
				p.must(errorOf(sendTomorrow(p.ctx, mail, Letter{"ada"}, "1")))
				p.must(errorOf(sendTomorrow(p.ctx, mail, Letter{"bob"}, "2")))
				p.must(errorOf(digest.Schedule(p.ctx, "customer/1", chronos.Cron("0 9 * * *"), Letter{"digest"})))
			})
			p.must(c.end(p.ctx, p.Scheduler()))
			p.want(25*time.Hour, c.want...)
		})
	}
}

func TestHowToDrainAndExit(t *testing.T) {
	// open returns a scheduler that does not run. Each mail takes a minute, and fails at first if it is to "flaky".
	open := func(p *trial) (*chronos.Scheduler, *chronos.TypedJob[Letter]) {
		s, err := chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
		p.must(err)
		p.Cleanup(func() { s.Close() })
		var failed sync.Once
		return s, chronos.Queue(s, "mail", func(ctx context.Context, m Letter) (err error) {
			if m.To == "flaky" {
				failed.Do(func() { err = chronos.RetryAfter(10*time.Minute, rig.ErrBoom) })
			}
			if err = errors.Join(err, rig.Busy(time.Minute)(ctx, chronos.Execution{})); err == nil {
				p.note(m.To)
			}
			return err
		})
	}
	try(t, "a backlog, a retry, and items that were for later", func(p *trial) {
		s, mail := open(p)
		p.must(errorOf(sendTomorrow(p.ctx, mail, Letter{"due"}, "1")))
		time.Sleep(25 * time.Hour)
		p.must(errorOf(sendTomorrow(p.ctx, mail, Letter{"later"}, "2")))
		p.must(errorOf(mail.TriggerAll(p.ctx, append(make([]Letter, 25), Letter{"flaky"}), nil)))
		p.must(runUntilEmpty(p.ctx, s))
		if len(p.seen) != 27 || !slices.Contains(p.seen, "due") || !slices.Contains(p.seen, "flaky") {
			p.Errorf("sent %q", p.seen)
		}
		if n, err := s.CountExecutions(p.ctx, chronos.Query{Stage: chronos.StageWaiting}); n != 1 || err != nil {
			p.Errorf("%d items wait, want the one for tomorrow: %v", n, err)
		}
	})
	try(t, "nothing to do", func(p *trial) {
		s, _ := open(p)
		p.must(runUntilEmpty(p.ctx, s))
	})
	try(t, "a paused job, until the context ends", func(p *trial) {
		s, mail := open(p)
		p.must(mail.Enqueue(p.ctx, Letter{}))
		p.must(s.Pause(p.ctx, "mail", ""))
		ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
		defer cancel()
		p.must(runUntilEmpty(ctx, s))
		if ctx.Err() == nil {
			p.Error("the run has ended early")
		}
		time.Sleep(time.Second) // for the goroutine that polls
	})
}

func TestHowToSendDigests(t *testing.T) {
	try(t, "an hour after the first event", func(p *trial) {
		p.start(func(s *chronos.Scheduler) {
			p.must(enqueueDigests(p.ctx, s, func(_ context.Context, items []*chronos.Item[Note]) error {
				p.note(items[0].Execution.Group)
				return nil
			}, Note{}, "7"))
		})
		p.want(59 * time.Minute)
		p.want(2*time.Minute, "customer/7")
	})
}
