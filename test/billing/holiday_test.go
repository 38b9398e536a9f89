package billing

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// restUntil has an actor pause the group "ada", and resumes it at a time as in rig.At.
func (s shop) restUntil(actor, clock string) {
	s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, actor), "job", "ada", "holiday"))
	s.AdvanceTo(clock)
	s.Must(s.ResumeGroup(s.Ctx, "job", "ada"))
}

func TestHolidayIsNotOwedWhoeverAsks(t *testing.T) {
	letPausesSkip(t)
	for _, actor := range []string{"", "account page", "chronos"} { // the last is also the actor of a pause after a failure
		inShop(t, billing, rig.Succeed, func(s shop) {
			s.of("ada").schedule(hourly, "")
			s.pauseUntil("01:30:00")
			s.restUntil(actor, "03:30:00")
			s.restUntil(actor, "04:30:00")
			s.pauseUntil("05:30:00")
			s.wantOwed("2 due times")
			s.wantRedriven(neverRan, 2)
			s.wantRuns("01:00, 05:00")
			s.must(s.Redrive(s.Ctx, s.Ledger("job")[1].ID))
			s.wantRuns("02:00, 03:00")
		})
	}
}

func TestLogDoesNotCallEndGroupUnfinished(t *testing.T) {
	var log bytes.Buffer
	rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustPut(billing)
		shop{r, "ada"}.schedule(hourly, "")
		r.Must(r.EndGroup(r.Ctx, "job", "ada"))
	})
	if text := log.String(); !strings.Contains(text, "ending a group") || strings.Contains(text, "not finished") {
		t.Errorf("the log is:\n%s", text)
	}
}

func TestBillBetweenHolidaysThatNobodyHasPlanned(t *testing.T) {
	inShop(t, billing, rig.Succeed, func(s shop) {
		s.of("ada").schedule(hourly, "")
		s.StopRun()
		s.AdvanceTo("01:30:00")
		s.restUntil("", "02:30:00")
		s.AdvanceTo("03:30:00")
		s.restUntil("support", "04:30:00")
		s.AdvanceTo("05:30:00")
		s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "job", "ada", ""))
		s.AdvanceTo("06:30:00")
		s.restUntil("", "07:30:00")
		s.Start()
		s.wantRuns("")
		s.wantRedriven(neverRan, 3)
		s.wantRuns("01:00, 03:00, 05:00")
	})
}

// A pause that a failure has caused is no holiday, even when retention has removed the failure.
func TestHolidayAfterAPauseByFailure(t *testing.T) {
	for _, retention := range []chronos.Retention{{}, {Age: day / 24}} {
		inShop(t, chronos.Job{Misfire: chronos.MisfireAll, PauseGroupOnFailure: true, Retention: retention}, rig.Fail, func(s shop) {
			s.of("ada").schedule(hourly, "")
			s.AdvanceTo("06:30:00")
			s.restUntil("account page", "08:30:00")
			s.wantOwed("5 due times")
		})
	}
}

func TestHolidayAcrossAnUpgrade(t *testing.T) {
	rig.PassesDays(t)
	upgrade := rig.StoreOldFormat(t, 8)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		s := shop{Node: r}
		s.MustPut(billing)
		s.Start()
		s.of("ada").schedule(chronos.Cron("0 1 1 * *"), "")
		s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "account page"), "job", "ada", ""))
		s.AdvanceTo("01:30:00")
		s.wantOwed("1 due time")

		upgrade()
		s.StopFor(day)
		s.Start()
		pass(8 * day)
		s.StopFor(30 * day)
		s.Start()
		s.wantRuns("")
		s.wantOwed("1 due time")
		if n := len(s.Ledger("job")); n != 2 {
			s.T.Errorf("the ledger has %q", s.LedgerText("job"))
		}
	})
}

func TestLogNamesWhatAHolidayHasSkipped(t *testing.T) {
	var log bytes.Buffer
	var id string
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		s := shop{r, "ada"}
		s.MustPut(billing)
		s.Start()
		s.schedule(hourly, "")
		for _, end := range []string{"00:30:00", "02:30:00", "02:40:00"} {
			s.restUntil("support", end)
		}
		s.wantRuns("")
		id = s.Ledger("job")[0].ID
	})
	if text := log.String(); strings.Count(text, " skipped=") != 1 || !strings.Contains(text, "group=ada skipped="+id) {
		t.Errorf("the log must name %s once:\n%s", id, text)
	}
}
