package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestRepairsOfAnOutageWorkAsPrinted(t *testing.T) {
	for verb, row := range map[string]struct {
		job          chronos.Job
		jobs, remain int
	}{
		"redrive":       {jobs: 12},
		"dismiss":       {jobs: 12},
		"retry":         {jobs: 12, job: chronos.Job{Retry: hourly}},
		"jobs":          {jobs: 12, job: chronos.Job{PauseGroupOnFailure: true}, remain: 1},
		"paused-groups": {jobs: 1, job: chronos.Job{PauseGroupOnFailure: true}, remain: 1},
	} {
		troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
			s.MustHandle(func(context.Context, chronos.Execution) error {
				if time.Since(rig.Epoch) < time.Minute {
					return troubles.ErrRefused
				}
				return nil
			})
			for i := range 12 {
				row.job.ID = fmt.Sprint("mail-", i%row.jobs)
				if i < row.jobs {
					s.MustPut(row.job)
				}
				s.MustTrigger(row.job.ID, chronos.TriggerRequest{Group: fmt.Sprint(i)})
			}
			s.Pass(2 * time.Minute)
			w := terminalOf(s.T, s.Scheduler)
			repair := w.statusFindings()[0].Repair
			command := regexp.MustCompile("chronos " + verb + " [^;]*").FindString(repair)
			if command == "" {
				s.T.Fatalf("the repair %q lacks %s", repair, verb)
			}
			w.want(exitDone, shellWords(command)[1:]...)
			s.Pass(time.Second)
			if found := w.statusFindings(); len(found) != row.remain {
				s.T.Errorf("after %s: %+v", command, found)
			}
		})
	}
}

// Each command in a repair runs as printed. If it changes something, it ends the finding, and does no harm.
func TestEachPrintedRepairEndsItsFinding(t *testing.T) {
	anyCommand := regexp.MustCompile("chronos [^;]*")
	for _, trouble := range troubles.All {
		t.Run(trouble.Name, func(t *testing.T) {
			for n, offered := 0, 1; n < offered; n++ {
				troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
					trouble.Cause(s)
					w := terminalOf(s.T, s.Scheduler)
					commands := anyCommand.FindAllString(w.statusFindings()[0].Repair, -1)
					offered = len(commands)
					if offered == 0 {
						return
					}
					if out := w.want(exitDone, "status"); !strings.Contains(out, commands[n]+"\n") {
						s.T.Errorf("%s does not end a line of\n%s", commands[n], out)
					}
					s.Fix()
					settled := settledRuns(s)
					w.want(exitDone, shellWords(commands[n])[1:]...)
					if !printedRepair.MatchString(commands[n]) { // it only reads
						return
					}
					s.Pass(troubles.EndsWithin)
					if harmed := haveRunAgain(s, settled); len(harmed) > 0 {
						s.T.Errorf("%s has run %q", commands[n], harmed)
					}
					goesOnWithoutTheItem := trouble.Code == "blocked" && strings.Contains(commands[n], "resume")
					for _, f := range w.statusFindings() {
						if !goesOnWithoutTheItem || f.Code != "failing" {
							s.T.Errorf("after %s: %+v", commands[n], f)
						}
					}
				})
			}
		})
	}
}

// settledRuns returns the attempts of each execution that no repair may run: it has succeeded, or is an expired item.
func settledRuns(s *troubles.Service) map[string]int {
	attempts := map[string]int{}
	for x, err := range s.Executions(s.Ctx, chronos.Query{}) {
		s.Must(err)
		expires := s.MustGet(x.Job).Expires
		hasExpired := x.Origin == chronos.OriginTrigger && expires > 0 && time.Since(x.Due) > expires
		if x.Status == chronos.StatusSucceeded || (x.Final() && hasExpired) {
			attempts[x.ID] = x.Attempt
		}
	}
	return attempts
}

// haveRunAgain returns the IDs of the settled executions that have got further attempts, or wait for one.
func haveRunAgain(s *troubles.Service, settled map[string]int) (ids []string) {
	for x, err := range s.Executions(s.Ctx, chronos.Query{}) {
		s.Must(err)
		if attempts, isSettled := settled[x.ID]; isSettled && (x.Attempt > attempts || !x.Final()) {
			ids = append(ids, x.ID)
		}
	}
	return ids
}

// This is the control of TestEachPrintedRepairEndsItsFinding.
func TestARedriveOfExpiredWorkIsHarm(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		l.failOldAndNew()
		settled := settledRuns(l.s)
		l.says(exitDone, "redrive codes --all --expired")
		if harmed := haveRunAgain(l.s, settled); len(harmed) != 3 {
			l.t.Errorf("it has run %q, want the three expired codes", harmed)
		}
	})
}

// shellWords splits a command line whose words may be in single quotes.
func shellWords(line string) (words []string) {
	for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1) {
		words = append(words, strings.Trim(word, "'"))
	}
	return words
}
