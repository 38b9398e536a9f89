package moving

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/riverqueue/river"
	"github.com/robfig/cron/v3"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/cronschedule"
)

var (
	_ cron.Schedule          = cronschedule.Schedule{}
	_ river.PeriodicSchedule = cronschedule.Schedule{}
	_ gocron.Cron            = (*cronschedule.Gocron)(nil)
)

// chronosParser is the parser in the documentation of cronschedule.
type chronosParser struct{}

func (chronosParser) Parse(text string) (cron.Schedule, error) {
	return cronschedule.Parse(text, time.Local)
}

// TestSchedulesElsewhere runs the same jobs with the parsers of the other schedulers and with that of
// Chronos, in the two nights in which the clock changes in Berlin.
func TestSchedulesElsewhere(t *testing.T) {
	const nightly, hourly = "30 2 * * *", "0 * * * *"
	spring, autumn := time.Date(2000, 3, 26, 0, 0, 0, 0, time.UTC), time.Date(2000, 10, 29, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		text         string
		night        time.Time // its first two hours in UTC, and the hour before them
		robfig       string    // when it runs with the parser of robfig/cron
		gocron, here string
	}{
		{nightly, spring, "", "", "01:00"}, // 02:30 does not exist
		{nightly, autumn, "00:30 01:30", "00:30", "00:30"},
		{hourly, spring, "23:00 00:00 01:00 02:00", "23:00 00:00 01:00 02:00", "23:00 00:00 01:00 02:00"},
		{hourly, autumn, "23:00 00:00 01:00 02:00", "23:00 00:00 02:00", "23:00 00:00 01:00 02:00"},
	} {
		t.Run(fmt.Sprintf("%s in %s", c.text, c.night.Month()), func(t *testing.T) {
			t.Setenv("TZ", "Europe/Berlin")
			for name, run := range map[string]struct {
				start func(text string, zone *time.Location, job func()) (stop func(), err error)
				want  string
			}{
				"robfig":                   {startRobfig(), c.robfig},
				"robfig with cronschedule": {startRobfig(cron.WithParser(chronosParser{})), c.here},
				"gocron":                   {startGocron(func() []gocron.JobOption { return nil }), c.gocron},
				"gocron with cronschedule": {startGocron(func() []gocron.JobOption {
					return []gocron.JobOption{gocron.WithCronImplementation(new(cronschedule.Gocron))}
				}), c.here},
			} {
				if got := runsIn(t, c.night, c.text, run.start); got != run.want {
					t.Errorf("%s: ran at %q, want %q", name, got, run.want)
				}
			}
		})
	}
}

// runsIn returns when a job runs from an hour before the night to two hours after its begin, in UTC.
func runsIn(t *testing.T, night time.Time, text string, start func(string, *time.Location, func()) (func(), error)) string {
	var ran []string
	synctest.Test(t, func(t *testing.T) {
		berlin, err := time.LoadLocation("Europe/Berlin")
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Until(night.Add(-61 * time.Minute)))
		stop, err := start(text, berlin, func() { ran = append(ran, time.Now().UTC().Format("15:04")) })
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(3*time.Hour + 2*time.Minute)
		stop()
	})
	return strings.Join(ran, " ")
}

func startRobfig(options ...cron.Option) func(string, *time.Location, func()) (func(), error) {
	return func(text string, zone *time.Location, job func()) (func(), error) {
		c := cron.New(append(slices.Clone(options), cron.WithLocation(zone))...)
		if _, err := c.AddFunc(text, job); err != nil {
			return nil, err
		}
		c.Start()
		return func() { <-c.Stop().Done() }, nil
	}
}

func startGocron(options func() []gocron.JobOption) func(string, *time.Location, func()) (func(), error) {
	return func(text string, zone *time.Location, job func()) (func(), error) {
		s, err := gocron.NewScheduler(gocron.WithLocation(zone))
		if err != nil {
			return nil, err
		}
		if _, err := s.NewJob(gocron.CronJob(text, false), gocron.NewTask(job), options()...); err != nil {
			return nil, err
		}
		s.Start()
		return func() { _ = s.Shutdown() }, nil
	}
}

// A schedule that was combined in Go is passed on as its text.
func TestCombinedElsewhere(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	payday := chronos.Cron("0 9 * * *").In(berlin).BusinessDay(-2, "12-25..12-26")
	text, err := payday.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	passed, err := cronschedule.Parse(string(text), time.UTC)
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, want := range payday.NextN(at, 24) {
		if at = passed.Next(at); !at.Equal(want) {
			t.Fatalf("%s: due at %s, want %s", text, at, want)
		}
	}
}
