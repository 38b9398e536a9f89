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
type Gocron struct{ read atomic.Pointer[gocronText] }

// gocronText is what a Gocron was told once, and keeps: gocron asks from several goroutines.
type gocronText struct {
	text  string
	zone  *time.Location
	times Schedule
}

// IsValid reads the text. gocron calls it when a job is added.
func (g *Gocron) IsValid(text string, zone *time.Location, now time.Time) error {
	times, err := Parse(text, zone)
	if err != nil {
		return err
	}
	if times.Next(now).IsZero() {
		return fmt.Errorf("cronschedule: %q has no due time after %s", text, now.Format(time.RFC3339))
	}
	if g.read.CompareAndSwap(nil, &gocronText{text, zone, times}) {
		return nil
	}
	if was := g.read.Load(); was.text != text || was.zone != zone {
		return fmt.Errorf("cronschedule: this Gocron already has the text %q; give each job its own", was.text)
	}
	return nil
}

// Next returns the first due time after last, or the zero Time.
func (g *Gocron) Next(last time.Time) time.Time {
	read := g.read.Load()
	if read == nil {
		return time.Time{}
	}
	next := read.times.Next(last)
	if next.IsZero() {
		return next
	}
	next = next.In(read.zone)
	if next.Format(time.DateTime) == last.Format(time.DateTime) {
		// gocron leaves out a time at which the clock shows the same as at the last one, also where
		// an hourly job is due in both hours. In a zone an hour behind, the clock shows another time.
		_, offset := next.Zone()
		return next.In(time.FixedZone("", offset-3600))
	}
	return next
}
