package moving

import (
	"sync"
	"time"

	"github.com/robfig/cron/v3"
)

// The five tasks of docs/moving.md#comparison in robfig/cron.

func robfigOneFunction(c *cron.Cron, report func()) error {
	_, err := c.AddFunc("0 9 * * MON-FRI", report)
	return err
}

func robfigAtStart(c *cron.Cron, report func()) {
	c.Schedule(cron.Every(time.Hour), cron.FuncJob(report))
	go report()
}

// once is a schedule with one due time, which robfig/cron lacks.
type once struct{ at time.Time }

func (o once) Next(now time.Time) time.Time {
	if now.Before(o.at) {
		return o.at
	}
	return time.Time{}
}

func robfigLater(c *cron.Cron, remind func(order), o order, at time.Time) {
	c.Schedule(once{at}, cron.FuncJob(func() { remind(o) }))
}

var entries sync.Map // by the ID of the order

func robfigCancel(c *cron.Cron, remind func(order), o order, at time.Time, id string) {
	entries.Store(o.ID, c.Schedule(once{at}, cron.FuncJob(func() { remind(o) })))
	if entry, ok := entries.LoadAndDelete(id); ok {
		c.Remove(entry.(cron.EntryID)) //nolint:forcetypeassert // the map has nothing else
	}
}

func robfigZones(c *cron.Cron, greet func(user), users []user) error {
	for _, u := range users {
		_, err := c.AddFunc("CRON_TZ="+u.Zone+" 0 9 * * *", func() { greet(u) })
		if err != nil {
			return err
		}
	}
	return nil
}
