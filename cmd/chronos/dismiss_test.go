package main

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestDismiss(t *testing.T) {
	inIncident(t, func(t *testing.T, i *incident) {
		failures, err := i.s.UnrepairedFailures(t.Context(), "nightly-report")
		if err != nil {
			t.Fatal(err)
		}
		id := failures["nightly-report"].Last
		for _, step := range []struct {
			line string
			code int
			want string
		}{
			{"dismiss nightly-report", exitUsage, "add --all"},
			{"dismiss --all", exitUsage, "needs a job"},
			{"dismiss --all --status canceled", exitUsage, "dismiss takes failed"},
			{"dismiss nightly-report --all --error-part mailbox", exitDone, "no run to dismiss"},
			{"dismiss nightly-report --all --dry-run", exitDone, "1 like: dial tcp"},
			{"dismiss --dry-run " + id, exitDone, "is selected"},
			{"jobs --failing", exitDone, "nightly-report"},
			{"dismiss nightly-report --all --note by-hand", exitDone, "1 run is dismissed."},
			{"dismiss nightly-report --all --dry-run", exitDone, "0 runs are selected"},
			{"dismiss " + id, exitDone, "is dismissed"},
			{"jobs --failing", exitDone, "no job"},
			{"jobs nightly", exitDone, "dismissed"},
			{"runs nightly-report", exitDone, "dismissed by ann: dial"},
			{"changes -n 1", exitDone, "ann  dismissed 1 run"},
			{"changes -n 1", exitDone, "note: by-hand"},
		} {
			if out := i.want(step.code, strings.Fields(step.line)...); !strings.Contains(out, step.want) {
				t.Errorf("chronos %s lacks %q:\n%s", step.line, step.want, out)
			}
		}
		for _, subject := range []string{"nightly-report", id} {
			if out := i.want(exitDone, "why", subject); strings.Contains(out, "redrive") {
				t.Errorf("chronos why %s asks for a repair:\n%s", subject, out)
			}
		}
		i.mend()
		i.want(exitDone, "redrive", id, "--wait")
	})
}

func TestRedriveLeavesOutDismissedRuns(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.book(chronos.TriggerRequest{Group: "ann"}, "one", "two")
		b.says(exitDone, "dismiss book --all --note booked-by-hand", "2 runs are dismissed")
		b.says(exitDone, "redrive book --all", "0 runs are redriven", "2 runs are dismissed, and left out", "--dismissed")
		b.book(chronos.TriggerRequest{Group: "bob"}, "three")
		b.says(exitDone, "status", "1 execution of", "chronos redrive book --all")
		b.says(exitDone, "redrive book --all --dry-run --json", `"matched":1`, `"dismissed":2`)
		b.says(exitBad, "redrive book --all --wait", "1 run is redriven", "1 of 1 did not succeed")
		b.says(exitUsage, "redrive book --dismissed", "needs --all")
		b.says(exitUsage, "redrive --all --dismissed=false")
		b.says(exitBad, "redrive book --all --dismissed --wait", "2 runs are redriven", "2 of 2 did not succeed", "!left out")
	})
}

func TestSchedulesShowADismissal(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.says(exitDone, "schedule book @hourly --group ann")
		time.Sleep(61 * time.Minute)
		b.says(exitDone, "dismiss book --all")
		b.says(exitDone, "schedules book", "dismissed, last failed")
	})
}
