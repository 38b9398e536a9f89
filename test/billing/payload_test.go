package billing

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var (
	atOne = chronos.Cron("0 1 * * *")
	// With this job and attemptsThat, an attempt begins every ten minutes, and takes five.
	invoicing = chronos.Job{Timeout: 5*time.Minute + time.Second, Retry: chronos.Retry{MaxAttempts: 9, Initial: 5 * time.Minute, Multiplier: 1, NoJitter: true}}
)

// attemptsThat returns a handler with one step. Each word says how an attempt ends, and the attempt after them succeeds.
func attemptsThat(script string) chronos.Handler {
	endings := append(strings.Fields(script), "succeed")
	return func(ctx context.Context, x chronos.Execution) error {
		select {
		case <-time.After(5 * time.Minute):
		case <-ctx.Done():
			return ctx.Err()
		}
		if _, err := chronos.Step(ctx, "charge", func(context.Context) (bool, error) { return true, nil }); err != nil {
			return err
		}
		switch endings[x.Attempt-1] {
		case "sleep":
			return chronos.Sleep(ctx, fmt.Sprint(x.Attempt), 5*time.Minute)
		case "poll":
			return chronos.RetryAfter(5*time.Minute, nil)
		case "fail":
			return rig.ErrBoom
		case "give-up":
			return chronos.Permanent(rig.ErrBoom)
		case "time-out":
			<-ctx.Done()
		}
		return ctx.Err()
	}
}

// wantPayload checks what Scheduler.Payload says of the first run.
func (s shop) wantPayload(want string) {
	s.T.Helper()
	if got, err := s.Payload(s.Ctx, s.Ledger("job")[0].ID); string(got) != want || err != nil {
		s.T.Errorf("Payload = %q, %v; want %q", got, err, want)
	}
}

func TestEditReachesARunWithAStepOnlyAfterAFailure(t *testing.T) {
	for script, want := range map[string]string{
		"sleep poll":       "000",
		"fail fail":        "012",
		"time-out":         "01",
		"sleep fail sleep": "0022",
		"fail poll sleep":  "0111",
	} {
		for _, firstEdit := range []string{"01:02:00", "01:07:00"} { // during each attempt, or between them
			t.Run(script+" "+firstEdit, func(t *testing.T) {
				forJobAndGroup(t, invoicing, attemptsThat(script), func(s shop) {
					s.schedule(atOne, "0")
					s.AdvanceTo(firstEdit)
					for i, payload := range want {
						s.wantRuns("01:00 " + string(payload))
						s.schedule(atOne, fmt.Sprint(i+1))
						pass(10 * time.Minute)
					}
					s.wantRuns("")
				})
			})
		}
	}
}

func TestRedriveTakesACorrectedPayload(t *testing.T) {
	forJobAndGroup(t, invoicing, attemptsThat("give-up"), func(s shop) {
		s.schedule(atOne, "wrong")
		s.AdvanceTo("01:30:00")
		s.schedule(atOne, "right")
		s.wantPayload("right")
		s.wantRedriven(chronos.Query{Job: "job"}, 1)
		s.wantRuns("01:00 wrong, 01:00 right")
		s.schedule(atOne, "too late")
		s.wantPayload("right")
	})
}

func TestCanceledRunTakesACorrectedPayload(t *testing.T) {
	for _, cancelAt := range []string{"01:07:00", "01:12:00"} { // between two polls, and during one
		forJobAndGroup(t, invoicing, attemptsThat("poll poll"), func(s shop) {
			s.schedule(atOne, "wrong")
			s.AdvanceTo(cancelAt)
			s.schedule(atOne, "right")
			id := s.Ledger("job")[0].ID
			s.Must(s.Cancel(s.Ctx, id))
			pass(time.Second)
			s.wantPayload("right")
			s.ForgetCalls()
			s.must(s.Redrive(s.Ctx, id))
			s.wantRuns("01:00 right")
		})
	}
}

func TestCanceledSleeperKeepsItsPayloadUnlessItStartsOver(t *testing.T) {
	for startOver, want := range map[bool]string{false: "small", true: "large"} {
		forJobAndGroup(t, invoicing, attemptsThat("sleep"), func(s shop) {
			s.schedule(atOne, "small")
			s.AdvanceTo("01:07:00")
			id := s.Ledger("job")[0].ID
			s.Must(s.Cancel(s.Ctx, id))
			s.schedule(atOne, "large")
			s.must(s.RedriveWith(s.Ctx, id, chronos.RedriveOptions{StartOver: startOver}))
			s.wantRuns("01:00 small, 01:00 " + want)
		})
	}
}

