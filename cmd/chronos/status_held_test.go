package main

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestStatusNamesHeldWork(t *testing.T) {
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		w := terminalOf(s.T, s.Scheduler)
		w.width = 0
		s.MustHandle(rig.Succeed)
		s.MustPut(chronos.Job{ID: "mail", Handler: "h"})
		s.MustPut(chronos.Job{ID: "ship", Handler: "h"})
		s.Must(s.PauseWith(chronos.WithActor(s.Ctx, "bob"), "mail", chronos.PauseOptions{Until: time.Now().Add(time.Hour), Note: "moving\u202e"}))
		s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "eve"), "ship", "acme", ""))
		for i := range 4 {
			s.MustTrigger("mail", chronos.TriggerRequest{Group: fmt.Sprint(i)})
			s.MustTrigger("ship", chronos.TriggerRequest{Group: "acme"})
			s.Pass(time.Minute)
		}
		w.says(exitDone, "status", "4 runs of job mail, paused by bob", "until", `4 runs of group "acme" of job ship, paused by eve`, "8 waiting", "HELD",
			"!grows", "!stalls", "!does not shrink", "!\u202e")
		w.says(exitDone, "kinds", "HELD", "!grows")
	})
}

func TestShareOfFailuresCountsSleeps(t *testing.T) {
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		w := terminalOf(s.T, s.Scheduler)
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Note == "0" {
				return troubles.ErrRefused
			}
			return chronos.Sleep(ctx, "rest", time.Hour)
		})
		s.MustPut(chronos.Job{ID: "trial", Handler: "h", Parallel: 4})
		for i := range 10 {
			s.MustTrigger("trial", chronos.TriggerRequest{Note: fmt.Sprint(i)})
		}
		s.Pass(time.Minute)
		w.says(exitDone, "status", " 10%")
	})
}

func TestChangesListTheTriggersOfTheCommand(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.book(chronos.TriggerRequest{}, "1")
		b.says(exitDone, "changes", "!by hand")
		b.want(exitDone, "trigger", "book", "--group", "ada", "--note", "once more")
		b.says(exitDone, "changes", "triggered 1 run by hand", "group: ada", "note: once more")
	})
}
