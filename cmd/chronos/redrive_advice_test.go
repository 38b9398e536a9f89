package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// printedRepair matches a command that changes something, up to the end of its line or alternative.
var printedRepair = regexp.MustCompile(`chronos (redrive|dismiss|resume|retry|cancel|trigger) [^;\n]*`)

// advice returns the repairs that a command prints, as the text or the JSON has them.
func (w *terminal) advice(line string) []string {
	w.t.Helper()
	out := w.want(exitDone, strings.Fields(line)...)
	if strings.Contains(line, "--json") {
		out = strings.ReplaceAll(out, `"`, "\n")
	}
	return printedRepair.FindAllString(out, -1)
}

// follow runs some repairs in earnest. A refusal is no harm, but each must be a valid command.
func (w *terminal) follow(repairs []string) {
	w.t.Helper()
	for _, repair := range repairs {
		if out, code := w.call(shellWords(strings.ReplaceAll(repair, " --dry-run", ""))[1:]...); code == exitUsage {
			w.t.Errorf("%s: %s", repair, out)
		}
	}
}

func onlyRedrives(repairs []string) []string {
	return slices.DeleteFunc(slices.Clone(repairs), func(repair string) bool { return !strings.HasPrefix(repair, "chronos redrive") })
}

// Without the server's findings, all that is printed is the command's own advice.
func TestOwnAdviceRunsNothingThatHasExpired(t *testing.T) {
	for name, row := range map[string]struct {
		job       chronos.Job
		codes     int
		questions []string // ID stands for the newest code
	}{
		"one code":     {codes: 1, questions: []string{"why codes", "why codes --json", "why ID", "why codes --group old0"}},
		"paused group": {codes: 1, job: chronos.Job{PauseGroupOnFailure: true}, questions: []string{"why codes", "paused-groups codes --group old0"}},
	} {
		t.Run(name, func(t *testing.T) {
			inLogins(t, row.job, func(l *logins) {
				id := l.request(row.codes, "old")
				l.mend()
				own := l.withoutFindings()
				var early []string
				for _, question := range row.questions {
					question = strings.ReplaceAll(question, "ID", id)
					own.says(exitDone, question, "chronos redrive", "!chronos dismiss")
					early = append(early, own.advice(question)...)
				}
				l.s.Pass(2 * time.Hour)
				l.follow(onlyRedrives(early))
				for _, question := range row.questions {
					own.says(exitDone, strings.ReplaceAll(question, "ID", id), "chronos dismiss", "!chronos redrive", "!A redrive puts")
				}
				l.follow(own.advice("why codes"))
				l.hasSent()
				l.says(exitDone, "status", "Nothing needs attention")
			})
		})
	}
}

// The finding about a paused job hides the one about its failures.
func TestOwnAdviceForTheFailuresOfAPausedJob(t *testing.T) {
	inLogins(t, chronos.Job{PauseAfterFailures: 5}, func(l *logins) {
		l.failOldAndNew()
		const redrive = "redrive codes --all --since 24h --dry-run"
		l.says(exitDone, "why codes", "A failure paused job", "5 failures of the last 24 hours", "chronos "+redrive)
		l.says(exitDone, redrive, "2 runs are selected", "3 runs are left out, because that work has expired", "chronos dismiss")
		l.follow(l.advice("why codes"))
		l.hasSent("new", "new")
		l.follow(l.firstChoice("why codes"))
		l.hasSent("new", "new")
		l.isRepaired()
	})
}

func TestHintAtFurtherFailuresLeavesOutExpiredOnes(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		l.failOldAndNew()
		l.follow(l.advice("redrive codes --dry-run"))
		l.hasSent("new", "new")
	})
}

func TestAdviceForALineBehindAnExpiredFailure(t *testing.T) {
	inLogins(t, chronos.Job{PauseGroupOnFailure: true}, func(l *logins) {
		failed := l.request(1, "old")
		l.s.Pass(30 * time.Minute)
		l.s.MustTrigger("codes", chronos.TriggerRequest{Group: "old0", Payload: []byte("next")})
		l.mend()
		own := l.withoutFindings()
		own.says(exitDone, "why codes", "chronos redrive "+failed+" --unexpired")
		l.s.Pass(40 * time.Minute)
		l.says(exitFailed, "redrive "+failed+" --unexpired", "chronos dismiss "+failed, "chronos resume codes --group old0")
		own.says(exitDone, "why codes", "chronos dismiss "+failed, "!chronos redrive")
		l.follow(own.advice("why codes"))
		l.hasSent("next")
		l.says(exitDone, "status", "Nothing needs attention")
	})
}

