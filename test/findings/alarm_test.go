package findings

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// A mailer triggers items of "job", of which it has chosen some to fail.
type mailer struct {
	*troubles.Service
	sent, groups int
	timeout      time.Duration // of each item
}

func newMailer(s *troubles.Service, job chronos.Job) *mailer {
	s.MustHandle(failIf(func(x chronos.Execution) bool { return string(x.Payload) == "true" }))
	s.MustPut(job)
	return &mailer{Service: s}
}

// batch triggers n items at once, of which one in so many fails.
func (m *mailer) batch(n, oneIn int) {
	requests := make([]chronos.TriggerRequest, n)
	for i := range requests {
		m.sent++
		requests[i].Payload = strconv.AppendBool(nil, m.sent%oneIn == 0)
		requests[i].Timeout = m.timeout
		if m.groups > 0 {
			requests[i].Group = fmt.Sprint("g", m.sent%m.groups)
		}
	}
	_, err := m.TriggerAll(m.Ctx, "job", requests)
	m.Must(err)
}

// stream triggers ten items before each look, and looks every five minutes. It accepts anything for a "?".
func (m *mailer) stream(oneIn int, wanted string) {
	m.T.Helper()
	got := []byte(wanted)
	for i := range got {
		m.batch(10, oneIn)
		if seen := looks(m.Service, 1, 5*minute); got[i] != '?' {
			got[i] = seen[0]
		}
	}
	if string(got) != wanted {
		m.T.Errorf("while one in %d fails, the looks are\n%s, want\n%s", oneIn, got, wanted)
	}
}

// hours returns the looks of a stream for a letter of each hour.
func hours(letters string) (all string) {
	for _, letter := range letters {
		all += strings.Repeat(string(letter), 12)
	}
	return all
}

func retryEach(d time.Duration, attempts int) chronos.Retry {
	return chronos.Retry{MaxAttempts: attempts, Initial: d, Multiplier: 1, NoJitter: true}
}

func TestLosingAFifthOfTheItems(t *testing.T) {
	t.Parallel()
	for name, job := range map[string]chronos.Job{
		"short retries": {Parallel: 9, Retry: retryEach(4*minute, 3)},
		"long retries":  {Parallel: 9, Retry: retryEach(9*minute, 25)},
		"short history": {Parallel: 9, Retention: chronos.Retention{Age: 20 * minute}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				m := newMailer(s, job)
				m.stream(7, hours("?ll"))
				m.stream(5, hours("??cc"))
				m.stream(10, hours("?l"))
			})
		})
	}
}

func TestSlowFailures(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job        chronos.Job
		ownTimeout time.Duration
	}{
		"a late retry":      {job: chronos.Job{Parallel: 99, Retry: chronos.Retry{MaxAttempts: 2, Initial: hour, Max: hour, NoJitter: true}}},
		"a timeout":         {job: chronos.Job{Parallel: 99, Timeout: 40 * minute}},
		"their own timeout": {chronos.Job{Parallel: 99}, 40 * minute},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
					if string(x.Payload) == "true" {
						return cmp.Or(rig.Busy(2*max(c.job.Timeout, c.ownTimeout))(ctx, x), rig.ErrBoom)
					}
					return nil
				})
				s.MustPut(c.job)
				m := &mailer{Service: s, timeout: c.ownTimeout}
				m.stream(7, hours("??l"))
				m.stream(4, hours("??c"))
			})
		})
	}
}

// Of the items that do not fail, every second sleeps. So do those of the days before.
func TestSleepingWorkflowsCountAsWell(t *testing.T) {
	t.Parallel()
	for oneIn, wanted := range map[int]string{6: "lll", 4: "ccc"} {
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			var calls atomic.Int64
			s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
				switch {
				case string(x.Payload) == "true":
					return rig.ErrBoom
				case x.Due.Day() > 1 && calls.Add(1)%2 == 0:
					return nil
				}
				return chronos.Sleep(ctx, "trial", 100*hour)
			})
			s.MustPut(chronos.Job{Parallel: 50})
			m := &mailer{Service: s}
			m.batch(100, 8)
			wantLooks(s, 12*hour, "ll")
			m.batch(100, oneIn)
			wantLooks(s, hour, wanted)
		})
	}
}

