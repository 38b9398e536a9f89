package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// For a day, status says what a restore has lost, and runs lists that.
func TestStatusAfterRestore(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustTrigger("job", chronos.TriggerRequest{})
		for range 2 {
			r.MustTrigger("job", chronos.TriggerRequest{At: time.Now().Add(time.Minute)})
		}
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.Opts.InMemory = false // so that the restored state outlasts a stop
		r.Opts.Dir = r.T.TempDir()
		r.StopFor(time.Hour)
		r.Must(r.Restore(r.Ctx, &file))
		r.MustHandle(rig.Succeed)
		r.Start()
		w := terminalOf(r.T, r.Scheduler)
		w.width = 0
		const lost = "runs --status missed --status lost --since 2000-01-01T01:00:00Z"
		w.says(exitDone, "status", "results after 2000-01-01 00:00", "left out 3 executions")
		if out := w.want(exitDone, strings.Fields(lost)...); strings.Count(out, "backup was restored") != 3 {
			r.T.Errorf("the lost runs are %s", out)
		}
		w = restartAfter(r, 23*time.Hour)
		w.says(exitDone, "status", "may be lost")
		w = restartAfter(r, 2*time.Hour)
		w.says(exitDone, "status", "from the backup of", "!may be lost", "!as missed")
	})
}

func TestStatusNamesAnotherWriter(t *testing.T) {
	o := chronos.Options{Backups: &chronos.Backups{Store: backup.Dir(t.TempDir())}}
	rig.InMemory(t, o, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.StopFor(0) // in memory and without Restore, so the backup is that of another scheduler
		r.Start()
		w := terminalOf(r.T, r.Scheduler)
		w.width = 0
		w.says(exitDone, "status", "Another scheduler has taken the store")
	})
}

// restartAfter lets time pass while the scheduler is stopped, which costs nothing, and returns a new terminal.
func restartAfter(r *rig.Node, d time.Duration) *terminal {
	r.StopFor(d)
	r.Start()
	w := terminalOf(r.T, r.Scheduler)
	w.width = 0
	return w
}
