package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// whyAgrees checks that "chronos why" has a finding of "chronos status", for each part of its subject.
func (w *terminal) whyAgrees(f chronos.Finding) {
	w.t.Helper()
	s := f.Subject
	for subject, name := range map[string]string{s.Job: s.Job, s.Execution: s.Execution, s.Job + " --group " + s.Group: s.Group} {
		if name != "" {
			repair := strings.TrimPrefix(f.Repair, "chronos why "+subject)
			w.says(exitDone, "why "+subject, append(alternatives(repair), f.Text, firstLine(f.Error), "!Nothing keeps")...)
		}
	}
}

func TestWhyPrintsAFailureOnce(t *testing.T) {
	for _, pauses := range []bool{false, true} {
		inBank(t, chronos.Job{PauseGroupOnFailure: pauses}, func(t *testing.T, b *bank) {
			b.width = 0
			id := b.book(chronos.TriggerRequest{Group: "ann"}, "one")
			for _, line := range []string{"why book", "why book --group ann", "why " + id} {
				b.says(exitDone, line+" --json", `"severity"`, `failed","text"`)
				if out := b.want(exitDone, strings.Fields(line)...); strings.Count(out, "the bank is down") != 1 {
					t.Errorf("chronos %s:\n%s", line, out)
				}
			}
		})
	}
}

func TestWhyOfJobsThatShareAFinding(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.Start()
		for n := range 9 {
			r.MustPut(chronos.Job{ID: fmt.Sprint("mail-", n)})
		}
		for n := range 8 {
			r.MustTrigger(fmt.Sprint("mail-", n), chronos.TriggerRequest{})
		}
		time.Sleep(time.Second)
		w := terminalOf(r.T, r.Scheduler)
		w.says(exitDone, "why mail-7 --json", `"code":"failing"`)
		w.says(exitDone, "why mail-8 --json", `!"code":"failing"`)
	})
}

func TestStatusCountsPostponedItems(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		r.MustHandle(func(context.Context, chronos.Execution) error { return chronos.RetryAfter(time.Hour, nil) })
		r.MustPut(chronos.Job{ID: "poll", Parallel: 4})
		r.Start()
		enqueue(r, "poll", 3, chronos.TriggerRequest{})
		time.Sleep(time.Second)
		terminalOf(r.T, r.Scheduler).says(exitDone, "status", "0 running, 3 waiting (3 postponed)")
	})
}

func TestHalfDoneRunDoesNotConcernOtherCustomers(t *testing.T) {
	halfDone := finding{Code: "dropped"}
	halfDone.Subject.Group = "ada"
	for group, want := range map[string]bool{"ada": true, "bob": false} {
		if got := halfDone.concernsRun(run{ID: "box:1", Group: group, Status: "skipped"}); got != want {
			t.Errorf("for a skipped run of %s: %v", group, got)
		}
	}
}