func TestNewBatchIsNotOnItsWayToTimeOut(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if string(x.Payload) == "true" {
				return rig.ErrBoom
			}
			return rig.Busy(20*minute)(ctx, x)
		})
		s.MustPut(chronos.Job{Parallel: 20, Timeout: 30 * minute, Retry: retryEach(10*minute, 13)})
		m := &mailer{Service: s}
		m.batch(100, 10)
		s.Pass(23 * hour)
		m.batch(100, 1e6)
		wantLooks(s, 4*minute, "lll")
	})
}

func TestOutageOfAKindIsThatOfItsWorstJobs(t *testing.T) {
	play(t, func(s *troubles.Service) {
		m := newMailer(s, chronos.Job{Parallel: 9})
		s.MustPut(chronos.Job{ID: "other", Parallel: 9})
		failOther := func(n int) {
			for range n {
				s.MustTrigger("other", chronos.TriggerRequest{Payload: []byte("true")})
			}
			s.Pass(minute)
		}
		m.batch(5, 1)
		failOther(5)
		wantLooks(s, 2*hour, "c")
		m.batch(100, 10)
		s.Pass(2 * hour)
		m.batch(100, 100)
		failOther(30)
		if found := want(s.T, s.Scheduler, "failing other", "failing job"); found[1].Severity != chronos.SeverityWarning {
			t.Errorf("the findings are %+v", found)
		}
	})
}

func TestAlarmOutlastsTheLastOfSeveralRuns(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{Schedule: chronos.Every(hour), MaxRuns: 4})
		wantLooks(s, 61*minute, "llcccc")
	})
}

func TestSleepingJobsOfTheSameKindCountAsWell(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Job < "job10" {
				return rig.ErrBoom
			}
			return chronos.Sleep(ctx, "rest", hour)
		})
		for i := range 55 {
			s.MustPut(chronos.Job{ID: fmt.Sprintf("job%02d", i), Schedule: afterMidnight})
		}
		wantLooks(s, 10*minute, "l")
	})
}

func TestIdleJobOfTheSameKindHidesNoLoss(t *testing.T) {
	play(t, func(s *troubles.Service) {
		m := newMailer(s, chronos.Job{Parallel: 9, Retry: retryEach(10*minute, 3), Retention: chronos.Retention{Count: 10}})
		s.MustPut(chronos.Job{ID: "other"})
		m.stream(4, hours("?c"))
		s.MustTrigger("other", chronos.TriggerRequest{Payload: []byte("true")})
		s.Pass(minute)
		if found := s.Verdict(); !found[len(found)-1].OnList {
			t.Errorf("the findings are %+v", found)
		}
	})
}

func TestDismissedFailuresStayOutOfTheAlarm(t *testing.T) {
	play(t, func(s *troubles.Service) {
		m := newMailer(s, chronos.Job{Parallel: 9, Retention: chronos.Retention{Age: 2 * hour}})
		m.stream(10, hours("lll"))
		m.stream(1, "?ccc")
		_, err := s.DismissAll(s.Ctx, chronos.Query{Job: "job"})
		s.Must(err)
		m.stream(10, "l")
		s.MustHandleAs("flood", rig.Fail)
		s.MustPut(chronos.Job{ID: "flood", Handler: "flood", Parallel: 100})
		enqueue(s.Node, "flood", 3_000, 0)
		s.Pass(time.Second)
		m.batch(10, 10)
		s.Pass(time.Second)
		if found := s.Verdict(); len(found) != 2 || found[0].Severity != "critical" || !found[1].OnList {
			t.Errorf("the findings are %+v", found)
		}
	})
}

func TestFailedOneOffJobIsLikeAnItem(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00"))})
		wantLooks(s, 10*hour, "llw")
	})
}

func TestEarlyRedriveDoesNotHastenTheAlarm(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{Schedule: chronos.Cron("0 3 * * *")})
		s.Pass(3*hour + minute)
		_, err := s.RedriveAll(s.Ctx, chronos.Query{Job: "job"})
		s.Must(err)
		wantLooks(s, 45*minute, "llc")
	})
}

func TestLastingOverloadLeavesTheList(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Busy(40 * minute))
		s.MustPut(chronos.Job{Schedule: chronos.Every(30 * minute)})
		wantLooks(s, 10*hour, "llww")
	})
}

