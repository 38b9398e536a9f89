package main

import (
	"fmt"

	"github.com/chronos-go/chronos/internal/apijson"
)

// This file has what the command says about the items of a BatchQueue, which share calls.

// isFilling reports whether a run waits for others, so that its wait is intended.
func (x run) isFilling() bool { return !x.CallAt.IsZero() }

// fillingText says in a few words what such a run waits for.
func fillingText(x run) string { return "its batch to fill, due " + fromNow(x.CallAt) }

// withWaitOfCall returns a run that waits for what its call waits for, if that is due and held up.
func (x run) withWaitOfCall() run {
	if x.CallWaiting != "" {
		x.Waiting = x.CallWaiting
	}
	return x
}

// inCallText continues a sentence about an attempt. It is empty if the attempt was in no call.
func inCallText(size int) string {
	if size == 0 {
		return ""
	}
	return " in a call of " + plural(size, "item")
}

// aboutCallWait adds the finding about a run that waits for a call which nothing holds up.
func (e *explanation) aboutCallWait(subject string, x run) {
	if !x.isFilling() {
		e.addFinding("batch", noAdvice, "%s waits for its call, which is due.", subject)
		return
	}
	e.addFinding("batch", noAdvice, "%s waits for its batch to fill with %s, at most until %s, %s.",
		subject, plural(valueOf(e.job.Definition.Batch).Size, "item"), e.command.formatTime(x.CallAt), fromNow(x.CallAt))
}

// endedCallsText continues a finding with the calls of a run's ended attempts. It is empty if they were in none.
func endedCallsText(x run) (text string) {
	var spared []apijson.Attempt
	for _, a := range x.Attempts {
		if a.Spared {
			spared = append(spared, a)
		}
	}
	switch {
	case len(spared) == 1:
		text = fmt.Sprintf(" Attempt %d failed%s, and did not count, because the call was halved.", spared[0].Number, inCallText(spared[0].CallSize))
	case len(spared) > 1:
		text = fmt.Sprintf(" Attempt %d failed%s. That and %s did not count, because the calls were halved.",
			spared[0].Number, inCallText(spared[0].CallSize), plural(len(spared)-1, "later failure"))
	}
	if last := x.lastAttempt(); last.CallSize > 0 && !last.Spared {
		text += fmt.Sprintf(" Attempt %d was%s.", last.Number, inCallText(last.CallSize))
	}
	return text
}

// limitedUnit names what Job.Parallel counts.
func (j job) limitedUnit() string {
	if j.Definition.Batch != nil {
		return "call"
	}
	return "attempt"
}
