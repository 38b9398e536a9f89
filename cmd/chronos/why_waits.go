package main

import (
	"context"
	"fmt"
	"net/url"
	"strconv"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/findings"
)

// isInWait reports whether a run waits in Await or AwaitAll.
func (x run) isInWait() bool { return x.Waiting == "signal" || x.Waiting == "children" }

// signalText names the signal that a run waits for. The answer to a trigger lacks the name.
func (x run) signalText() string {
	if x.Signal == "" {
		return "a signal"
	}
	return "signal " + strconv.Quote(x.Signal)
}

// sleepText says in a few words what a sleeping run waits for.
func sleepText(x run) string {
	switch {
	case x.Waiting == "children":
		return "waits for its children"
	case x.Waiting == "signal" && x.ReadyAt.IsZero():
		return "waits for " + x.signalText() + ", no timeout"
	case x.Waiting == "signal":
		return "waits for " + x.signalText() + ", timeout " + fromNow(x.ReadyAt)
	case x.ReadyAt.IsZero(): // an event may tell of a wait that is over, and then lacks its kind
		return "waits for a signal or its children"
	}
	return "sleeps, " + dueText(x.ReadyAt)
}

func childrenCommand(x run) string { return "chronos runs --awaited-by " + findings.ShellWord(x.ID) }

// aboutWait adds the finding about a run that waits in Await or AwaitAll.
func (e *explanation) aboutWait(ctx context.Context, a *api, subject string, x run) error {
	switch {
	case x.Waiting == "children":
		n, err := a.countRuns(ctx, url.Values{"awaited_by": {x.ID}}, countMax)
		e.addFinding("children", "to list them: "+childrenCommand(x), "%s waits for its children%s.", subject, endedChildrenText(n))
		return err
	case x.ReadyAt.IsZero():
		e.addFinding("signal", noAdvice, "%s waits for %s, without a timeout.", subject, x.signalText())
	default:
		e.addFinding("signal", noAdvice, "%s waits for %s until %s, %s.", subject, x.signalText(), e.command.formatTime(x.ReadyAt), fromNow(x.ReadyAt))
	}
	return nil
}

// endedChildrenText continues a sentence with how many children have ended. It is empty if the user may read none of them.
func endedChildrenText(n apijson.Counts) string {
	all := total(n).Count
	if all == 0 {
		return ""
	}
	unsuccessful := n.Failed.Count + n.Other.Count
	text := fmt.Sprintf(": %d of %d ended", n.Succeeded.Count+unsuccessful, all)
	if unsuccessful > 0 {
		text += fmt.Sprintf(", %d without success", unsuccessful)
	}
	return text
}