// Whatever its size and retries, a batch with few failures never raises the alarm, and one with many keeps it up.
func TestBatchesAreWeighedAsAWhole(t *testing.T) {
	t.Parallel()
	for n := range testlong.Size[uint64](3, 80) {
		rnd := rand.New(rand.NewPCG(testseed.Seed(t), n))
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			retry := chronos.Retry{MaxAttempts: 1 + rnd.IntN(6), Initial: time.Duration(1+rnd.IntN(10)) * minute}
			m := newMailer(s, chronos.Job{Parallel: 9, Retry: retry})
			m.batch(100+rnd.IntN(500), 7+rnd.IntN(10))
			for range 12 {
				if seen := looks(s, 3, 10*minute); strings.ContainsAny(seen, "cw") {
					t.Errorf("case %d: with few failures, the looks are %s", n, seen)
				}
				m.batch(1, 1e6)
			}
			s.Pass(12 * hour)
			m.batch(60+rnd.IntN(200), 2+rnd.IntN(2))
			s.Pass(20 * minute)
			wantLooks(s, 20*minute, hours("c"))
		})
	}
}

func TestRepairEndsTheAlarmAndTheLogReportsTheNext(t *testing.T) {
	t.Parallel()
	log, opts := withLog()
	troubles.Play(t, opts, func(s *troubles.Service) {
		m := newMailer(s, chronos.Job{Parallel: 9})
		m.stream(10, hours("l"))
		for range 2 {
			began := time.Now()
			m.stream(1, "?ccc")
			_, err := s.DismissAll(s.Ctx, chronos.Query{Job: "job", EndedFrom: began})
			s.Must(err)
			m.stream(10, hours("l"))
		}
	})
	if lines := linesAbout(log.String(), "failing"); lines != "listed begins listed begins listed" {
		t.Errorf("the log has %q", lines)
	}
}

// A look reads only some thousand records of each list.
func TestAlarmWeighsMoreThanALookReads(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	for name, retry := range map[string]chronos.Retry{"failed": {}, "retried": retryEach(50*minute, 9)} {
		for oneIn, wanted := range map[int]bool{4: true, 6: false} {
			t.Run(fmt.Sprint(name, oneIn), func(t *testing.T) {
				play(t, func(s *troubles.Service) {
					m := newMailer(s, chronos.Job{Parallel: 100, Retry: retry})
					for range 20 {
						m.batch(5_000, oneIn)
						s.Pass(3 * minute)
					}
					for _, seen := range looks(s, 8, 20*time.Second) {
						if (seen == 'c') != wanted {
							t.Errorf("a look is %c: %+v", seen, s.Verdict())
						}
					}
				})
			})
		}
	}
}

func TestLosingAFifthOfTheRuns(t *testing.T) {
	t.Parallel()
	for _, kept := range []int{0, 30} {
		for oneIn, wanted := range map[int]string{5: "c", 6: "."} {
			troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
				s.MustHandle(failIf(func(x chronos.Execution) bool { return x.Due.Minute()%oneIn == 0 }))
				s.MustPut(chronos.Job{Schedule: chronos.Every(minute), Retention: chronos.Retention{Count: kept}})
				s.Pass(2*hour + time.Second)
				wantLooks(s, minute, hours(wanted))
			})
		}
	}
}

func TestJobsOfOneKindAreWeighedTogether(t *testing.T) {
	t.Parallel()
	for jobs, wanted := range map[int]string{50: "c", 55: "l"} {
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			s.MustHandle(failIf(func(x chronos.Execution) bool { return x.Job < "job10" }))
			for i := range jobs {
				s.MustPut(chronos.Job{ID: fmt.Sprintf("job%02d", i), Schedule: afterMidnight})
			}
			wantLooks(s, 10*minute, wanted)
		})
	}
}

func TestRemovedSuccessesRaiseNoAlarm(t *testing.T) {
	play(t, func(s *troubles.Service) {
		m := newMailer(s, chronos.Job{Parallel: 9, Retention: chronos.Retention{Count: 10}})
		s.MustPut(chronos.Job{ID: "other"})
		m.stream(10, hours("lll"))
	})
}

func TestLinesBehindFailures(t *testing.T) {
	t.Parallel()
	for groups, wanted := range map[int]string{3: "??cc", 10: "?lll"} {
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			m := newMailer(s, chronos.Job{Retry: retryEach(9*minute, 99)})
			m.groups = groups
			m.stream(groups, hours(wanted))
		})
	}
}

