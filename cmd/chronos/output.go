package main

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// outputMax is how many lines of an error, a log and an output are shown. The last ones have the reason of
// a failure.
const outputMax = 10

// lastLines returns the last lines of a run's error, its newest attempt's log and its output, ready to
// print. The run must have been fetched by its ID, because the API omits logs and outputs from lists.
func (x run) lastLines() []string {
	log := x.lastAttempt().Log
	if x.Status == "running" {
		log = x.RunningLog
	}
	return slices.Concat(x.restOfFailure(), titledTail("log", log), titledTail("output", valueOf(x.Output)))
}

// restOfError returns what firstLine leaves out of a run's error, ready to print. It always has the last line, where
// Chronos adds its advice.
func (x run) restOfError() []string {
	_, rest, _ := strings.Cut(strings.TrimSpace(x.Error), "\n")
	return titledTail("rest of the error", rest)
}

// restOfFailure is restOfError for a run that has failed. Any other run may still have the error of an earlier attempt.
func (x run) restOfFailure() []string {
	if !isAmong(x.Status, unsuccessful) {
		return nil
	}
	return x.restOfError()
}

// titledTail returns a heading, such as "log:", followed by the last lines of text, indented and
// safe to print. The heading says how many lines were omitted. A blank text gives nil.
func titledTail(title, text string) []string {
	text = strings.TrimRight(text, " \t\r\n")
	if text == "" {
		return nil
	}
	lines := strings.Split(text, "\n")
	heading := title + ":"
	if omitted := len(lines) - outputMax; omitted > 0 {
		lines = lines[omitted:]
		heading = fmt.Sprintf("%s, without the first %s:", title, plural(omitted, "line"))
	}
	out := []string{heading}
	for _, line := range lines {
		out = append(out, "  "+escapeUnprintable(strings.ReplaceAll(strings.TrimRight(line, "\r"), "\t", "  ")))
	}
	return out
}

// printBelow writes lines that belong to the one above them.
func (c *command) printBelow(lines []string) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(c.out, "  "+line); err != nil {
			return err
		}
	}
	return nil
}

// withDetails reads each run of a list again, because lists leave out outputs and logs.
func (a *api) withDetails(ctx context.Context, items iter.Seq2[json.RawMessage, error]) iter.Seq2[json.RawMessage, error] {
	return func(yield func(json.RawMessage, error) bool) {
		for item, err := range items {
			var x run
			if err == nil {
				err = json.Unmarshal(item, &x)
			}
			if err == nil {
				item = nil // decode into a new buffer
				err = a.get(ctx, "/executions/"+escaped(x.ID), &item)
			}
			if !yield(item, err) || err != nil {
				return
			}
		}
	}
}
