package moving

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/chronos-go/chronos"
)

// dueTimes returns the first n due times of a schedule of robfig/cron.
func dueTimes(s cron.Schedule, from time.Time, n int) (out []time.Time) {
	for at := s.Next(from); !at.IsZero() && len(out) < n; at = s.Next(at) {
		out = append(out, at)
	}
	return out
}

// TestKeptSchedules checks each row of "Your schedules": Chronos refuses the text or reads it
// differently, and the line in the last column is due when robfig/cron runs the text.
func TestKeptSchedules(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2027, 1, 5, 10, 17, 3, 0, time.UTC)
	inZone := func(text string) (cron.Schedule, error) { return cron.ParseStandard("CRON_TZ=Europe/Berlin " + text) }
	beforeV3 := cron.NewParser(cron.Second | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.DowOptional).Parse
	yearLast := func(text string) (cron.Schedule, error) { return cron.ParseStandard(strings.TrimSuffix(text, " *")) }
	lines := map[string]struct {
		parse func(string) (cron.Schedule, error)
		read  *time.Location // the zone in which Chronos reads the unchanged text
		kept  chronos.Schedule
	}{
		`Cron("0 9 * * *").DefaultZone(zone)`:                {inZone, time.UTC, chronos.Cron("0 9 * * *").DefaultZone(zone)},
		`Every(24 * time.Hour).Anchor(time.Now())`:           {cron.ParseStandard, time.UTC, chronos.Every(24 * time.Hour).Anchor(now)},
		`Every(time.Second)`:                                 {cron.ParseStandard, time.UTC, chronos.Every(time.Second)},
		`Cron("0 * * * *")`:                                  {cron.ParseStandard, time.UTC, chronos.Cron("0 * * * *")},
		`Schedule{}`:                                         {cron.ParseStandard, time.UTC, chronos.Schedule{}},
		`Cron("0 0 1-31/2 * MON")`:                           {cron.ParseStandard, time.UTC, chronos.Cron("0 0 1-31/2 * MON")},
		`Cron("30 2 * * *").In(zone).SkipGap().RepeatBoth()`: {inZone, zone, chronos.Cron("30 2 * * *").In(zone).SkipGap().RepeatBoth()},
		`Cron("0 30 2 * * *")`:                               {beforeV3, time.UTC, chronos.Cron("0 30 2 * * *")},
		`Cron("0 9 * * *")`:                                  {yearLast, time.UTC, chronos.Cron("0 9 * * *")},
	}
	_, section, _ := strings.Cut(read(t, "../../docs/moving.md"), "\n## Your schedules\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := regexp.MustCompile("(?m)^\\| `(.+?)` \\| .+ \\| (.+) \\| `(.+)` \\|$").FindAllStringSubmatch(section, -1)
	if len(rows) != len(lines) {
		t.Errorf("the page has %d rows, and the test %d", len(rows), len(lines))
	}
	for _, row := range rows {
		const n = 400 // daily ones pass both changes of the clock
		text, refused, line := row[1], strings.HasPrefix(row[2], "is refused"), row[3]
		c, ok := lines[line]
		if !ok {
			t.Errorf("%s is not tested", line)
			continue
		}
		theirs, err := c.parse(text)
		if err != nil {
			t.Fatal(err)
		}
		want := dueTimes(theirs, now, n)
		if c.kept.Err() != nil || !slices.EqualFunc(c.kept.NextN(now, n), want, time.Time.Equal) {
			t.Errorf("%s does not keep %s: %v", line, text, c.kept.Err())
		}
		unchanged := chronos.Cron(text).DefaultZone(c.read)
		if (unchanged.Err() != nil) != refused {
			t.Errorf("%s %s, but its error is %v", text, row[2], unchanged.Err())
		}
		if !refused && slices.EqualFunc(unchanged.NextN(now, n), want, time.Time.Equal) {
			t.Errorf("%s means the same in Chronos", text)
		}
	}
}

// TestNoOtherSchedulesChange looks for differences that "Your schedules" does not list.
func TestNoOtherSchedulesChange(t *testing.T) {
	fields := [][]string{
		{"*", "0", "*/7", "5/15", "10-40/9", "0,30", "59-59", "?", "*/1", "*/60", "0/60", "0-10/20"},
		{"*", "9", "*/5", "3/4", "8-17", "0,23", "?", "*/24"},
		{"*", "?", "1", "*/1", "*/3", "2/10", "1-31", "13,28", "29", "31"},
		{"*", "*", "1", "*/5", "feb-apr", "3/3", "1-12", "*/12"},
		{"*", "?", "0", "*/1", "*/2", "1/2", "MON-FRI", "sun,sat", "0-6", "SUN-SAT/3"},
	}
	random := rand.New(rand.NewPCG(1, 1)) //nolint:gosec // repeatable
	from := time.Date(2027, 1, 5, 10, 17, 3, 0, time.UTC)
	for range 1000 {
		var parts []string
		for _, values := range fields {
			parts = append(parts, values[random.IntN(len(values))])
		}
		stepped := func(field string) bool { return strings.HasPrefix(field, "*/") && field != "*/1" }
		if stepped(parts[2]) || stepped(parts[4]) {
			continue // listed
		}
		text := strings.Join(parts, " ")
		theirs, err := cron.ParseStandard(text)
		if err != nil {
			t.Fatal(err)
		}
		if ours := chronos.Cron(text); !slices.EqualFunc(ours.NextN(from, 20), dueTimes(theirs, from, 20), time.Time.Equal) {
			t.Errorf("%s differs: %v", text, ours.Err())
		}
	}
}
