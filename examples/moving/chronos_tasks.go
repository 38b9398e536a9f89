package moving

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
)

// The five tasks of docs/moving.md#comparison in Chronos.

func chronosOneFunction(s *chronos.Scheduler, report func(context.Context) error) {
	s.Func("report", chronos.Cron("0 9 * * MON-FRI"), report)
}

func chronosAtStart(s *chronos.Scheduler, report func(context.Context, chronos.Execution, struct{}) error) {
	chronos.Define(s, chronos.Job{ID: "report", Schedule: chronos.Every(time.Hour), RunAtStart: true}, report)
}

func chronosLater(ctx context.Context, s *chronos.Scheduler, remind func(context.Context, chronos.Execution, order) error, o order, at time.Time) error {
	reminder := chronos.Define(s, chronos.Job{ID: "remind"}, remind)
	_, err := reminder.Trigger(ctx, o, chronos.TriggerRequest{At: at})
	return err
}

func chronosCancel(ctx context.Context, s *chronos.Scheduler, remind func(context.Context, chronos.Execution, order) error, o order, at time.Time, id string) error {
	reminder := chronos.Define(s, chronos.Job{ID: "remind"}, remind)
	_, err := reminder.Trigger(ctx, o, chronos.TriggerRequest{At: at, Group: "order/" + o.ID})
	if err != nil {
		return err
	}
	_, err = s.CancelGroup(ctx, "remind", "order/"+id)
	return err
}

func chronosZones(ctx context.Context, s *chronos.Scheduler, greet func(context.Context, chronos.Execution, user) error, users []user) error {
	greeting := chronos.Define(s, chronos.Job{ID: "greet"}, greet)
	for _, u := range users {
		_, err := greeting.Schedule(ctx, "user/"+u.ID, chronos.Cron("CRON_TZ="+u.Zone+" 0 9 * * *"), u)
		if err != nil {
			return err
		}
	}
	return nil
}
