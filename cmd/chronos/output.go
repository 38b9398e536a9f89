package main

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
)

// outputMax is how many lines of a log and of an output are shown. The last ones have the reason of
// a failure.
const outputMax = 10

// lastLines returns the last lines of the newest attempt's log and of the run's output, ready to
// print. The run must have been fetched by its ID, because the API omits both from lists.
func (x run) lastLines() []string {
	log := x.lastAttempt().Log
	if x.Status == "running" {
		log = x.RunningLog
	}
	return append(titledTail("log", log), titledTail("output", x.Output)...)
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
