package billing

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// program is a service whose releases have the job "job", or lack it.
type program struct {
	shop
	job     chronos.Job
	handler chronos.Handler
	log     *rig.SafeBuffer

	mu        sync.Mutex
	successes []chronos.Execution
}

func inProgram(t *testing.T, job chronos.Job, h chronos.Handler, test func(*program)) {
	t.Helper()
	rig.PassesDays(t)
	log := new(rig.SafeBuffer)
	rig.OnDisk(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}, func(r *rig.Node) {
		job.ID = "job"
		p := &program{shop: shop{Node: r}, job: job, handler: h, log: log}
		p.start(true)
		test(p)
		p.Stop()
	})
}

func (p *program) start(hasJob bool) {
	p.Func("other", chronos.Schedule{}, func(context.Context) error { return nil })
	if hasJob {
		chronos.Define(p.Scheduler, p.job, func(ctx context.Context, x chronos.Execution, _ int) error {
			err := p.handler(ctx, x)
			if err == nil {
				p.mu.Lock()
				defer p.mu.Unlock()
				p.successes = append(p.successes, x)
			}
			return err
		})
	}
	p.Start()
	pass(time.Second)
}

// rollBack runs a release without the job for some time.
func (p *program) rollBack(d time.Duration) {
	p.StopFor(time.Second)
	p.start(false)
	pass(d)
	p.StopFor(time.Second)
	p.start(true)
}

func (p *program) wantSuccesses(want int) {
	p.T.Helper()
	pass(time.Minute)
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.successes) != want {
		p.T.Errorf("%d successes, want %d; the ledger has %q", len(p.successes), want, p.LedgerText("job"))
	}
}

func (p *program) send(n int, group string) {
	for i := range n {
		p.MustTrigger("job", chronos.TriggerRequest{Key: fmt.Sprint(i), Group: group, Payload: []byte("1")})
	}
}

func TestRollbackKeepsKeysAndFailures(t *testing.T) {
	inProgram(t, chronos.Job{}, failFirst, func(p *program) {
		p.send(3, "")
		p.wantSuccesses(0)
		p.rollBack(5 * time.Minute)
		p.send(3, "")
		p.wantRedriven(chronos.Query{Job: "job"}, 3)
		p.wantSuccesses(3)

		p.Must(p.Delete(p.Ctx, "job"))
		p.rollBack(5 * time.Minute)
		p.send(3, "")
		if n := p.CountRecords("job"); n != 6 {
			p.T.Errorf("%d records, want three of each job", n)
		}
	})
}

func TestRollbackKeepsWaitingItems(t *testing.T) {
	inProgram(t, chronos.Job{Overlap: chronos.OverlapBufferAll}, rig.Busy(2*time.Second), func(p *program) {
		p.send(20, "")
		p.rollBack(5 * time.Minute)
		p.wantSuccesses(20)
	})
}

func TestRollbackKeepsPauses(t *testing.T) {
	inProgram(t, chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll}, rig.Succeed, func(p *program) {
		p.Must(p.PauseWith(p.Ctx, "job", chronos.PauseOptions{HoldAll: true, Until: rig.At("04:30:00")}))
		p.Must(p.PauseGroup(p.Ctx, "job", "ada", ""))
		p.AdvanceTo("01:30:00")
		p.rollBack(2 * time.Hour)
		p.send(1, "ada")
		p.MustTrigger("job", chronos.TriggerRequest{})
		p.wantSuccesses(0)
		p.AdvanceTo("04:30:00")
		p.wantSuccesses(3) // with the due times before and after the absence
		p.wantRedriven(neverRan, 2)
		p.Must(p.ResumeGroup(p.Ctx, "job", "ada"))
		p.wantSuccesses(6)
	})
}

