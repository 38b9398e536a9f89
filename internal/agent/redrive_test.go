package agent

import (
	"strings"
	"testing"

	"github.com/chronos-go/chronos/dispatch"
)

// The advice to repeat failed steps can charge a card twice, so only an attempt that has failed gives it.
func TestOnlyAFailureNamesTheKeptSteps(t *testing.T) {
	at := &dispatch.Attempt{Tag: &attemptState{}}
	NoteKeptSteps(at, []string{"card"})
	for _, c := range []struct {
		outcome      dispatch.Outcome
		snooze, want bool
	}{
		{outcome: dispatch.Failed, want: true},
		{outcome: dispatch.TimedOut, want: true},
		{outcome: dispatch.Failed, snooze: true},
		{outcome: dispatch.Succeeded},
		{outcome: dispatch.Canceled},
		{outcome: dispatch.HandedBack},
	} {
		text := ErrorText(dispatch.Result{Tag: at.Tag, Outcome: c.outcome, Snooze: c.snooze})
		if strings.Contains(text, `"card"`) != c.want {
			t.Errorf("%+v: the error is %q", c, text)
		}
	}
}
