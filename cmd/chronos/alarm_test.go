package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestRedMeansAnAlarm(t *testing.T) {
	for _, trouble := range troubles.All {
		t.Run(trouble.Name, func(t *testing.T) {
			troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
				trouble.Cause(s)
				w := terminalOf(s.T, s.Scheduler)
				w.color = true
				w.says(exitDone, "runs", "!"+string(red))
				if trouble.Job == "" {
					return
				}
				w.says(exitDone, "paused-groups "+trouble.Job, "!"+string(red))
				if trouble.Urgency == troubles.Red {
					w.says(exitDone, "jobs", string(red)+trouble.Job)
					return
				}
				for _, line := range []string{"jobs", "kinds", "status", "why " + trouble.Job} {
					w.says(exitDone, line, "!"+string(red))
				}
			})
		})
	}
}

func TestOnlyTheJobWithTheAlarmIsRed(t *testing.T) {
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.Must(s.Handle("import", rig.Succeed))
		s.MustPut(chronos.Job{ID: "mail"})
		s.MustPut(chronos.Job{ID: "import", Handler: "import", SucceedWithin: time.Minute})
		s.MustTrigger("mail", chronos.TriggerRequest{Group: "ann"})
		s.Pass(time.Hour)
		w := terminalOf(s.T, s.Scheduler)
		w.color = true
		lines := strings.Split(w.want(exitDone, "jobs"), "\n")
		reds := slices.DeleteFunc(lines, func(line string) bool { return !strings.Contains(line, string(red)) })
		if len(reds) != 1 || !strings.Contains(reds[0], string(red)+"overdue") {
			t.Errorf("the red lines are %q", reds)
		}
		w.withoutFindings().says(exitDone, "jobs", "overdue", "!"+string(red))
	})
}

func TestNumbersOfFailuresSayWhatTheyCount(t *testing.T) {
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{ID: "mail"})
		for _, group := range []string{"ann", "bob", "eve"} {
			s.MustTrigger("mail", chronos.TriggerRequest{Group: group})
			s.Pass(10 * time.Hour)
		}
		w := terminalOf(s.T, s.Scheduler)
		w.withoutFindings().says(exitDone, "why mail", "2 failures of the last 24 hours are unrepaired")
	})
	var j job
	j.State.LastStatus = "succeeded"
	j.State.Unrepaired = 21
	if text := lastRunCell(j, plain).text; !strings.HasPrefix(text, "21 unrepaired in 24h") {
		t.Error(text)
	}
	j.State.LastStatus = "skipped"
	j.State.Unrepaired = 0
	j.State.Failures = 3
	if text := lastRunCell(j, plain).text; !strings.HasPrefix(text, "3 failed in a row") {
		t.Error(text)
	}
}

func TestWhyShowsThatTheAlarmIsOff(t *testing.T) {
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		s.MustHandle(rig.Succeed)
		w := terminalOf(s.T, s.Scheduler)
		for value, want := range map[string]string{"off": "chronos.alarm=off", "no": "!chronos.alarm"} {
			s.MustPut(chronos.Job{ID: "push", Labels: map[string]string{chronos.AlarmLabel: value}})
			w.says(exitDone, "why push", want)
			w.says(exitDone, "why push --group ann", want)
		}
		w.width = 0
		for within, want := range map[time.Duration]string{0: "not even a total outage", time.Hour: "still raise one"} {
			s.MustPut(chronos.Job{ID: "push", SucceedWithin: within, Labels: map[string]string{chronos.AlarmLabel: "off"}})
			w.says(exitDone, "why push", want)
		}
	})
}
