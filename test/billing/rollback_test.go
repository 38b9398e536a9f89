package billing

import (
	"context"
	"fmt"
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

	mu        sync.Mutex
	successes []chronos.Execution
}

func inProgram(t *testing.T, job chronos.Job, h chronos.Handler, test func(*program)) {
	t.Helper()
	rig.PassesDays(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		job.ID = "job"
		p := &program{shop: shop{Node: r}, job: job, handler: h}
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
		p.wantSuccesses(1)
		p.wantRedriven(neverRan, 4)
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

func TestRollbackIsAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		job  chronos.Job
		want int
	}{
		"all":        {chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll}, 4},
		"latest":     {chronos.Job{Schedule: hourly}, 2},
		"skip":       {chronos.Job{Schedule: hourly, Misfire: chronos.MisfireSkip}, 1},
		"MaxRuns":    {chronos.Job{Schedule: hourly, MaxRuns: 1}, 1},
		"date":       {chronos.Job{Schedule: chronos.At(rig.At("02:00:00"))}, 1},
		"past date":  {chronos.Job{Schedule: chronos.At(rig.At("01:00:00"))}, 1},
		"last date":  {chronos.Job{Schedule: chronos.At(rig.At("02:00:00")), RemoveAfter: true}, 1},
		"with delay": {chronos.Job{Schedule: chronos.After(time.Hour)}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inProgram(t, c.job, rig.Succeed, func(p *program) {
				p.AdvanceTo("01:30:00")
				p.rollBack(3 * time.Hour)
				p.wantSuccesses(c.want)
				p.rollBack(5 * time.Minute)
				p.wantSuccesses(c.want)
			})
		})
	}
}

func TestRollbackKeepsABillInItsRetries(t *testing.T) {
	job := chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll, Retry: chronos.Retry{MaxAttempts: 2, Initial: 10 * time.Minute, NoJitter: true}}
	inProgram(t, job, failFirst, func(p *program) {
		p.AdvanceTo("01:01:00")
		p.rollBack(2 * time.Hour)
		pass(30 * time.Minute)
		p.wantSuccesses(3)
	})
}

func TestRollbackKeepsASkip(t *testing.T) {
	inProgram(t, chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll}, rig.Succeed, func(p *program) {
		p.Must(p.SkipRun(p.Ctx, "job", rig.At("01:00:00")))
		p.rollBack(150 * time.Minute)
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
