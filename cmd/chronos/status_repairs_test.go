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

// Each command in a repair that changes something ends the finding, when it runs as printed.
func TestEachPrintedRepairEndsItsFinding(t *testing.T) {
	changing := regexp.MustCompile("chronos (redrive|dismiss|resume|retry|cancel|trigger) [^;]*")
	for _, trouble := range troubles.All {
		t.Run(trouble.Name, func(t *testing.T) {
			for n, offered := 0, 1; n < offered; n++ {
				troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
					trouble.Cause(s)
					w := terminalOf(s.T, s.Scheduler)
					commands := changing.FindAllString(w.statusFindings()[0].Repair, -1)
					offered = len(commands)
					if offered == 0 {
						return
					}
					s.Fix()
					w.want(exitDone, shellWords(commands[n])[1:]...)
					s.Pass(troubles.EndsWithin)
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

// shellWords splits a command line whose words may be in single quotes.
func shellWords(line string) (words []string) {
	for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1) {
		words = append(words, strings.Trim(word, "'"))
	}
	return words
}
