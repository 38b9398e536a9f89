package moving

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// TestMissedNight: what the page says about a job whose program was down at night. The program
// declares its jobs at each start, as after a reload.
func TestMissedNight(t *testing.T) {
	for name, c := range map[string]struct {
		reload func(t *testing.T, s *chronos.Scheduler, job chronos.Job) error
		policy chronos.Misfire
		runs   int
	}{
		"Declare":              {declareAll, "", 1},
		"Declare, MisfireSkip": {declareAll, chronos.MisfireSkip, 0},
		"remove all, add all":  {removeAndAdd, "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				backups := 0
				k := chronostest.New(t, chronostest.Options{
					OnDisk: true, Start: time.Date(2027, 1, 4, 20, 0, 0, 0, time.UTC),
					Declare: func(s *chronos.Scheduler) error {
						if err := s.Handle("backup", func(context.Context, chronos.Execution) error { backups++; return nil }); err != nil {
							return err
						}
						return c.reload(t, s, chronos.Job{ID: "backup", Handler: "backup", Schedule: chronos.Cron("0 3 * * *"), Misfire: c.policy})
					},
				})
				node := k.Nodes()[0]
				k.Advance(time.Hour)
				k.Kill(node)
				k.Advance(12 * time.Hour)
				k.Restart(node)
				k.Advance(time.Hour)
				if backups != c.runs {
					t.Errorf("%d backups in the daytime, want %d", backups, c.runs)
				}
				k.Advance(24 * time.Hour)
				if backups != c.runs+1 {
					t.Errorf("%d backups after the next night, want %d", backups, c.runs+1)
				}
			})
		})
	}
}

func declareAll(t *testing.T, s *chronos.Scheduler, job chronos.Job) error {
	_, err := s.Declare(t.Context(), "backups", []chronos.Job{job})
	return err
}

func removeAndAdd(t *testing.T, s *chronos.Scheduler, job chronos.Job) error {
	for old, err := range s.Jobs(t.Context(), nil) {
		if err == nil {
			err = s.Delete(t.Context(), old.ID)
		}
		if err != nil {
			return err
		}
	}
	_, err := s.Put(t.Context(), job)
	return err
}
