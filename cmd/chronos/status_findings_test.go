package main

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// statusFindings returns the findings of "chronos status --json".
func (w *terminal) statusFindings(flags ...string) (found []chronos.Finding) {
	w.t.Helper()
	var o overview
	if err := json.Unmarshal([]byte(w.want(exitDone, append(flags, "status", "--json")...)), &o); err != nil || o.Findings == nil {
		w.t.Errorf("the findings are no list: %v", err)
	}
	for _, f := range o.Findings {
		found = append(found, chronos.Finding{
			Code: chronos.FindingCode(f.Code), Severity: chronos.Severity(f.Severity), Subject: chronos.Subject(f.Subject), Since: f.Since,
			Text: f.Text, Repair: f.Do, Error: f.Error, OnList: f.OnList,
		})
	}
	return found
}

// agreedFindings returns the findings of the call, and checks that the route and the command have the same.
func (w *terminal) agreedFindings(s *troubles.Service) []chronos.Finding {
	w.t.Helper()
	found, err := s.Findings(s.Ctx)
	s.Must(err)
	var route struct{ Items []apijson.Finding }
	a := &api{client: &http.Client{Transport: w.transport}, base: "http://host/chronos/api/v1"}
	s.Must(a.get(s.Ctx, "/findings", &route))
	var onRoute []chronos.Finding
	for _, f := range route.Items {
		onRoute = append(onRoute, chronos.Finding{
			Code: chronos.FindingCode(f.Code), Severity: chronos.Severity(f.Severity), Subject: chronos.Subject(f.Subject), Since: f.Since,
			Text: f.Text, Repair: f.Repair, Error: f.Error, OnList: f.OnList,
		})
	}
	same := func(a, b chronos.Finding) bool {
		b.Selection = nil // the route has it in another form, which the tests of chronoshttp check
		a.Since = a.Since.UTC()
		b.Since = b.Since.UTC()
		return a == b
	}
	for source, shown := range map[string][]chronos.Finding{"route": onRoute, "command": w.statusFindings()} {
		if !slices.EqualFunc(shown, found, same) {
			w.t.Errorf("the %s has %+v, and the call %+v", source, shown, found)
		}
	}
	return found
}

func TestTroubles(t *testing.T) {
	for _, trouble := range troubles.All {
		t.Run(trouble.Name, func(t *testing.T) { testTrouble(t, trouble) })
	}
}

func testTrouble(t *testing.T, trouble troubles.Trouble) {
	t.Helper()
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		w := terminalOf(s.T, s.Scheduler)
		w.width = 0
		trouble.Cause(s)
		found := w.agreedFindings(s)
		if len(found) != 1 || found[0].Code != trouble.Code {
			s.T.Fatalf("%+v", found)
		}
		f := found[0]
		w.says(exitDone, "status", append(alternatives(f.Repair), f.Text, firstLine(f.Error), "!Nothing needs attention", "!"+troubles.Payload)...)
		w.whyAgrees(f)
		w.showsUrgency(f, trouble.Urgency)
		if f.Subject.Kind != "" {
			w.says(exitDone, "kinds", string(f.Code))
		}
		trouble.Repair(s)
		s.Pass(troubles.EndsWithin)
		w.agreedFindings(s)
		w.says(exitDone, "status", "Nothing needs attention", "!FINDING")
	})
}

// showsUrgency checks the words and colors for the only finding.
func (w *terminal) showsUrgency(f chronos.Finding, urgency troubles.Urgency) {
	w.t.Helper()
	only := func(with troubles.Urgency, text string) string {
		if urgency == with {
			return text
		}
		return "!" + text
	}
	alarm := only(troubles.Red, "Alarm: "+f.Text)
	w.says(exitDone, "status", alarm, only(troubles.OnList, "No alarm. 1 entry on the list."))
	w.says(exitDone, "status --json", only(troubles.OnList, `"on_list"`))
	if f.Subject.Job != "" {
		w.says(exitDone, "why "+f.Subject.Job, alarm, only(troubles.OnList, "On the list: "+f.Text))
	}
}

