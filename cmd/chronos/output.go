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

// lastLines returns the end of what the newest attempt of a run has logged and written. Lists of
// runs do not have it.
func (x run) lastLines() []string {
	var out []string
	if n := len(x.Attempts); n > 0 {
		out = endOf("log", x.Attempts[n-1].Log)
	}
	return append(out, endOf("output", x.Output)...)
}

// endOf returns the last lines of a text, under a line that says what it is.
func endOf(what, text string) []string {
	text = strings.TrimRight(text, " \t\r\n")
	if text == "" {
		return nil
	}
	lines := strings.Split(text, "\n")
	head := what + ":"
	if more := len(lines) - outputMax; more > 0 {
		lines = lines[more:]
		head = fmt.Sprintf("%s, without the first %s:", what, plural(more, "line"))
	}
	out := []string{head}
	for _, line := range lines {
		out = append(out, "  "+clean(strings.ReplaceAll(strings.TrimRight(line, "\r"), "\t", "  ")))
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
				item = nil
				err = a.get(ctx, "/executions/"+escaped(x.ID), &item)
			}
			if !yield(item, err) || err != nil {
				return
			}
		}
	}
}