func TestAdviceAfterAPause(t *testing.T) {
	for name, row := range map[string]struct {
		job   chronos.Job
		group string
		pause time.Duration
		later time.Duration // until the advice is followed
		sent  int
		says  []string
	}{
		"in time":             {pause: 40 * time.Minute, sent: 1, says: []string{"chronos redrive", "!chronos dismiss"}},
		"followed late":       {pause: 40 * time.Minute, later: 2 * time.Hour, says: []string{"chronos redrive"}},
		"expired":             {pause: 2 * time.Hour, says: []string{"chronos dismiss", "!chronos redrive"}},
		"owed":                {pause: 2 * time.Hour, sent: 1, job: chronos.Job{Misfire: chronos.MisfireAll}, says: []string{"!chronos dismiss"}},
		"holiday":             {pause: 40 * time.Minute, group: "ann", sent: 1, says: []string{"--unexpired"}},
		"holiday, late":       {pause: 40 * time.Minute, group: "ann", later: 2 * time.Hour, says: []string{"--unexpired"}},
		"holiday has expired": {pause: 2 * time.Hour, group: "ann", says: []string{"!chronos redrive"}},
	} {
		t.Run(name, func(t *testing.T) {
			if row.job.Misfire == chronos.MisfireAll {
				rig.StoreOldFormat(t, 9) // whose pauses skip bills
			}
			daily := chronos.Cron("30 0 * * *")
			target := "codes --group " + row.group
			if row.group == "" {
				row.job.Schedule = daily
				target = "codes"
			}
			inLogins(t, row.job, func(l *logins) {
				l.mend()
				if row.group != "" {
					_, err := l.s.Schedule(l.s.Ctx, "codes", row.group, daily, nil)
					l.s.Must(err)
				}
				l.says(exitDone, "pause "+target)
				l.s.Pass(row.pause)
				out := l.want(exitDone, strings.Fields("resume "+target)...)
				for _, text := range append(row.says, "The pause has skipped 1 run") {
					if text, absent := strings.CutPrefix(text, "!"); strings.Contains(out, text) == absent {
						l.t.Errorf("has %q is %t:\n%s", text, absent, out)
					}
				}
				l.s.Pass(row.later)
				l.follow(printedRepair.FindAllString(out, -1))
				l.hasSent(make([]string, row.sent)...)
			})
		})
	}
}

func TestAdviceForADueTimeThatNeverRan(t *testing.T) {
	inLogins(t, chronos.Job{Schedule: chronos.Cron("30 0 * * *")}, func(l *logins) {
		l.says(exitDone, "pause codes")
		l.s.Pass(40 * time.Minute)
		l.says(exitDone, "resume codes")
		id := regexp.MustCompile(`codes:\S+`).FindString(l.want(exitDone, "runs", "codes", "--verbose"))
		l.says(exitDone, "why "+id, "chronos redrive "+id+" --unexpired")
		l.s.Pass(time.Hour)
		l.says(exitDone, "why "+id, "chronos dismiss "+id, "!chronos redrive")
	})
}

func TestOwnAdviceNamesFailedStepsOnlyAfterARedrive(t *testing.T) {
	for _, pauses := range []bool{false, true} {
		for _, question := range []string{"why job", "why job --group may", "why ID"} {
			inPayout(t, chronos.Job{ID: "job", PauseGroupOnFailure: pauses}, func(p *payout) {
				question = strings.ReplaceAll(question, "ID", p.id)
				own := p.withoutFindings()
				own.says(exitDone, question, "chronos redrive", "!--failed-steps")
				p.follow(onlyRedrives(own.advice(question)))
				time.Sleep(time.Minute)
				own.says(exitDone, question, "no fallback has done their work", "chronos redrive "+p.id+" --failed-steps")
				p.follow(onlyRedrives(own.advice(question)))
				time.Sleep(time.Minute)
				p.says(exitDone, "why "+p.id, "succeeded")
			})
		}
	}
}

func TestUnexpiredDoesNotStandInForAJob(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		l.failOldAndNew()
		l.says(exitUsage, "redrive --all --unexpired", "needs a job")
	})
}
