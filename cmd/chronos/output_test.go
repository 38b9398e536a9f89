package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func (p *payout) namesKeptStepsOnce(code int, line string) {
	p.t.Helper()
	out := p.want(code, strings.Fields(line)...)
	if strings.Count(out, `has not repeated these failed steps: "ann"`) != 1 {
		p.t.Errorf("chronos %s does not name the kept steps once:\n%s", line, out)
	}
	if before, _, _ := strings.Cut(out, "rest of the error"); !strings.Contains(before, "1 failed") {
		p.t.Errorf("chronos %s does not begin with the error's first line:\n%s", line, out)
	}
}

func (p *payout) explainsKeptSteps() {
	p.t.Helper()
	for _, subject := range []string{"job", "job --group may", p.id} {
		p.namesKeptStepsOnce(exitDone, "why "+subject)
	}
}

func TestKeptStepsOfAFailedRun(t *testing.T) {
	for _, pauses := range []bool{false, true} {
		inPayout(t, chronos.Job{ID: "job", PauseGroupOnFailure: pauses}, func(p *payout) {
			p.says(exitDone, "why job", "!rest of the error")
			p.namesKeptStepsOnce(exitBad, "redrive job --wait")
			p.namesKeptStepsOnce(exitBad, "redrive job --all --wait")
			p.namesKeptStepsOnce(exitDone, "runs job --verbose")
			p.explainsKeptSteps()
			p.r.MustTrigger("job", chronos.TriggerRequest{Group: "may"})
			time.Sleep(20 * time.Minute)
			p.explainsKeptSteps()
		})
	}
}

func TestKeptStepsBeforeARetry(t *testing.T) {
	retry := chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}
	inPayout(t, chronos.Job{ID: "job", Retry: retry}, func(p *payout) {
		out := p.want(exitBad, "redrive", "job", "--wait")
		if waiting, _, _ := strings.Cut(out, "job failed"); !strings.Contains(waiting, "--failed-steps") {
			p.t.Errorf("the advice comes only after the last retry:\n%s", out)
		}
		p.says(exitDone, "redrive job")
		time.Sleep(10 * time.Second)
		p.explainsKeptSteps()
	})
}

func TestKeptStepsAtTheHeadOfALine(t *testing.T) {
	for _, waiting := range []int{1, 300} {
		retry := chronos.Retry{MaxAttempts: 5, Initial: time.Hour, Max: time.Hour, NoJitter: true}
		inPayout(t, chronos.Job{ID: "job", Retry: retry}, func(p *payout) {
			p.says(exitDone, "cancel "+p.id)
			p.says(exitDone, "redrive "+p.id)
			_, err := p.r.TriggerAll(p.r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{{Group: "may"}}, waiting))
			p.r.Must(err)
			time.Sleep(150 * time.Minute)
			p.explainsKeptSteps()
		})
	}
}

func TestRestOfAnErrorIsBoundedAndEscaped(t *testing.T) {
	x := run{Status: "failed", Error: "\nfirst\n" + strings.Repeat("more\r\n", 30) + "last\x1b[2J\n"}
	want := slices.Concat(
		[]string{"rest of the error, without the first 21 lines:"},
		slices.Repeat([]string{"  more"}, outputMax-1),
		[]string{`  last\x1b[2J`},
	)
	if got := x.lastLines(); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
