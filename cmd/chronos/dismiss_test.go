package main

import (
	"strings"
	"testing"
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
