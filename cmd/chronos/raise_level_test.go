package main

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A command does not end the time for going back unless the user says so.
func TestCommandsKeepTheLevel(t *testing.T) {
	for _, line := range []string{
		"pause report", "pause report --group g", "retry report --all", "erase --group g", "erase --job report", "trigger report --at 2h",
		"redrive once", "redrive once --all", "dismiss once --all", "schedule report @daily --group g", "end-group report --group g",
		"crontab import - --zone UTC --yes",
	} {
		t.Run(line, func(t *testing.T) {
			rig.UpgradedToNext(t, chronos.Options{Logger: quiet}, func(r *rig.Node, next *rig.NextRelease) {
				w := terminalOf(r.T, r.Scheduler)
				w.in = "0 1 * * * backup\n"
				// The handler takes time, because a command exits with 3 if its run has failed before the answer.
				r.Must(r.Handle("fail", rig.IgnoreContext(100*time.Millisecond, rig.ErrBoom)))
				r.MustPut(chronos.Job{ID: "report", Handler: "fail", Retry: hourly})
				r.MustPut(chronos.Job{ID: "once", Handler: "fail"})
				r.Start()
				w.says(exitBad, "trigger once --wait")
				w.says(exitDone, "trigger report --group g")
				time.Sleep(time.Second)

				next.Require("Job.Future")
				w.says(exitFailed, line, "--raise-level")
				if level := r.Status().Level; level != int(rig.NextLevel-1) {
					r.T.Errorf("the level has risen to %d", level)
				}
				w.says(exitDone, line+" --raise-level")
				if level := r.Status().Level; level != int(rig.NextLevel) {
					r.T.Errorf("the level is %d after --raise-level", level)
				}
			})
		})
	}
}

func TestRaiseLevel(t *testing.T) {
	rig.UpgradedToNext(t, chronos.Options{Logger: quiet}, func(r *rig.Node, _ *rig.NextRelease) {
		w := terminalOf(r.T, r.Scheduler)
		w.says(exitDone, "raise-level", "is in use")
		if level := r.Status().Level; level != int(rig.NextLevel) {
			r.T.Errorf("the level is %d", level)
		}
	})
}
