package main

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestWhyNamesTheCallOfAfterFailure(t *testing.T) {
	for _, pauses := range []bool{false, true} {
		rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
			w := terminalOf(r.T, r.Scheduler)
			var mended atomic.Bool
			mail := chronos.Define(r.Scheduler, chronos.Job{ID: "mail", PauseGroupOnFailure: pauses, Retry: chronos.Retry{MaxAttempts: 1}},
				func(context.Context, chronos.Execution, string) error { return rig.ErrBoom })
			mail.AfterFailure(func(context.Context, chronos.Execution, string) error {
				if mended.Load() {
					return nil
				}
				return chronos.Permanent(errors.New("the help desk is down"))
			})
			r.MustHandle(rig.Fail)
			r.Start()
			time.Sleep(time.Second)
			r.MustPut(chronos.Job{ID: "audit", Follow: chronos.Follow{Job: "mail", On: chronos.FollowFailure}})
			id := r.MustTrigger("mail", chronos.TriggerRequest{Group: "ann", Payload: []byte(`"hello"`)}).ID
			time.Sleep(time.Minute)
			call := r.Ledger("mail/AfterFailure")[0].ID
			questions := []string{"why mail", "why mail --group ann", "why " + id}
			for _, line := range questions {
				w.says(exitDone, line, "The call of AfterFailure for "+id+" has failed: the help desk is down", "chronos why "+call, "!audit")
				w.says(exitDone, line+" --json", `"code":"after-failure"`, `"execution":"`+call)
				w.notFinding(":followers").says(exitDone, line, "boom", "!The call of")
			}
			mended.Store(true)
			w.says(exitDone, "redrive "+call+" --wait")
			for _, line := range questions {
				w.says(exitDone, line, "The call of AfterFailure for "+id+" has succeeded", call, "!help desk")
			}
			w.says(exitDone, "dismiss "+id)
			w.says(exitDone, "why "+id, "The call of AfterFailure")
		})
	}
}
