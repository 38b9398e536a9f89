package jobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A boxShop has one box due at 00:01, whose handler does something first, packs for a minute, and ships.
type boxShop struct {
	subscriber
	shipped int
}

var dailyBox = chronos.Cron("1 0 * * *")

func charge(ctx context.Context) error {
	_, err := chronos.Step(ctx, "charge", func(context.Context) (bool, error) { return true, nil })
	return err
}

func inBoxShop(t *testing.T, group string, first func(context.Context) error, test func(*boxShop)) {
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{Node: "n"}, func(n *rig.Node) {
		s := &boxShop{subscriber: subscriber{customers{n}, group}}
		s.MustPut(billing)
		s.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			if err := first(ctx); err != nil {
				return err
			}
			if err := chronos.Sleep(ctx, "pack", time.Minute); err != nil {
				return err
			}
			s.shipped++
			return nil
		})
		s.Start()
		s.set(dailyBox)
		s.AdvanceTo("00:01:05")
		test(s)
	})
}

func (s *boxShop) leave() { s.set(dailyBox.Until(rig.At("00:00:59"))) }

// leaveAfterTheCharge lets further customers get an Until before their box of 00:05, just after it has begun.
func (s *boxShop) leaveAfterTheCharge(customers int) {
	plan := chronos.Cron("5 0 * * *")
	for i := range customers {
		s.schedule(plan, fmt.Sprint(i))
	}
	s.AdvanceTo("00:05:30")
	for i := range customers {
		s.schedule(plan.Until(rig.At("00:04:59")), fmt.Sprint(i))
	}
	s.AdvanceTo("03:00:00")
}

func (s *boxShop) wantFindings(n int) []chronos.Finding {
	s.T.Helper()
	found, err := s.Findings(s.Ctx)
	if len(found) != n || err != nil {
		s.T.Fatalf("want %d findings, got %+v, %v", n, found, err)
	}
	for _, f := range found {
		if f.Code != "dropped" || f.Severity != chronos.SeverityWarning || !strings.Contains(f.Repair, "chronos redrive "+f.Subject.Execution+";") {
			s.T.Errorf("got %+v", f)
		}
	}
	return found
}

func TestFindingNamesARunThatUntilHasHalved(t *testing.T) {
	test := func(s *boxShop) {
		s.leave()
		s.wantFindings(0)
		s.AdvanceTo("00:03:00")
		x := s.Ledger("job")[0]
		if f := s.wantFindings(1)[0]; x.Status != chronos.StatusCanceled || f.Subject.Execution != x.ID || f.Subject.Group != s.group {
			s.T.Errorf("the run is %s, and the finding %+v", rig.RecordText(x), f)
		}
		s.wantRedriven(chronos.Query{Job: "job"}, 0)
		s.wantRedriven(chronos.Query{Job: "job", Status: []chronos.Status{chronos.StatusCanceled}}, 0)
		s.wantRedriven(owedBills, 0)
		s.Must(errOf(s.DismissAll(s.Ctx, chronos.Query{Job: "job"})))
		s.wantFindings(1)
		s.Must(errOf(s.Redrive(s.Ctx, x.ID)))
		s.AdvanceTo("00:04:00")
		s.wantFindings(0)
		if s.shipped != 1 {
			s.T.Errorf("%d boxes are shipped", s.shipped)
		}
	}
	inBoxShop(t, "", charge, test)
	inBoxShop(t, "a", charge, test)
}

func TestHalvedRunIsReportedForSevenDays(t *testing.T) {
	inBoxShop(t, "a", charge, func(s *boxShop) {
		s.leave()
		s.AdvanceTo("00:01:59")
		time.Sleep(7 * 24 * time.Hour)
		if f := s.wantFindings(1)[0]; !strings.HasSuffix(f.Repair, "until 2000-01-08") {
			s.T.Errorf("the repair is %q", f.Repair)
		}
		time.Sleep(2 * time.Second)
		s.wantFindings(0)
	})
}

