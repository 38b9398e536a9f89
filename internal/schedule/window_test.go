package schedule

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// TestWindowOracle compares windows with a walk over the days: the times at which they open
// and close are those of the oracle for fixed times, and in between the interval is added
// up. It looks at days around changes of the clock.
func TestWindowOracle(t *testing.T) {
	r := random(t, 8)
	all := zones(t)
	names, checks := sortedKeys(all), 0
	names = slices.DeleteFunc(names, func(name string) bool { return len(all[name]) == 0 })
	for range 1500 + 1500**oracleSize {
		name := names[r.IntN(len(names))]
		zone, _ := time.LoadLocation(name)
		center := all[name][r.IntN(len(all[name]))]
		if center < 5*civil.DaySeconds {
			continue
		}
		opens, closes := r.IntN(24*60), r.IntN(24*60)
		if r.IntN(2) == 0 { // both ends at or near the change
			_, offset := time.Unix(center, 0).In(zone).Zone()
			near := func() int { return int((center+int64(offset))/60+30*r.Int64N(7)-90) % (24 * 60) }
			opens, closes = near(), near()
		}
		length := time.Duration((closes-opens+24*60)%(24*60)) * time.Minute
		if length < 2*time.Minute {
			continue
		}
		spec := Spec{Kind: KindEvery, Zone: name, Period: time.Minute + time.Duration(r.Int64N(int64(length-time.Minute))).Truncate(time.Second),
			Window: fmt.Sprintf("%02d:%02d..%02d:%02d", opens/60, opens%60, closes/60, closes%60)}
		var except dayList
		if r.IntN(2) == 0 {
			except = randomDays(r)
			spec.Except = except.text
		}
		s, err := Compile(spec)
		if err != nil {
			if !neverDue(err) {
				t.Fatalf("%v: %v", spec, err)
			}
			continue
		}
		from, to := time.Unix(center-2*civil.DaySeconds, 0), time.Unix(center+2*civil.DaySeconds, 0)
		var got []int64
		for at, ok := s.Next(from); ok && at.Before(to); at, ok = s.Next(at) {
			got = append(got, at.Unix())
		}
		want := naiveWindow(zone, from.Unix(), to.Unix(), opens, closes, int64(spec.Period/time.Second), except)
		if !slices.Equal(got, want) {
			t.Fatalf("%v around %v:\n got %v\nwant %v", spec, time.Unix(center, 0).In(zone), clock(got, name), clock(want, name))
		}
		checks += len(got)
	}
	t.Logf("%d checks", checks)
}

// naiveWindow lists what is due after from and before to.
func naiveWindow(zone *time.Location, from, to int64, opens, closes int, period int64, except dayList) (due []int64) {
	fixed := naive{min: term{text: "1"}, hour: term{text: "1"}} // at fixed times
	at := func(day int64, minute int) (int64, bool) {
		found := fixed.instants(zone, day+int64(minute)*60, GapShift, RepeatAuto)
		if len(found) == 0 {
			return 0, false
		}
		return found[0], true
	}
	for day := from/civil.DaySeconds*civil.DaySeconds - 3*civil.DaySeconds; day < to+2*civil.DaySeconds; day += civil.DaySeconds {
		open, ok := at(day, opens)
		if !ok || except.has(time.Unix(day, 0).UTC()) {
			continue
		}
		lastDay := day
		if closes < opens {
			lastDay += civil.DaySeconds
		}
		end, ok := at(lastDay, closes)
		for !ok { // a correction of the clock has skipped it
			lastDay += civil.DaySeconds
			end, ok = at(lastDay, closes)
		}
		for ; open <= end; open += period {
			if from < open && open < to {
				due = append(due, open)
			}
		}
	}
	slices.Sort(due)
	return slices.Compact(due)
}

func TestWindowRefuses(t *testing.T) {
	for text, field := range map[string]string{
		"@every 45m; window=11:00":                                     "window",
		"@every 45m; window=11:00..25:00":                              "window",
		"@every 45m; window=11:00..11:00":                              "window",
		"@every 45m; window=11:00..11:30":                              "window",
		"@every 45m; window=11:00..12:00; anchor=2026-11-23T06:00:00Z": "anchor",
		"@after 45m; window=11:00..12:00":                              "window",
		"0 9 * * *; window=11:00..12:00":                               "window",
	} {
		specs, err := Parse(text)
		if err == nil {
			_, err = Compile(specs...)
		}
		checkError(t, err, len(text))
		if e := err.(*Error); e.Field != field {
			t.Errorf("%q: got %v, want an error of %s", text, err, field)
		}
	}
}

func TestWindowOpensWhereAnotherClosesInTheGap(t *testing.T) {
	for _, c := range [][3]string{
		{"CRON_TZ=Europe/Berlin @every 5m; window=03:00..02:00", "2027-03-28T01:00:00Z", "2027-03-28T01:05:00Z"},
		{"CRON_TZ=Europe/Berlin @every 5m; window=02:30..02:10", "2027-03-28T01:00:00Z", "2027-03-28T01:05:00Z"},
		{"CRON_TZ=Europe/Berlin @every 5m; window=02:10..02:30", "2027-03-28T01:00:00Z", "2027-03-29T00:10:00Z"},
		{"CRON_TZ=America/Nuuk @every 5m; window=00:00..23:30", "2027-03-28T01:00:00Z", "2027-03-28T01:05:00Z"},
		{"CRON_TZ=America/Nuuk @every 5m; window=23:30..00:00", "2027-03-28T01:00:00Z", "2027-03-29T00:30:00Z"},
	} {
		if got := dueTimes(t, CronBuilder(c[0]), c[1], 1); got[0] != c[2] {
			t.Errorf("%s after %s: got %s, want %s", c[0], c[1], got[0], c[2])
		}
	}
}
