package moving

import (
	"time"

	"github.com/go-co-op/gocron/v2"
)

// The five tasks of docs/moving.md#comparison in gocron.

func gocronOneFunction(s gocron.Scheduler, report func()) error {
	_, err := s.NewJob(gocron.CronJob("0 9 * * MON-FRI", false), gocron.NewTask(report))
	return err
}

func gocronAtStart(s gocron.Scheduler, report func()) error {
	now := gocron.WithStartAt(gocron.WithStartImmediately())
	_, err := s.NewJob(gocron.DurationJob(time.Hour), gocron.NewTask(report), now)
	return err
}

func gocronLater(s gocron.Scheduler, remind func(order), o order, at time.Time) error {
	_, err := s.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at)), gocron.NewTask(remind, o))
	return err
}

func gocronCancel(s gocron.Scheduler, remind func(order), o order, at time.Time, id string) error {
	when := gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at))
	_, err := s.NewJob(when, gocron.NewTask(remind, o), gocron.WithTags(o.ID))
	if err != nil {
		return err
	}
	s.RemoveByTags(id)
	return nil
}

func gocronZones(s gocron.Scheduler, greet func(user), users []user) error {
	for _, u := range users {
		_, err := s.NewJob(gocron.CronJob("CRON_TZ="+u.Zone+" 0 9 * * *", false), gocron.NewTask(greet, u))
		if err != nil {
			return err
		}
	}
	return nil
}