// After 200 successes, a queue breaks in the middle of a batch. There is a look every 50 minutes.
func TestStoppedQueues(t *testing.T) {
	t.Parallel()
	hang := rig.Busy(100 * hour)
	inOrder := chronos.Job{TriggerOverlap: chronos.OverlapQueue, Retry: retryEach(9*minute, 99)}
	parallel := chronos.Job{Parallel: 2, Retry: inOrder.Retry}
	for name, c := range map[string]struct {
		job          chronos.Job
		broken       chronos.Handler
		left, groups int
		looks        string
	}{
		"the last item hangs":         {inOrder, hang, 1, 0, "lll"},
		"the last item is retried":    {inOrder, rig.Fail, 1, 0, "lll"},
		"a hang holds few":            {inOrder, hang, 9, 0, "llc"},
		"a hang holds many":           {inOrder, hang, 10, 0, "ccc"},
		"a retry holds few":           {inOrder, rig.Fail, 2, 0, "llc"},
		"a hang holds a group":        {inOrder, hang, 10, 1, "ccc"},
		"retries hold all groups":     {inOrder, rig.Fail, 10, 2, "ccc"},
		"hangs fill the slots":        {parallel, hang, 10, 0, "ccc"},
		"hangs fill a key":            {chronos.Job{Parallel: 9, Concurrency: chronos.Concurrency{Key: "k", Limit: 2}}, hang, 10, 0, "ccc"},
		"nine hang beside free slots": {chronos.Job{Parallel: 50}, hang, 9, 0, "lll"},
		"ten hang beside free slots":  {chronos.Job{Parallel: 50}, hang, 10, 0, "ccc"},
		"a timeout allows them":       {chronos.Job{Parallel: 2, Timeout: 9 * hour}, hang, 10, 0, "lll"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				var calls atomic.Int64
				s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
					if calls.Add(1) > 200 {
						return c.broken(ctx, x)
					}
					return rig.Busy(time.Second)(ctx, x)
				})
				s.MustPut(c.job)
				enqueue(s.Node, "job", 200+c.left, c.groups)
				wantLooks(s, 50*minute, c.looks)
			})
		})
	}
}

func TestAlarmOfARunOutlastsItsRetriesAndARedrive(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{Schedule: afterMidnight, Retry: retryEach(10*minute, 18)})
		wantLooks(s, 45*minute, "llccc")
		_, err := s.RedriveAll(s.Ctx, chronos.Query{Job: "job"})
		s.Must(err)
		wantLooks(s, 45*minute, "cccc")
		s.Must(s.Pause(s.Ctx, "job", ""))
		wantLooks(s, minute, "l")
		s.Must(s.Resume(s.Ctx, "job"))
		s.MustPut(chronos.Job{Schedule: afterMidnight, Timeout: hour})
		wantLooks(s, 45*minute, "llc")
	})
}

func TestRetentionDoesNotDelayTheAlarm(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{Schedule: chronos.Every(20 * minute), Retention: chronos.Retention{Age: 30 * minute}})
		wantLooks(s, 50*minute, "llc")
	})
}

func TestWaitForTheKeyOfAnotherJob(t *testing.T) {
	t.Parallel()
	key := chronos.Concurrency{Key: "k"}
	for name, c := range map[string]struct {
		takes, timeout time.Duration
		looks          string
	}{"it hangs": {9 * hour, 0, "llc"}, "as declared": {9 * hour, 10 * hour, "lll"}, "starved": {20 * minute, hour, "llc"}} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				s.MustHandle(rig.Succeed)
				s.MustHandleAs("long", rig.Busy(c.takes))
				s.MustPut(chronos.Job{ID: "other", Handler: "long", Parallel: 9, Priority: 50, Concurrency: key, Timeout: c.timeout})
				s.MustPut(chronos.Job{Schedule: afterMidnight, Concurrency: key})
				enqueue(s.Node, "other", int(9*hour/c.takes), 99)
				wantLooks(s, 45*minute, c.looks)
			})
		})
	}
}

func TestSleepsThatMayBeIntendedRaiseNoAlarm(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, _ chronos.Execution) error { return chronos.Sleep(ctx, "rest", 100*hour) })
		s.MustPut(chronos.Job{ID: "first-run", Schedule: chronos.After(minute)})
		s.MustPut(chronos.Job{})
		m := &mailer{Service: s, groups: 1}
		m.stream(1, hours("?ll"))
	})
}

func TestWorkThatNeverRanStandsAboveTheList(t *testing.T) {
	play(t, func(s *troubles.Service) {
		troubles.BillsAndBounces(s)
		want(s.T, s.Scheduler, "dropped bill", "failing mail")
	})
}