func TestRetentionEndsTheIdentity(t *testing.T) {
	job := chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll, Retention: chronos.Retention{Age: time.Hour}}
	inProgram(t, job, rig.Succeed, func(p *program) {
		p.Must(p.Pause(p.Ctx, "job", ""))
		p.Must(p.PauseGroup(p.Ctx, "job", "ada", ""))
		p.AdvanceTo("01:30:00")
		p.rollBack(2 * day)
		if got := p.MustGet("job"); got.Version != 1 || got.State.Paused || got.State.PausedGroups > 0 {
			p.T.Errorf("the job is not new: %+v", got)
		}
	})
}

func TestAbsenceIsAPause(t *testing.T) {
	for name, c := range map[string]struct {
		job          chronos.Job
		ran, skipped int
		owed, next   string
	}{
		"all":        {chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll}, 1, 3, "3 due times during a pause or its absence", "05:00"},
		"latest":     {chronos.Job{Schedule: hourly}, 1, 3, "", "05:00"},
		"earliest":   {chronos.Job{Schedule: hourly, Misfire: chronos.MisfireEarliest}, 1, 3, "", "05:00"},
		"skip":       {chronos.Job{Schedule: hourly, Misfire: chronos.MisfireSkip}, 1, 3, "", "05:00"},
		"MaxRuns":    {chronos.Job{Schedule: hourly, MaxRuns: 1}, 1, 0, "", "00:00"},
		"date":       {chronos.Job{Schedule: chronos.At(rig.At("04:29:00"))}, 0, 1, "1 due time", "00:00"},
		"past date":  {chronos.Job{Schedule: chronos.At(rig.At("01:00:00"))}, 1, 0, "", "00:00"},
		"last date":  {chronos.Job{Schedule: chronos.At(rig.At("04:29:00")), RemoveAfter: true}, 0, 1, "1 due time", "00:00"},
		"with delay": {chronos.Job{Schedule: chronos.After(time.Hour)}, 1, 1, "", "05:30"},
	} {
		t.Run(name, func(t *testing.T) {
			inProgram(t, c.job, rig.Succeed, func(p *program) {
				p.AdvanceTo("01:30:00")
				p.rollBack(3 * time.Hour)
				p.wantSuccesses(c.ran)
				p.wantOwed(c.owed)
				job, _ := p.Get(p.Ctx, "job") // RemoveAfter leaves none
				if next := job.State.NextDue.Format("15:04"); next != c.next {
					p.T.Errorf("it is due at %s, want %s", next, c.next)
				}
				p.rollBack(5 * time.Minute)
				p.wantSuccesses(c.ran)
				p.wantRedriven(neverRan, c.skipped)
				p.wantSuccesses(c.ran + c.skipped)
				p.wantOwed("")
			})
		})
	}
}

func TestLogWarnsOfTheDueTimesThatAnAbsenceSkips(t *testing.T) {
	const warning = `job=job count=2 from=2000-01-01T01:00:00Z to=2000-01-01T02:00:00Z advice="if they must run, call RedriveAll with this ` +
		`Job, From and To, NeverRan and StatusSkipped, or: ` +
		`chronos redrive job --all --never-ran --status skipped --due-from 2000-01-01T01:00:00Z --due-to 2000-01-01T02:00:00Z"`
	for name, c := range map[string]struct {
		pause   *chronos.PauseOptions
		absence time.Duration
		warns   bool
	}{
		"two due times":     {nil, 150 * time.Minute, true},
		"no due time":       {nil, 30 * time.Minute, false},
		"a pause":           {&chronos.PauseOptions{}, 150 * time.Minute, false},
		"a pause past them": {&chronos.PauseOptions{Until: rig.At("02:10:00")}, 150 * time.Minute, false},
		"a shorter pause":   {&chronos.PauseOptions{Until: rig.At("02:00:00")}, 150 * time.Minute, true},
	} {
		t.Run(name, func(t *testing.T) {
			inProgram(t, chronos.Job{Schedule: hourly}, rig.Succeed, func(p *program) {
				if c.pause != nil {
					p.Must(p.PauseWith(p.Ctx, "job", *c.pause))
				}
				p.rollBack(c.absence)
				log := p.log.String()
				if strings.Contains(log, skipWarning) != c.warns || strings.Contains(log, warning) != c.warns {
					p.T.Errorf("the log is:\n%s", log)
				}
			})
		})
	}
}

