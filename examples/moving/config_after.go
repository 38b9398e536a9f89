package moving

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"time"

	"github.com/chronos-go/chronos"
)

// configAfter declares a backup job for each entry of schedules, which maps names from a user's
// configuration to cron expressions. Call it at the start and after each reload.
func configAfter(ctx context.Context, s *chronos.Scheduler, schedules map[string]string) error {
	zone, err := chronos.LocalZone()
	if err != nil {
		return err
	}
	var jobs []chronos.Job
	for name, text := range schedules {
		schedule := chronos.Cron(text).DefaultZone(zone)
		if err := schedule.Err(); err != nil { // Declare would refuse the other jobs, too
			slog.ErrorContext(ctx, "backup is not scheduled", "name", name, "error", err)
			continue
		}
		jobs = append(jobs, chronos.Job{
			// A name may have spaces and letters that an ID may not.
			ID: fmt.Sprintf("%.8x", sha256.Sum256([]byte(name))), Description: name,
			// Payloads are stored unencrypted, so the handler looks up passwords by the name.
			Handler: "backup", Payload: []byte(name), Schedule: schedule,
			// A backup that is over an hour late, or was interrupted, waits for its next due time.
			CatchUpWindow: time.Hour, Delivery: chronos.AtMostOnce,
		})
	}
	_, err = s.DeclareWith(ctx, "backups", jobs, chronos.DeclareOptions{AllowEmpty: true})
	return err
}