func TestInterruptedRetryKeepsItsPayload(t *testing.T) {
	forJobAndGroup(t, invoicing, attemptsThat("fail succeed"), func(s shop) {
		s.schedule(atOne, "wrong")
		s.AdvanceTo("01:07:00")
		s.schedule(atOne, "right")
		s.AdvanceTo("01:12:00")
		s.StopRun()
		s.schedule(atOne, "too late")
		s.Start()
		pass(time.Minute)
		s.wantRuns("01:00 wrong, 01:00 right, 01:00 right")
	})
}

func TestRetryTakesOnlyThePayloadOfItsOwnSchedule(t *testing.T) {
	job := invoicing
	job.Payload = []byte("default")
	for changes, want := range map[string]string{ // "-" is Unschedule
		"":            "default",
		"corrected -": "corrected",
		"- another":   "first",
		"- another -": "first",
	} {
		inShop(t, job, attemptsThat("fail"), func(s shop) {
			s.of("ada").schedule(atOne, "first")
			s.AdvanceTo("01:07:00")
			for payload := range strings.SplitSeq(changes, " ") {
				if payload == "-" {
					s.Must(s.Unschedule(s.Ctx, "job", "ada"))
				} else {
					s.of("ada").schedule(atOne, payload)
				}
			}
			s.AdvanceTo("01:12:00")
			s.wantRuns("01:00 first, 01:00 " + want)
		})
	}
}

func TestEditedPayloadWaitsWhileTheDiskIsFull(t *testing.T) {
	full := rig.FullDisks(t)
	node := "a"
	fillDisk := func(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
		if c.Execution.Attempt == 2 {
			full.Store(&node)
			time.Sleep(time.Minute) // the node notices
		}
		return ctx, nil
	}
	rig.OnDisk(t, chronos.Options{Node: node, Around: []chronos.Around{fillDisk}}, func(r *rig.Node) {
		s := shop{Node: r}
		s.MustHandle(attemptsThat("fail"))
		s.MustPut(chronos.Job{Payload: []byte("wrong")})
		s.Start()
		x := s.MustTrigger("job", chronos.TriggerRequest{})
		pass(6 * time.Minute)
		s.MustPut(chronos.Job{Payload: []byte("right")})
		s.must(s.Redrive(s.Ctx, x.ID))
		pass(2 * time.Minute)
		s.wantRuns("00:00 wrong")
		full.Store(nil)
		pass(time.Minute)
		s.wantRuns("00:00 right")
	})
}

func TestFailureOfARemovedJobShowsItsPayload(t *testing.T) {
	job := chronos.Job{Schedule: chronos.At(rig.At("01:00:00")), RemoveAfter: true, Payload: []byte("first")}
	inShop(t, job, attemptsThat("fail"), func(s shop) {
		s.AdvanceTo("01:30:00")
		s.wantPayload("first")
		s.MustPut(chronos.Job{Payload: []byte("of another job")})
		s.wantPayload("first")
	})
}

func TestCorrectedPayloadReachesAFailureOfFormat8(t *testing.T) {
	rig.PassesDays(t)
	upgrade := rig.StoreOldFormat(t, 8)
	rig.OnDisk(t, chronos.Options{Node: "a"}, func(r *rig.Node) {
		s := shop{Node: r, group: "ada"}
		handler := attemptsThat("fail give-up")
		s.MustHandle(handler)
		s.MustPut(invoicing)
		s.Start()
		s.schedule(atOne, "wrong")
		s.AdvanceTo("01:07:00")
		s.schedule(atOne, "right")
		s.AdvanceTo("01:30:00")
		s.wantRuns("01:00 wrong, 01:00 wrong") // format 8 does not replace the copy

		upgrade()
		s.StopFor(time.Second)
		s.MustHandle(handler)
		s.Start()
		s.must(s.RedriveWith(s.Ctx, s.Ledger("job")[0].ID, chronos.RedriveOptions{FailedSteps: true}))
		s.wantRuns("01:00 right")
	})
}

func TestHandlerMayOverwriteItsPayload(t *testing.T) {
	wipe := func(ctx context.Context, x chronos.Execution) error {
		if x.Attempt == 1 {
			copy(x.Payload, "***")
		}
		return chronos.Sleep(ctx, "wait", time.Minute)
	}
	forJobAndGroup(t, billing, wipe, func(s shop) {
		s.schedule(hourly, "box")
		s.AdvanceTo("01:10:00")
		s.wantRuns("01:00 ***, 01:00 box")
	})
}
