package agent

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

// keptStepsNamed is how many steps an error names. An execution may have a thousand.
const keptStepsNamed = 10

// LastRedrive describes the last redrive of an attempt's execution.
func LastRedrive(at *dispatch.Attempt) store.LastRedrive { return at.Tag.(*attemptState).redrive }

// NoteKeptSteps notes the steps that have given the handler their errors from before the redrive.
func NoteKeptSteps(at *dispatch.Attempt, names []string) {
	var quoted []string
	for _, name := range names[:min(len(names), keptStepsNamed)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	list := strings.Join(quoted, ", ")
	if more := len(names) - len(quoted); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	at.Tag.(*attemptState).keptSteps.Store(&list)
}

// ErrorText returns the error that the history has for an attempt. The kept steps of a failure are on a line of their own,
// because errors are grouped and selected by their first line.
func ErrorText(res dispatch.Result) string {
	state, ok := res.Tag.(*attemptState)
	hasFailed := (res.Outcome == dispatch.Failed || res.Outcome == dispatch.TimedOut) && !res.Snooze
	if !ok || !hasFailed || state.keptSteps.Load() == nil {
		return res.Error
	}
	return fmt.Sprintf("%s\nchronos: the redrive has not repeated these failed steps: %s; "+
		"RedriveOptions.FailedSteps (--failed-steps) repeats them, even if a fallback has done their work", res.Error, *state.keptSteps.Load())
}
