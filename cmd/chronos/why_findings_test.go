package main

import (
	"context"
	"encoding/json"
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

// adviceByCode returns the advice that "chronos why --json" has for each code.
func (w *terminal) adviceByCode(subject string) map[string]string {
	w.t.Helper()
	var answer struct{ Findings []finding }
	if err := json.Unmarshal([]byte(w.want(exitDone, strings.Fields("why --json "+subject)...)), &answer); err != nil {
		w.t.Fatal(err)
	}
	advice := map[string]string{}
	for _, f := range answer.Findings {
		if f.Severity == "" {
			advice[f.Code] = f.Do
		}
		if f.Text == "" {
			w.t.Errorf("why %s: %s has no text", subject, f.Code)
		}
	}
	return advice
}

// wantDerived checks that some codes have one command each, and that a person reads it once.
func (w *terminal) wantDerived(subject string, commands map[string]string) {
	w.t.Helper()
	advice := w.adviceByCode(subject)
	text := w.want(exitDone, strings.Fields("why "+subject)...)
	for code, command := range commands {
		if !strings.HasSuffix(advice[code], command) || strings.Count(text, command+"\n") != 1 {
			w.t.Errorf("why %s: %s has the advice %q, want %q. The text is:\n%s", subject, code, advice[code], command, text)
		}
	}
}

func TestScriptsFindTheCodesThatAFindingCovers(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.book(chronos.TriggerRequest{Group: "ann"}, "one")
		time.Sleep(25 * time.Hour)
		b.book(chronos.TriggerRequest{Group: "bob"}, "two", "three")
		const redrive = "chronos redrive book --all"
		b.wantDerived("book", map[string]string{"failed": redrive, "unrepaired": redrive, "failed-before": redrive})
		b.says(exitDone, "why book", "2 like: the bank is down", "!It counts as failing", "!failed before")
	})
	inBank(t, chronos.Job{PauseGroupOnFailure: true}, func(_ *testing.T, b *bank) {
		id := b.book(chronos.TriggerRequest{Group: "ann"}, "one", "two")
		for _, subject := range []string{"book", "book --group ann"} {
			b.wantDerived(subject, map[string]string{"group-failed": "chronos redrive " + id, "group-resume": "chronos resume book --group ann"})
		}
	})
	inShop(t, nil, func(s *shop) {
		behind := s.r.MustTrigger("bookings", chronos.TriggerRequest{Group: "hotel-17"}).ID
		for _, subject := range []string{"bookings", "bookings --group hotel-17", behind} {
			s.wantDerived(subject, map[string]string{"blocked": "chronos retry " + s.poisoned, "blocked-cancel": "chronos cancel " + s.poisoned})
			s.says(exitDone, "why "+subject, "!Or let them")
		}
	})
}

// One finding stands for all groups that have failed alike, and names only one.
func TestWhyOfAGroupThatSharesAFinding(t *testing.T) {
	inBank(t, chronos.Job{PauseGroupOnFailure: true}, func(_ *testing.T, b *bank) {
		var last string
		for n := range 8 {
			last = b.book(chronos.TriggerRequest{Group: fmt.Sprint(n)}, "one")
		}
		b.says(exitDone, "why book --group 7", "chronos redrive "+last, "chronos resume book --group 7", "!--group 0")
	})
}

func TestForgottenPausesConcernOnlyTheirGroups(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		for _, group := range []string{"ann", "bob"} {
			b.says(exitDone, "pause book --group "+group)
			b.book(chronos.TriggerRequest{Group: group}, "held")
		}
		time.Sleep(time.Hour)
		b.says(exitDone, "why book --group ann", "2 groups of job book have been paused")
		b.says(exitDone, "why book --group eve", "!paused")
	})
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
