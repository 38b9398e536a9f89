package browsertest

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// The address has filters without a condition. The question names none of them, and the request has none of them.
func TestQuestionNamesOnlyFiltersThatApply(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{
		"mail": func(context.Context, chronos.Execution) error { return context.DeadlineExceeded },
	})
	s.put(chronos.Job{ID: "mail", Handler: "mail"})
	s.trigger("mail", reminders(0, 1, time.Time{})...)
	s.reaches(1, chronos.Query{Stage: chronos.StageFailed})
	b.open(s.base, "executions?stage=failed&job=&key=&ended=between&from=undefined")
	b.click("#all")
	b.has("dialog", "These are all failed executions of all jobs.")
	b.confirm()
	b.has("#bulk", "Started again: 1 of 1")
	b.quiet()
}
