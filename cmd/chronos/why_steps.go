package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// withSteps adds the steps to a run that comes from a list. Lists leave out steps, so it reads the run again.
func (a *api) withSteps(ctx context.Context, x run) (_ run, err error) {
	if x.HasCheckpoint {
		err = a.get(ctx, "/executions/"+escaped(x.ID), &x)
	}
	return x, err
}

// setTimeline lets a finding show the steps and attempts of a run. It leaves out attempts that tell no more than the
// run's error.
func (f *finding) setTimeline(x run) {
	f.Steps = slices.Clone(x.Steps)
	for i := range f.Steps {
		f.Steps[i].Unhandled = false // --json has only what the time line shows
	}
	hasOtherError := func(a apijson.Attempt) bool { return a.Error != "" && a.Error != x.Error }
	if len(x.Steps) > 0 || slices.ContainsFunc(x.Attempts, hasOtherError) {
		f.attempts = x.Attempts
	}
}

// moment is an entry of a run's time line.
type moment struct {
	at           time.Time
	text         string // may have several lines
	isFailedStep bool
}

func (c *command) momentOfStep(s apijson.Step) moment {
	text := fmt.Sprintf("%q", s.Name)
	switch {
	case s.Waiting == "children":
		text += ", a wait for children"
	case s.Waiting == "signal" && s.Until.IsZero():
		text += ", a wait for the signal, without a timeout"
	case s.Waiting == "signal":
		text += ", a wait for the signal, at most until " + c.formatTime(s.Until)
	case !s.Until.IsZero():
		text += ", a sleep until " + c.formatTime(s.Until)
	}
	if s.Failed {
		text += ", failed"
	}
	if s.Error != "" { // Chronos begins the error with the name, which the line has already
		text += ": " + strings.TrimSpace(strings.TrimPrefix(s.Error, fmt.Sprintf("step %q: ", s.Name)))
	}
	return moment{at: s.At, text: text, isFailedStep: s.Failed}
}

// momentOfAttempt returns the end of an attempt.
func momentOfAttempt(a apijson.Attempt) moment {
	outcome := failureVerb(run{Status: a.Status})
	switch {
	case wasCutOff(a):
		outcome = "was interrupted"
	case a.Status == "pending":
		outcome = "stopped, to go on later"
	case a.Error != "":
		outcome += ": " + firstLine(a.Error)
	}
	return moment{at: a.Ended, text: fmt.Sprintf("attempt %d %s", a.Number, outcome)}
}

// timelineLines returns the newest steps, sleeps, waits and ends of attempts in the order of time, ready to print. It keeps older
// steps that have failed, because the cause of a run's failure may be there.
func (c *command) timelineLines(steps []apijson.Step, attempts []apijson.Attempt) []string {
	var moments []moment
	for _, s := range steps {
		moments = append(moments, c.momentOfStep(s))
	}
	for _, a := range attempts {
		moments = append(moments, momentOfAttempt(a))
	}
	if len(moments) == 0 {
		return nil
	}
	slices.SortStableFunc(moments, func(a, b moment) int { return a.at.Compare(b.at) })
	var lines []string
	omitted := 0
	for i, m := range moments {
		if i < len(moments)-outputMax && !m.isFailedStep {
			omitted++
			continue
		}
		lines = append(lines, c.momentLines(m)...)
	}
	return append([]string{timelineHeading(len(steps) > 0, omitted)}, lines...)
}

func timelineHeading(hasSteps bool, omitted int) string {
	heading := "attempts"
	if hasSteps {
		heading += " and saved steps"
	}
	if omitted > 0 {
		heading += ", without " + plural(omitted, "earlier one")
	}
	return heading + ":"
}

// momentLines returns the first line of a moment's text after its time, and its last lines below.
func (c *command) momentLines(m moment) []string {
	first, rest, _ := strings.Cut(m.text, "\n")
	lines := []string{"  " + c.formatTime(m.at) + "  " + escapeUnprintable(strings.TrimSpace(first))}
	for _, line := range titledTail("rest of its error", rest) {
		lines = append(lines, "    "+line)
	}
	return lines
}
