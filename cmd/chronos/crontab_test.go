package main

import (
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Each line has one job, however the crontab has changed since the last import.
func TestImportAgain(t *testing.T) {
	inIncident(t, func(t *testing.T, i *incident) {
		for _, step := range [][2]string{
			{"0 1 * * * backup\n", "1 job added, 0 existed"},
			{"0 13 * * * backup\n0 1 * * * backup\n", "1 job added, 1 existed"},
			{"0 13 * * * backup\n", "0 jobs added, 1 existed"},
			{"0 13 * * * backup\n", "runs the same command at 0 1 * * *"},
			{"DB=shop\n0 1 * * * dump\n", "1 job added, 0 existed"},
			{"DB=blog\n0 1 * * * dump\nDB=shop\n0 1 * * * dump\n", "1 job added, 1 existed"},
			{"PATH=/bin\nDB=blog\n0 1 * * * dump\nDB=shop\n0 1 * * * dump\n", "0 jobs added, 2 existed"},
		} {
			i.in, i.width = step[0], 1000
			if out := i.want(exitDone, "crontab", "import", "-", "--zone", "UTC", "--yes"); !strings.Contains(out, step[1]) {
				t.Errorf("%q: %s", step[0], out)
			}
		}
	})
}

func TestImportShowsUsers(t *testing.T) {
	w := newTerminal(t)
	w.in, w.width = "0 1 * * * www-data tidy\n", 200
	out := w.want(exitDone, "crontab", "import", "-", "--zone", "UTC", "--system")
	if !strings.Contains(out, "USER") || strings.Count(out, "www-data") != 2 || !strings.Contains(out, "as the user of your program's process") {
		t.Error(out)
	}
}

func TestImportLikeCron(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		w.in = "0 1 * * * backup\n"
		w.says(exitDone, "crontab import - --zone UTC --yes --like-cron", "1 job added")
		for job, err := range r.Scheduler.Jobs(r.T.Context(), nil) {
			if err != nil || job.Overlap != chronos.OverlapAllowAll || job.Misfire != chronos.MisfireSkip || job.Delivery != chronos.AtLeastOnce {
				r.T.Errorf("the job has %s, %s and %s (%v)", job.Overlap, job.Misfire, job.Delivery, err)
			}
		}
	})
}