func TestWhichCanceledRunsAreHalfDone(t *testing.T) {
	nothing := func(context.Context) error { return nil }
	declined := func(ctx context.Context) error {
		_, _ = chronos.Step(ctx, "charge", func(context.Context) (bool, error) { return false, chronos.Permanent(rig.ErrBoom) })
		return nil
	}
	checkpoint := func(ctx context.Context) error {
		if err := chronos.Checkpoint(ctx, []byte("page 2")); err != nil {
			return err
		}
		return chronos.RetryAfter(time.Minute, nil)
	}
	for name, c := range map[string]struct {
		first  func(context.Context) error
		script string
		found  int
	}{
		"only a sleep":            {nothing, "leave wait", 0},
		"only a failed step":      {declined, "leave wait", 0},
		"a checkpoint":            {checkpoint, "leave wait", 1},
		"the program cancels":     {charge, "leave cancel wait", 0},
		"the customer returns":    {charge, "leave wait return", 1},
		"the schedule is removed": {charge, "leave wait unschedule", 1},
		"the job is paused":       {charge, "leave wait pause", 1},
		"a redrive is canceled":   {charge, "leave wait pause redrive operator cancel", 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBoxShop(t, "a", c.first, func(s *boxShop) {
				id := s.Ledger("job")[0].ID
				actor := ""
				for word := range strings.FieldsSeq(c.script) {
					switch word {
					case "leave":
						s.leave()
					case "wait":
						s.AdvanceTo("00:03:00")
					case "return":
						s.set(chronos.Cron("0 12 * * *"))
					case "unschedule":
						s.Must(s.Unschedule(s.Ctx, "job", "a"))
					case "pause":
						s.Must(s.PauseWith(s.Ctx, "job", chronos.PauseOptions{HoldAll: true}))
					case "redrive":
						s.Must(errOf(s.Redrive(s.Ctx, id)))
					case "operator":
						actor = "ops"
					case "cancel":
						s.Must(s.Cancel(chronos.WithActor(s.Ctx, actor), id))
					}
				}
				if len(s.wantFindings(c.found)) > 0 {
					s.wantRedriven(chronos.Query{Job: "job"}, 0)
					s.Must(errOf(s.Redrive(s.Ctx, id)))
					if !strings.Contains(c.script, "pause") {
						s.wantFindings(0)
					} else if found, err := s.Findings(s.Ctx); err != nil || len(found) != 1 || found[0].Code != "paused" { // the pause holds the redrive
						s.T.Errorf("the findings are %+v: %v", found, err)
					}
				}
			})
		})
	}
}

// Until takes a failure out of the finding about failures, also if only the last step is missing.
func TestFailedRunBeyondUntilIsHalfDone(t *testing.T) {
	chargeAndFail := func(ctx context.Context) error { return errors.Join(charge(ctx), rig.ErrBoom) }
	for _, group := range []string{"", "a"} {
		inBoxShop(t, group, chargeAndFail, func(s *boxShop) {
			s.AdvanceTo("00:03:00")
			s.leave()
			if f := s.wantFindings(1)[0]; !strings.Contains(f.Text, "failed after a stored step") {
				s.T.Errorf("the text is %q", f.Text)
			}
			time.Sleep(48 * time.Hour)
			s.wantFindings(1)
			s.Must(errOf(s.DismissAll(s.Ctx, chronos.Query{Job: "job"})))
			s.wantFindings(0)
		})
	}
	inBoxShop(t, "a", chargeAndFail, func(s *boxShop) {
		s.AdvanceTo("00:03:00")
		s.Must(s.Unschedule(s.Ctx, "job", "a"))
		s.wantFindings(0)
		s.leaveAfterTheCharge(6)
		if f := s.wantFindings(1)[0]; !strings.Contains(f.Repair, "--status failed") {
			s.T.Errorf("the repair of many is %q", f.Repair)
		}
	})
}

func TestManyHalvedRunsMakeOneFindingAndNoAlarm(t *testing.T) {
	inBoxShop(t, "a", charge, func(s *boxShop) {
		const customers = 20
		s.leaveAfterTheCharge(customers)
		s.wantRedriven(chronos.Query{Job: "job", Error: "Schedule.Until"}, 0)
		if n, err := s.CountExecutions(s.Ctx, chronos.Query{Job: "job", Error: "Schedule.Until"}); n != customers || err != nil {
			s.T.Errorf("the advice lists %d runs (%v)", n, err)
		}
		for left := customers; left > 5; left-- {
			f := s.wantFindings(1)[0]
			if !strings.Contains(f.Text, fmt.Sprintf("%d runs of job job have stopped", left)) || !strings.HasSuffix(f.Repair, "--error-part Schedule.Until") || f.Subject.Group != "" {
				s.T.Fatalf("with %d runs: %+v", left, f)
			}
			s.Must(errOf(s.Redrive(s.Ctx, f.Subject.Execution)))
		}
		s.wantFindings(5)
	})
}
