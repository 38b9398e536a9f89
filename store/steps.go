package store

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// The formats of a checkpoint's data. The state machine does not read the data, so a new format needs no
// feature level.
const (
	FormatOpaque uint32 = 0 // only the handler knows its meaning
	FormatSteps  uint32 = 1 // a Steps message
)

// StepsOf returns the steps in a checkpoint. There are none if it is nil, or has FormatOpaque.
func StepsOf(c *Checkpoint) (*Steps, error) {
	steps := &Steps{}
	if c.GetFormat() == FormatOpaque {
		return steps, nil
	}
	if c.Format != FormatSteps {
		return nil, fmt.Errorf("a newer Chronos has stored the steps, in format %d; upgrade this node", c.Format)
	}
	if err := proto.Unmarshal(c.Data, steps); err != nil {
		return nil, fmt.Errorf("%w: the steps of an execution: %v", ErrCorrupt, err)
	}
	names := make(map[string]bool, len(steps.List))
	for i, step := range steps.List {
		if step.Name == "" || names[step.Name] {
			return nil, fmt.Errorf("%w: step %d of an execution has no name of its own", ErrCorrupt, i+1)
		}
		names[step.Name] = true
	}
	return steps, nil
}

// WokenFrom returns the end of the sleep from which an execution continues, given that its next attempt is due.
// It returns 0 if the newest attempt did not end with a sleep, or if the execution was canceled in its sleep
// and then redriven.
func WokenFrom(x *Execution) int64 {
	if n := len(x.History); n > 0 && x.History[n-1].Number > x.AttemptsBeforeRedrive {
		return x.History[n-1].SleepUntil
	}
	return 0
}
