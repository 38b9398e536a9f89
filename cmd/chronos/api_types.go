package main

import (
	"slices"
	"unicode/utf8"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/apijson"
)

// These are the API's types, under names that can have the command's methods.
type (
	job    apijson.Job
	run    apijson.Execution
	status apijson.Cluster
)

// runOf converts an execution of chronosclient. It fills only the fields for the report on a trigger or a redrive.
func runOf(x chronosclient.Execution) run {
	out := run{
		ID: x.ID, Job: x.Job, Due: x.Due, Origin: chronos.Origin(x.Origin), Status: chronos.Status(x.Status), Final: x.Final(),
		Reason: chronos.Reason(x.Reason), Waiting: chronos.Waiting(x.Waiting), Missing: x.Missing, Attempt: x.Attempt, Error: x.Error,
		ReadyAt: x.ReadyAt, EndedAt: x.EndedAt, At: x.At, Group: x.Group, Key: x.Key,
	}
	if utf8.Valid(x.Output) {
		out.Output = new(string(x.Output))
	}
	for _, a := range x.Attempts {
		out.Attempts = append(out.Attempts, apijson.Attempt{
			Started: a.Started, Ended: a.Ended, Status: chronos.Status(a.Status), Reason: chronos.Reason(a.Reason), Log: a.Log,
		})
	}
	return out
}

// valueOf returns an optional field of the API, or its zero value if it is absent.
func valueOf[T any](field *T) (value T) {
	if field != nil {
		value = *field
	}
	return value
}

// isAmong reports whether a status is one of those that a query would name.
func isAmong(s chronos.Status, statuses []string) bool { return slices.Contains(statuses, string(s)) }
