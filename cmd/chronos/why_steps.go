package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// step is a step that a run has finished, or a sleep that it has begun.
type step struct {
	Name   string    `json:"name"`
	At     time.Time `json:"at"`
	Until  time.Time `json:"until,omitzero"` // of a sleep
	Failed bool      `json:"failed,omitempty"`
}

// stepsOf returns the steps of a run that comes from a list. Lists leave out steps, so it reads the run again.
func (a *api) stepsOf(ctx context.Context, x run) (_ []step, err error) {
	if x.HasCheckpoint {
		err = a.get(ctx, "/executions/"+escaped(x.ID), &x)
	}
	return x.Steps, err
}

// stepLines returns the newest steps, ready to print.
func (c *command) stepLines(steps []step) []string {
	var text strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&text, "%s  %q", c.formatTime(s.At), s.Name)
		if !s.Until.IsZero() {
			fmt.Fprintf(&text, ", a sleep until %s", c.formatTime(s.Until))
		}
		if s.Failed {
			text.WriteString(", failed")
		}
		text.WriteByte('\n')
	}
	return titledTail("saved steps", text.String())
}
