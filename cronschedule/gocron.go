package cronschedule

import (
	"fmt"
	"sync/atomic"
	"time"
)

// Gocron is a gocron.Cron. It reads the text of a gocron.CronJob as Parse does, with the location of
// the scheduler as its zone. Give each job its own:
//
//	s.NewJob(gocron.CronJob("30 2 * * *", false), task, gocron.WithCronImplementation(new(cronschedule.Gocron)))
type Gocron struct{ parsed atomic.Pointer[gocronText] }

// gocronText is what a Gocron was told once, and keeps: gocron asks from several goroutines.
type gocronText struct {
	text  string
	zone  *time.Location
	times Schedule
}

// IsValid parses the text and keeps it for Next; gocron calls it when a job is added. A Gocron
// holds one schedule, so it refuses a second text or zone.
func (g *Gocron) IsValid(text string, zone *time.Location, now time.Time) error {
	times, err := Parse(text, zone)
	if err != nil {
		return err
	}
	if times.Next(now).IsZero() {
		return fmt.Errorf("cronschedule: %q has no due time after %s", text, now.Format(time.RFC3339))
	}
	if g.parsed.CompareAndSwap(nil, &gocronText{text, zone, times}) {
		return nil
	}
	if was := g.parsed.Load(); was.text != text || was.zone != zone {
		return fmt.Errorf("cronschedule: this Gocron already has the text %q; give each job its own", was.text)
	}
	return nil
}

// Next returns the first due time after last, or the zero Time if there is none.
func (g *Gocron) Next(last time.Time) time.Time {
	parsed := g.parsed.Load()
	if parsed == nil { // IsValid has not accepted a text yet
		return time.Time{}
	}
	next := parsed.times.Next(last)
	if next.IsZero() {
		return next
	}
	return avoidDuplicateCheck(next.In(parsed.zone), last)
}

// avoidDuplicateCheck returns the same instant as next, in a zone where it reads differently from
// last. gocron drops a run whose date and time of day equal those of the last run. When clocks go
// back, an hourly job is due at 02:00+02:00 and 02:00+01:00, so the latter becomes 01:00+00:00.
func avoidDuplicateCheck(next, last time.Time) time.Time {
	if next.Format(time.DateTime) != last.Format(time.DateTime) {
		return next
	}
	_, offsetSeconds := next.Zone()
	return next.In(time.FixedZone("", offsetSeconds-3600))
}
