package jobs

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// TestSchedulesThatUsersAskFor lists wishes of users of many schedulers with the first due
// times after a moment, which were computed by hand.
func TestSchedulesThatUsersAskFor(t *testing.T) {
	berlin, losAngeles := rig.Zone("Europe/Berlin"), rig.Zone("America/Los_Angeles")
	at := func(text string) time.Time {
		out, err := time.Parse(time.RFC3339, text)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	for _, c := range []struct {
		wish     string
		schedule chronos.Schedule
		in       *time.Location
		after    string
		want     string // in that zone
	}{
		{"every other Tuesday at 06:00 in Berlin, over a change of the clock", chronos.Cron("0 6 * * TUE").In(berlin).EveryNth(2, chronos.Weeks, "2027-01-05"),
			berlin, "2027-03-01T00:00:00Z", "03-02 06:00, 03-16 06:00, 03-30 06:00, 04-13 06:00"},
		{"every 13 days", chronos.Cron("0 9 * * *").In(berlin).EveryNth(13, chronos.Days, "2027-01-01"),
			berlin, "2027-01-01T00:00:00Z", "01-01 09:00, 01-14 09:00, 01-27 09:00, 02-09 09:00"},
		{"every 5 months", chronos.Cron("0 9 15 * *").EveryNth(5, chronos.Months, "2027-01-15"),
			time.UTC, "2027-01-01T00:00:00Z", "01-15 09:00, 06-15 09:00, 11-15 09:00, 04-15 09:00"},
		{"the fourth business day of the month", chronos.Cron("0 9 * * *").BusinessDay(4, "01-01"),
			time.UTC, "2027-01-01T00:00:00Z", "01-07 09:00, 02-04 09:00, 03-04 09:00, 04-06 09:00"},
		{"the second to last business day, with holidays", chronos.Cron("0 9 * * *").BusinessDay(-2, "12-24..12-26", "12-31"),
			time.UTC, "2027-10-30T00:00:00Z", "11-29 09:00, 12-29 09:00, 01-28 09:00, 02-28 09:00"},
		{"every 45 minutes from 11:00 to 02:00 on working days", chronos.Every(45*time.Minute).In(berlin).Window("11:00", "02:00").ExceptDays("SAT..SUN"),
			berlin, "2027-01-08T23:30:00Z", "01-09 01:15, 01-09 02:00, 01-11 11:00, 01-11 11:45"},
		{"the 30th, or the last day of a shorter month", chronos.Cron("10 20 30 * *").OrLastDay(),
			time.UTC, "2027-01-01T00:00:00Z", "01-30 20:10, 02-28 20:10, 03-30 20:10, 04-30 20:10"},
		{"first at a time, then every year of 365 days", chronos.Every(365 * 24 * time.Hour).StartingAt(at("2027-03-01T08:00:00Z")),
			time.UTC, "2027-01-01T00:00:00Z", "03-01 08:00, 02-29 08:00, 02-28 08:00, 02-28 08:00"},
		{"until a day, and that day included", chronos.Cron("0 9 * * *").In(losAngeles).UntilDay("2026-12-31"),
			losAngeles, "2026-12-30T00:00:00Z", "12-30 09:00, 12-31 09:00"},
		{"the same in the text form", chronos.Cron("CRON_TZ=America/Los_Angeles 0 9 * * *; until=2026-12-31"),
			losAngeles, "2026-12-30T00:00:00Z", "12-30 09:00, 12-31 09:00"},
		{"until a time, which stays a time", chronos.Cron("0 9 * * *").Until(at("2026-12-31T00:00:00Z")),
			time.UTC, "2026-12-29T12:00:00Z", "12-30 09:00"},
		{"a zone for texts that name none", chronos.Cron("0 2 * * *").DefaultZone(berlin),
			berlin, "2027-01-01T12:00:00Z", "01-02 02:00, 01-03 02:00, 01-04 02:00, 01-05 02:00"},
		{"and one that a text names", chronos.Cron("CRON_TZ=America/New_York 0 2 * * *").DefaultZone(berlin),
			rig.Zone("America/New_York"), "2027-01-01T12:00:00Z", "01-02 02:00, 01-03 02:00, 01-04 02:00, 01-05 02:00"},
		{"UTC included", chronos.Cron("CRON_TZ=UTC 0 2 * * *").DefaultZone(berlin),
			time.UTC, "2027-01-01T12:00:00Z", "01-02 02:00, 01-03 02:00, 01-04 02:00, 01-05 02:00"},
	} {
		if err := c.schedule.Err(); err != nil {
			t.Errorf("%s: %v", c.wish, err)
			continue
		}
		var got []string
		for _, due := range c.schedule.NextN(at(c.after), 4) {
			got = append(got, due.In(c.in).Format("01-02 15:04"))
		}
		if text := strings.Join(got, ", "); text != c.want {
			t.Errorf("%s (%s):\n got %s\nwant %s", c.wish, c.schedule, text, c.want)
		}
		back, err := chronos.ParseSchedule(c.schedule.String())
		if err != nil || back.String() != c.schedule.String() {
			t.Errorf("%s: %s reads back as %s, %v", c.wish, c.schedule, back, err)
		}
	}
}

func TestNeverDueHasItsOwnError(t *testing.T) {
	for text, never := range map[string]bool{"0 0 31 2 *": true, "0 9 * * *; until=1980-01-01; from=1980-01-02": false, "61 * * * *": false} {
		err := chronos.Cron(text).Err()
		var field *chronos.FieldError
		if errors.Is(err, chronos.ErrNeverDue) != never || !errors.Is(err, chronos.ErrInvalid) || !errors.As(err, &field) || field.Field != "Job.Schedule" {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestJitterStaysWithinTheSchedule(t *testing.T) {
	end := time.Date(2027, 1, 3, 0, 20, 0, 0, time.UTC)
	s := chronos.Cron("0 0 * * *").Until(end).Jitter(3 * time.Hour)
	var jobs []chronos.Job
	for i := range 50 {
		jobs = append(jobs, chronos.Job{ID: fmt.Sprint("job-", i), Handler: "h", Schedule: s})
	}
	plan, err := chronos.Simulate(jobs, end.AddDate(0, 0, -3), end.AddDate(0, 0, 3))
	if err != nil {
		t.Fatal(err)
	}
	late := 0
	for _, fire := range plan.Fires {
		if fire.Start.After(end) {
			t.Errorf("%s starts at %v, after the end of its schedule", fire.Job, fire.Start)
		}
		if fire.Start.Sub(fire.Due) > time.Hour {
			late++
		}
	}
	if late == 0 {
		t.Error("no start is put off")
	}
}

// TestSchedulesOfOthersAreReviewed puts expressions that mean something else in the notation
// that they are of.
func TestSchedulesOfOthersAreReviewed(t *testing.T) {
	var log rig.SafeBuffer
	rig.InMemoryWith(t, chronos.Options{}, func(o *chronos.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) }, func(r *rig.Node) {
		job := func(id string, s chronos.Schedule) chronos.Job {
			return chronos.Job{ID: id, Handler: "h", Schedule: s}
		}
		for _, text := range []string{"0/15 * * * ? *", "0 10 * * ? *"} {
			if _, err := r.Put(r.Ctx, job("a", chronos.Cron(text))); !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), "EventBridge") {
				t.Errorf("%s: got %v", text, err)
			}
			if _, err := r.PutAll(r.Ctx, []chronos.Job{job("a", chronos.Cron(text))}); !errors.Is(err, chronos.ErrInvalid) {
				t.Errorf("PutAll of %s: got %v", text, err)
			}
		}
		berlin := rig.Zone("Europe/Berlin")
		for i, c := range []struct {
			s    chronos.Schedule
			hint string
		}{
			{chronos.Cron("0 8 ? * 2"), "day of the week 2 is TUE here"},
			{chronos.Every(24 * time.Hour).In(berlin), "the time zone Europe/Berlin has no effect"},
			{chronos.Cron("CRON_TZ=America/New_York 0 2 * * *").In(berlin), "its text says CRON_TZ=America/New_York, and In sets Europe/Berlin"},
		} {
			for range 2 { // the second time it is stored
				if _, err := r.Put(r.Ctx, job(fmt.Sprint("job-", i), c.s)); err != nil {
					t.Errorf("%s: %v", c.s, err)
				}
			}
			if n := strings.Count(log.String(), c.hint); n != 1 {
				t.Errorf("%s: warned %d times of %q in\n%s", c.s, n, c.hint, log.String())
			}
		}
		warnings := func() int { return strings.Count(log.String(), "may not say what was meant") }
		before := warnings()
		for _, s := range []chronos.Schedule{chronos.Cron("0 8 * * 2"), chronos.Cron("0 2 * * *").In(berlin), chronos.Cron("CRON_TZ=America/New_York 0 2 * * *").DefaultZone(berlin)} {
			if _, err := r.Put(r.Ctx, job("b", s)); err != nil || warnings() != before {
				t.Errorf("%s: %v, and a warning in\n%s", s, err, log.String())
			}
		}
	})
}

// A program that declares a text at each start goes on working when new jobs cannot have that text.
func TestRefusedTextStaysForItsStoredJob(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		const text = `@Scheduled(cron = "0 0 9 * * *", zone = TIME_ZONE)`
		job := chronos.Job{ID: "report", Handler: "h", Schedule: chronos.Cron(text)}
		_, errParse := chronos.ParseSchedule(text)
		_, errText := job.Schedule.MarshalText()
		_, errPut := r.Put(r.Ctx, job)
		_, errDeclare := r.Declare(r.Ctx, "app", []chronos.Job{job})
		for _, err := range []error{errParse, errText, errPut, errDeclare} {
			if !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), "zone is not a literal") {
				t.Errorf("a new job: %v", err)
			}
		}
		r.MustPut(chronos.Job{ID: "report", Handler: "h", Schedule: chronos.Cron("0 0 9 * * *")}) // as an earlier release has stored it
		job.Timeout = time.Minute
		r.MustPut(job)
		if result, err := r.Declare(r.Ctx, "app", []chronos.Job{job}); err != nil || len(result.Changed) != 1 || r.MustGet("report").State.NextDue.Hour() != 9 {
			t.Errorf("the stored job: %v, %v", result, err)
		}
	})
}