// An operator's pause has skipped 01:00, and the customer has missed 02:00 and 03:00.
func TestAdviceAfterAnAbsenceRunsOnlyItsDueTimes(t *testing.T) {
	inProgram(t, chronos.Job{Schedule: hourly}, rig.Succeed, func(p *program) {
		p.pauseUntil("01:30:00")
		p.AdvanceTo("01:40:00")
		p.of("ada").schedule(hourly, "1")
		p.rollBack(150 * time.Minute)
		p.wantSuccesses(1)
		if log := p.log.String(); !strings.Contains(log, "count=3 from=2000-01-01T02:00:00Z to=2000-01-01T04:00:00Z") {
			p.T.Fatalf("the log is:\n%s", log)
		}
		advised := chronos.Query{Job: "job", From: rig.At("02:00:00"), To: rig.At("04:00:00"), NeverRan: true, Status: []chronos.Status{chronos.StatusSkipped}}
		p.wantRedriven(advised, 3)
		p.wantSuccesses(4)
	})
}

func TestJobReturnsWithAnotherSchedule(t *testing.T) {
	for _, c := range []struct {
		edited func() chronos.Schedule
		owed   int
	}{
		{func() chronos.Schedule { return chronos.Cron("0 */2 * * *") }, 2},
		{func() chronos.Schedule { return chronos.Schedule{} }, 2},
		{dailyFromNow, 3}, // with its start
	} {
		inProgram(t, chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll}, rig.Succeed, func(p *program) {
			p.StopFor(time.Second)
			p.start(false)
			pass(150 * time.Minute)
			p.StopFor(time.Second)
			p.job.Schedule = c.edited()
			p.start(true)
			p.wantSuccesses(0)
			p.wantRedriven(neverRan, c.owed)
		})
	}
}

// The absence has ended the old schedule, so the new one starts like that of a new job.
func TestJobReturnsWithAStartAfterItsLastDate(t *testing.T) {
	inProgram(t, chronos.Job{Schedule: chronos.At(rig.At("01:00:00"))}, rig.Succeed, func(p *program) {
		p.StopFor(time.Second)
		p.start(false)
		p.StopFor(150 * time.Minute)
		p.job.Schedule = dailyFromNow()
		p.start(true)
		p.wantSuccesses(1)
		p.wantOwed("1 due time")
	})
}

func TestPauseEndsDuringAnAbsence(t *testing.T) {
	for _, schedule := range []chronos.Schedule{hourly, chronos.After(time.Hour)} {
		inProgram(t, chronos.Job{Schedule: schedule}, rig.Succeed, func(p *program) {
			p.Must(p.PauseWith(p.Ctx, "job", chronos.PauseOptions{Until: rig.At("00:30:00")}))
			p.rollBack(150 * time.Minute)
			p.wantSuccesses(0)
			pass(time.Hour)
			p.wantSuccesses(1)
		})
	}
}

func TestAbsenceSkipsNoDelayThatHasNotBegun(t *testing.T) {
	nap := func(ctx context.Context, _ chronos.Execution) error { return chronos.Sleep(ctx, "nap", time.Hour) }
	inProgram(t, chronos.Job{Schedule: chronos.After(time.Hour)}, nap, func(p *program) {
		p.AdvanceTo("01:30:00")
		p.rollBack(3 * time.Hour)
		p.wantSuccesses(1)
		p.wantRedriven(neverRan, 0)
		pass(2 * time.Hour)
		p.wantSuccesses(2)
	})
}

func TestAbsenceIsAnOutageForCustomers(t *testing.T) {
	inProgram(t, billing, rig.Succeed, func(p *program) {
		p.of("ada").schedule(hourly, "1")
		p.rollBack(150 * time.Minute)
		p.wantSuccesses(2)
	})
}

