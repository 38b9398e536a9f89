package chronoshttp

import (
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// showExecution converts an execution to the form that the API returns. In lists (whole is false),
// it leaves out what may be long.
func showExecution(x chronos.Execution, whole bool) apijson.Execution {
	out := apijson.Execution{
		ID: x.ID, Job: x.Job, Generation: x.Generation, Version: x.Version, Due: x.Due, Origin: x.Origin,
		Status: x.Status, Stage: x.Stage, Final: x.Final(), Reason: x.Reason, Waiting: x.Waiting, Sleeping: x.Sleeping, Missing: x.Missing, Attempt: x.Attempt, FencingToken: x.FencingToken,
		Node: x.Node, Target: x.Target, OutputTruncated: x.OutputTruncated, Error: x.Error,
		CreatedAt: x.CreatedAt, ReadyAt: x.ReadyAt, EndedAt: x.EndedAt, Elided: x.Elided, RangeTo: x.RangeTo,
		Count: x.Count, CountIsFloor: x.CountIsFloor, HasCheckpoint: x.HasCheckpoint, HasPayload: x.HasPayload, Parents: x.Parents, At: x.At, Key: x.Key, Duplicate: x.Duplicate, Group: x.Group, Actor: x.Actor, Note: x.Note,
		CanceledBy: x.CanceledBy, RedrivenBy: x.RedrivenBy, Dismissed: x.Dismissed, DismissedBy: x.DismissedBy,
		MaxAttempts: x.MaxAttempts, Timeout: apijson.Duration(x.Timeout),
		Attempts: make([]apijson.Attempt, len(x.Attempts)),
	}
	if p := x.Progress; !p.At.IsZero() {
		out.Progress = &apijson.Progress{Done: p.Done, Total: p.Total, At: p.At}
	}
	if whole {
		out.Output, out.OutputBase64 = asText(x.Output)
	}
	for i, a := range x.Attempts {
		out.Attempts[i] = apijson.Attempt{
			Number: a.Number, Node: a.Node, FencingToken: a.FencingToken, Version: a.Version, Started: a.Started, Ended: a.Ended,
			Status: a.Status, Reason: a.Reason, Error: a.Error, HTTPStatus: a.HTTPStatus, Stuck: a.Stuck,
		}
		if whole {
			out.Attempts[i].Stack = a.Stack
		}
	}
	return out
}

// showSteps lists the finished steps in their order, and puts each unhandled one among them by its time.
func showSteps(finished, unhandled []chronos.SavedStep) (out []apijson.Step) {
	show := func(s chronos.SavedStep, isUnhandled bool) apijson.Step {
		return apijson.Step{Name: s.Name, At: s.At, Until: s.Until, Waiting: s.Waiting, Failed: s.Failed, Error: s.Error, Unhandled: isUnhandled}
	}
	for _, step := range finished {
		out = append(out, show(step, false))
	}
	for _, step := range unhandled {
		place := len(out)
		for place > 0 && out[place-1].At.After(step.At) {
			place--
		}
		out = slices.Insert(out, place, show(step, true))
	}
	return out
}
