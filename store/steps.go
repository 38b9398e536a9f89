package store

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
)

// The formats of a checkpoint's data.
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
	if len(steps.Changes) > 0 {
		applyChanges(steps)
	}
	names := make(map[string]bool, len(steps.List))
	for i, step := range steps.List {
		if step.GetName() == "" || names[step.Name] {
			return nil, fmt.Errorf("%w: step %d of an execution has no name of its own", ErrCorrupt, i+1)
		}
		names[step.Name] = true
	}
	return steps, nil
}

// RecordsNoWork reports whether a checkpoint is known to have only sleeps and failed steps.
func RecordsNoWork(c *Checkpoint) bool {
	steps, err := StepsOf(c)
	isWork := func(step *Step) bool { return step.Until == 0 && step.Error == nil }
	return err == nil && c.GetFormat() == FormatSteps && !slices.ContainsFunc(steps.List, isWork)
}

// applyChanges moves Changes into the other fields.
func applyChanges(steps *Steps) {
	all := slices.Concat(steps.List, steps.Unhandled)
	places := make(map[string]int, len(all)+len(steps.Changes))
	for i, step := range all {
		places[step.Name] = i
	}
	replaced := map[*Step]bool{}
	for _, change := range steps.Changes {
		i, exists := places[change.Step.GetName()]
		if exists && change.KeepsPlace {
			all[i] = change.Step
			continue
		}
		if exists {
			replaced[all[i]] = true
		}
		places[change.Step.GetName()] = len(all)
		all = append(all, change.Step)
	}
	all = slices.DeleteFunc(all, func(step *Step) bool { return replaced[step] })
	steps.List, steps.Unhandled = setUnhandledApart(all)
	steps.Changes = nil
}

func setUnhandledApart(all []*Step) (list, unhandled []*Step) {
	for _, step := range all {
		if step.GetError() != nil && !step.Error.Handled {
			unhandled = append(unhandled, step)
		} else {
			list = append(list, step)
		}
	}
	return list, unhandled
}

// FailedStep returns the record of a step that has failed for good. Its result is not JSON, so that no reader can take
// it for a success.
func FailedStep(name string, at int64, err *StepError) *Step {
	return &Step{Name: name, At: at, Result: []byte("!"), Error: err}
}

// LastRedrive describes the last redrive of an execution. It is zero if there was none.
type LastRedrive struct {
	Attempts    int32 // before it
	FailedSteps bool  // it also repeats the steps whose errors the handler has handled
}

// CameAfter reports whether a step has failed before the redrive.
func (r LastRedrive) CameAfter(step *Step) bool {
	return step.Error != nil && step.Error.Attempt <= r.Attempts
}

// StepsToContinue returns the steps from which an attempt continues, all in List. It leaves out the errors of the steps
// that a redrive repeats, and of those that List has as finished, which a checkpoint of format 6 can contain.
func StepsToContinue(c *Checkpoint, redrive LastRedrive) (*Steps, error) {
	steps, err := StepsOf(c)
	if err != nil {
		return nil, err
	}
	if redrive.FailedSteps {
		steps.List = slices.DeleteFunc(steps.List, redrive.CameAfter)
	}
	for _, failed := range steps.Unhandled {
		finished := slices.ContainsFunc(steps.List, func(s *Step) bool { return s.Name == failed.Name })
		if !finished && failed.Error.GetAttempt() > redrive.Attempts {
			steps.List = append(steps.List, failed)
		}
	}
	steps.Unhandled = nil
	return steps, nil
}

// EncodeSteps returns the data of a checkpoint for steps that are all in List.
func EncodeSteps(steps *Steps) ([]byte, error) {
	out := &Steps{}
	out.ProtoReflect().SetUnknown(steps.ProtoReflect().GetUnknown())
	out.List, out.Unhandled = setUnhandledApart(steps.List)
	if slices.ContainsFunc(steps.List, func(step *Step) bool { return step.Error != nil }) {
		out.OwnFailure = &OwnFailure{} // without it, a node of feature level 8 may repeat the step in its first redrive
	}
	return proto.Marshal(out)
}

// EncodeStepChanges returns what to append to the data of a checkpoint with steps. Protobuf reads two messages in a row
// as one.
func EncodeStepChanges(changes []*StepChange) ([]byte, error) {
	return (&Steps{Changes: changes}).MarshalVT()
}

// WokenFrom returns the end of the sleep from which an execution continues, given that its next attempt is due.
// It returns 0 if the newest attempt did not end with a sleep, or if the execution was canceled in its sleep
// and then redriven.
func WokenFrom(x *Execution) int64 {
	n := len(x.History)
	if NewestAttempt(x).GetLostOnStandby() {
		n--
	}
	if n > 0 && x.History[n-1].Number > x.AttemptsBeforeRedrive {
		return x.History[n-1].SleepUntil
	}
	return 0
}
