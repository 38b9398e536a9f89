package schedule

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func FuzzParse(f *testing.F) {
	for _, text := range []string{
		"*/5 * * * *", "CRON_TZ=Europe/Berlin 0 0 L * FRI#2; jitter=30s", "TZ=UTC @daily; gap=skip; repeat=both; days=and",
		"@every 90s; anchor=2026-11-23T06:00:00+01:00", "@after 5m; from=2026-11-23T06:00:00Z", "@at 2262-04-11T23:47:16.854775807Z",
		"0 H(22-2)/2 L-3,LW,28-3 * FRI-MON; seed=x; roll=nearest; holidays=12-24..01-02; except=SAT,2026-01-01..2026-03-01; not=* 3 * * * + & H * 13 * FRI | @every 5m; except=SUN",
		"@every", "; ;", "|", "0 0 * * MON; except=MON", "* * * * *; not=* * * * *", "0 0 1 * *; roll=following; holidays=01-01..12-31", "TZ=", `TZ="Asia/Tokyo" @daily`, `TZ="'UTC'" @daily`, `@Scheduled(cron = "0 0 9 * * *", zone = "'UTC'")`, "@at 0000-01-01T00:00:00+14:00", "@every -1ns; jitter=-1h",
		"0 * * * *; jitter=1us", "0 6 31 * TUE; every=2 weeks from 2027-01-05; short=last; until=2031-02-03", "CRON_TZ=Africa/Cairo @every 45m; window=23:00..02:00; except=SAT",
		"0 9 * * *; business-day=-2; holidays=12-25; from=2027-01-01", "cron(0 10 ? * 2-6 *)", "rate(5 minutes)", "at(2026-12-20T13:00:00)", "Mon..Fri *-*~02 09:00 Europe/Berlin",
		"@Scheduled(cron = \"0 0 9 13 * FRI\", zone = \"Asia/Tokyo\")", "- cron: '30 5 * * 1,3' # c", "TZ=Europe/London\r\nH 3 * * *", "0, 30 * * * *", "0 0 LW-2 * *", "every 3 weeks 2 days",
		`@Scheduled(cron = "0 0 9 * * *", zone = "America/New York")`, `@Scheduled(cron = "0 30 2 * * */2", zone = ZONE)`, "TZ=Europe/Berlin cron('H/1 H(0-7) 1-7 * 1')",
		"OnCalendar=Mon-Fri 02:30 Europe/Berlin", `"schedule": "0 5 * * *",`, "DTSTART;TZID=Japan:20270105T090000 RRULE:FREQ=MONTHLY;INTERVAL=2;BYDAY=-1FR", "every other Tuesday at 9",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		specs, err := Parse(text)
		if err != nil {
			checkError(t, err, len(text))
			return
		}
		if again, err := Parse(Format(specs)); err != nil || !slices.Equal(again, specs) {
			t.Fatalf("%q: %q gives %+v, %v", text, Format(specs), again, err)
		}
		_, _ = CronBuilder(text).Review() // it must not panic, whatever Compile says
		c := Compiler{searchSteps: stepCounter{new(int64)}}
		s, err := c.Compile(specs...)
		if err != nil {
			checkError(t, err, len(text))
			return
		}
		if !slices.Equal(s.Specs(), specs) {
			t.Fatalf("%q: Compile changed %+v to %+v", text, specs, s.Specs())
		}
		if end := EndOf(Format(specs)); end != s.End() {
			t.Fatalf("%q: EndOf gives %d, and End %d", text, end, s.End())
		}
		checkNext(t, s, time.Time{}, c.searchSteps.count)
	})
}

// An edit that names no end never gives an ended schedule a due time more than a few days later.
func FuzzKeeping(f *testing.F) {
	f.Add("0 12 1 * *; until=2050-03-01T11:59:59Z; short=last", "CRON_TZ=Pacific/Auckland 0 9 1 * *")
	f.Add("@every 720h; from=2050-01-01; until=2050-03-01; except=SUN", "0 9 * * * | @after 1h")
	f.Add("@daily; until=2050-01-01 | @hourly; until=2051-01-01", "@at 2052-01-01T00:00:00Z")
	f.Fuzz(func(t *testing.T, oldText, text string) {
		old, err := CronBuilder(oldText).OfJob("job").Compile()
		if err != nil || !old.HasEnd() || strings.Contains(strings.ToLower(text), "until") {
			return
		}
		edited, err := CronBuilder(text).Keeping(CronBuilder(oldText), "job", nil, time.Time{})
		if err != nil {
			return
		}
		s, err := edited.AllowingEarlyEnd().OfJob("job").Compile()
		if err != nil || s.Is(KindAfter) {
			return
		}
		if due, ok := s.Next(time.Unix(0, max(old.End(), 0)).Add(4 * 24 * time.Hour)); ok {
			t.Fatalf("%q after %q is due at %v", text, oldText, due)
		}
	})
}

func FuzzCompile(f *testing.F) {
	f.Add("*/5 * * * *", "", "", "", int64(0), uint8(0))
	f.Add("0 30 2 8-14 3 SUN 2026-2200/3", "America/New_York", "12-25,SAT", "* 3 * * *", int64(1772953200), uint8(0xff))
	f.Add("0 0 1W,31W,L 2 5L,FRI#5", "Pacific/Apia", "2011-12-01..2012-02-03", "", int64(1325239200), uint8(1))
	f.Add("0 0 30 2 *", "Australia/Lord_Howe", "", "0 0 * * * + & * * 13 * FRI", int64(-1), uint8(7))
	f.Fuzz(func(t *testing.T, expr, zone, days, not string, at int64, policy uint8) {
		c := Compiler{searchSteps: stepCounter{new(int64)}}
		s, err := c.Compile(Spec{Expr: expr, Zone: zone, Gap: Gap(policy & 1), Repeat: Repeat(policy >> 1 & 3), AndDays: policy&8 != 0,
			Except: days, Not: not, Roll: Roll(policy >> 4 % 6)})
		if err != nil {
			checkError(t, err, len(expr)+len(not))
			return
		}
		if again, err := Parse(Format(s.Specs())); err != nil || !slices.Equal(again, s.Specs()) {
			t.Fatalf("%q gives %+v, %v", s.Specs(), again, err)
		}
		checkNext(t, s, time.Unix(at, 0), c.searchSteps.count)
	})
}

func checkError(t *testing.T, err error, length int) {
	t.Helper()
	var e *Error
	if !errors.As(err, &e) || e.Field == "" || e.Reason == "" || e.Pos < -1 || e.Pos > max(length, len(e.Text)) {
		t.Fatalf("poor error %#v", err)
	}
}

func checkNext(t *testing.T, s *Schedule, at time.Time, steps *int64) {
	t.Helper()
	if text := s.Describe(); len(text) < 5 {
		t.Fatalf("%v is described as %q", s.Specs(), text)
	}
	for range 3 {
		*steps = 0
		next, ok := s.Next(at)
		if *steps > maxSteps*int64(len(s.rules)) {
			t.Fatalf("%v after %v took %d steps", s.Specs(), at, *steps)
		}
		if !ok {
			break
		}
		if !next.After(at) || !inSupportedRange(next) {
			t.Fatalf("%v after %v: got %v", s.Specs(), at, next)
		}
		at = next
	}
}