func TestReturnEndsThePauseOfOldFailures(t *testing.T) {
	failOnTrigger := func(_ context.Context, x chronos.Execution) error {
		if x.Origin == chronos.OriginTrigger {
			return rig.ErrBoom
		}
		return nil
	}
	for script, runs := range map[string]int{ // the job is back for 03:00 and 04:00
		"fail":                   2,
		"pause fail":             0,
		"fail pause":             0,
		"fail pause-all":         0,
		"fail pause resume fail": 2,
		"00:30:00 fail":          2,
		"03:30:00 fail":          1,
		"fail 03:30:00":          1,
		"fail restore":           0,
		"fail item":              0,
		"fail customer":          0,
	} {
		t.Run(script, func(t *testing.T) {
			inProgram(t, chronos.Job{Schedule: hourly, PauseAfterFailures: 1}, failOnTrigger, func(p *program) {
				for word := range strings.FieldsSeq(script) {
					switch word {
					case "fail":
						p.MustTrigger("job", chronos.TriggerRequest{})
					case "pause":
						p.Must(p.Pause(p.Ctx, "job", ""))
					case "pause-all":
						p.must(p.PauseAll(p.Ctx, chronos.Selector{}, ""))
					case "resume":
						p.Must(p.Resume(p.Ctx, "job"))
					case "restore":
						var backup bytes.Buffer
						p.Must(p.Backup(p.Ctx, &backup))
						p.Stop()
						p.Opts.Dir = p.T.TempDir()
						p.Open()
						p.Must(p.RestoreWith(p.Ctx, &backup, chronos.RestoreOptions{Hold: true}))
					case "item":
						p.MustTrigger("job", chronos.TriggerRequest{At: rig.At("09:00:00")})
					case "customer":
						p.of("ada").schedule(hourly, "1")
					default:
						p.Must(p.PauseWith(p.Ctx, "job", chronos.PauseOptions{Until: rig.At(word)}))
					}
					pass(time.Second)
				}
				p.rollBack(150 * time.Minute)
				p.AdvanceTo("04:10:00")
				p.wantSuccesses(runs)
			})
		})
	}
}

func TestRollbackKeepsABillInItsRetries(t *testing.T) {
	job := chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll, Retry: chronos.Retry{MaxAttempts: 2, Initial: 10 * time.Minute, NoJitter: true}}
	inProgram(t, job, failFirst, func(p *program) {
		p.AdvanceTo("01:01:00")
		p.rollBack(2 * time.Hour)
		p.wantSuccesses(1)
		p.wantRedriven(neverRan, 2)
		pass(30 * time.Minute)
		p.wantSuccesses(3)
	})
}

func TestRollbackKeepsASkip(t *testing.T) {
	inProgram(t, chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll}, rig.Succeed, func(p *program) {
		p.Must(p.SkipRun(p.Ctx, "job", rig.At("01:00:00")))
		p.rollBack(150 * time.Minute)
		p.wantRedriven(neverRan, 1)
		p.wantSuccesses(1)
	})
}

func TestFinishedJobBeginsAnotherSchedule(t *testing.T) {
	inProgram(t, chronos.Job{Schedule: chronos.At(rig.At("01:00:00")), RemoveAfter: true, MaxRuns: 1}, rig.Succeed, func(p *program) {
		p.AdvanceTo("02:00:00")
		p.job.Schedule = chronos.At(rig.At("02:01:00"))
		p.rollBack(5 * time.Minute)
		p.wantSuccesses(2)
	})
}

// An absence counts as a pause only for the job's own schedule, so the finding of a follower does not name it.
func TestRollbackKeepsTheResultsOfAPausedFollower(t *testing.T) {
	inProgram(t, chronos.Job{Follow: chronos.Follow{Job: "other"}}, rig.Succeed, func(p *program) {
		p.Must(p.Pause(p.Ctx, "job", ""))
		p.MustTrigger("other", chronos.TriggerRequest{})
		pass(time.Minute)
		p.rollBack(5 * time.Minute)
		p.Must(p.Resume(p.Ctx, "job"))
		p.wantSuccesses(1)
		p.wantOwed("")
	})
}