func TestListHasNoColor(t *testing.T) {
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{PauseGroupOnFailure: true})
		for range 2 {
			s.MustTrigger("job", chronos.TriggerRequest{Group: "acme"})
		}
		w := terminalOf(s.T, s.Scheduler)
		w.color = true
		s.Pass(time.Hour)
		w.says(exitDone, "status", "a redrive: boom", "!"+string(red), "!"+string(yellow))
		s.Pass(24 * time.Hour)
		w.says(exitDone, "status", string(yellow))
	})
}

func TestListStandsBelowOtherFindings(t *testing.T) {
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		troubles.BillsAndBounces(s)
		out := terminalOf(s.T, s.Scheduler).want(exitDone, "status")
		above, list, _ := strings.Cut(out, "\n\n1 entry on the list.\n")
		if !strings.Contains(above, "left out 50 due times") || !strings.HasPrefix(list, "4 executions of job mail failed") {
			t.Error(out)
		}
	})
}

func TestHealthyServices(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	for _, healthy := range troubles.Healthy {
		t.Run(healthy.Name, func(t *testing.T) {
			troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
				w := terminalOf(s.T, s.Scheduler)
				healthy.Live(s, 47*time.Minute, func() { w.says(exitDone, "status", "Nothing needs attention") })
			})
		})
	}
}

func TestKindsPutFailingAttemptsFirst(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		r.MustHandleAs("busy", rig.Succeed)
		r.MustHandleAs("mail", rig.Fail)
		r.MustPut(chronos.Job{ID: "busy", Handler: "busy", Schedule: chronos.Every(10 * time.Second)})
		r.MustPut(chronos.Job{ID: "mail", Handler: "mail", Parallel: 4, Retry: chronos.Retry{MaxAttempts: 99, Initial: time.Minute, Max: time.Minute, NoJitter: true}})
		r.Start()
		enqueue(r, "mail", 20, chronos.TriggerRequest{})
		r.AdvanceTo("00:14:59")
		terminalOf(r.T, r.Scheduler).says(exitDone, "kinds", "FINDING mail 0 20/m 100% 0ms attempts-failing busy 0 6/m 0%")
	})
}

func TestFindingsOfADirectory(t *testing.T) {
	rig.OnDisk(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustHandleAs("slow", rig.Busy(time.Hour))
		r.MustPut(chronos.Job{ID: "payout", Handler: "h", Schedule: chronos.Cron("1 0 1 * *")})
		r.MustPut(chronos.Job{ID: "sync", Handler: "slow", Schedule: chronos.Every(time.Minute), SucceedWithin: time.Hour})
		r.MustPut(chronos.Job{ID: "orders", Handler: "h", Retry: hourly})
		r.Start()
		enqueue(r, "orders", 2, chronos.TriggerRequest{Group: "acme"})
		r.AdvanceTo("00:10:00")
		r.Stop()
		time.Sleep(3 * time.Hour)
		var codes []string
		for _, f := range newTerminal(r.T).statusFindings("--dir", r.Opts.Dir) {
			codes = append(codes, strings.TrimSpace(string(f.Code)+" "+f.Subject.Job))
		}
		rig.WantSame(r.T, "findings", codes, []string{"stopped", "failing payout", "overdue sync"})
		newTerminal(r.T).says(exitDone, "status --dir "+r.Opts.Dir, "orders acme 1 3h a retry: boom")
	})
}

func TestAlternativesEndOutsideQuotes(t *testing.T) {
	for _, group := range []string{"acme", "a; or b", "it's; chronos x; y", "\n'; z"} {
		want := []string{"wait; or: " + groupCommand("redrive", "job", group), "or: " + groupCommand("resume", "job", group)}
		rig.WantSame(t, group, alternatives(strings.Join(want, "; ")), want)
	}
}

func TestStatusThatCannotReadTheJobsFailsWithItsFirstFinding(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.notFinding("/jobs:summary").says(exitFailed, "status", "!Nothing needs attention")
		b.book(chronos.TriggerRequest{Group: "ann"}, "one")
		b.notFinding("/jobs:summary").says(exitFailed, "status", `1 execution of group "ann" of job book failed`)
	})
}
