package main

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// outcome is what one measurement found.
type outcome struct {
	Case, Engine string
	Figures      []figure
	Controls     []control
	Notes        []string
	Load         float64 // of the machine, when it began
	Others       float64 // cores that others used meanwhile, databases among them
	Err          string
}

type figure struct {
	Name  string
	Value float64
	Unit  string
}

// control is a count of what really happened, beside what should have.
type control struct {
	What      string
	Got, Want int64
}

func (o *outcome) addFigure(name string, value float64, unit string) {
	o.Figures = append(o.Figures, figure{name, value, unit})
}

func (o *outcome) note(format string, args ...any) {
	o.Notes = append(o.Notes, fmt.Sprintf(format, args...))
}

// checkCount records a count and its expected value. If they differ, whyRefused later rejects the
// measurement.
func (o *outcome) checkCount(what string, got, want int64) {
	o.Controls = append(o.Controls, control{what, got, want})
}

// whyRefused returns why a measurement is invalid, or nil if it is valid. A control compares a count,
// such as handler calls, with its expected value. To prove that work was done, there must be a
// control, and each must match and be above zero.
func (o *outcome) whyRefused() error {
	if o.Err != "" {
		return errors.New(o.Err)
	}
	if len(o.Controls) == 0 {
		return errors.New("nothing was counted, so nothing is known")
	}
	for _, c := range o.Controls {
		if c.Got != c.Want || c.Want <= 0 {
			return fmt.Errorf("%s: %d instead of %d", c.What, c.Got, c.Want)
		}
	}
	return nil
}

func (o *outcome) value(name string) (float64, bool) {
	for _, f := range o.Figures {
		if f.Name == name {
			return f.Value, true
		}
	}
	return 0, false
}

// addPercentiles sorts the durations, and adds the given percentiles as figures in milliseconds. For
// example, 0.99 adds prefix+"p99", and 1 adds prefix+"max".
func (o *outcome) addPercentiles(prefix string, durations []time.Duration, percentiles ...float64) {
	if len(durations) == 0 {
		return
	}
	slices.Sort(durations)
	for _, p := range percentiles {
		name := fmt.Sprintf("%sp%g", prefix, p*100)
		if p == 1 {
			name = prefix + "max"
		}
		o.addFigure(name, float64(percentile(durations, p))/1e6, "ms")
	}
}

// percentile of what is sorted.
func percentile(all []time.Duration, p float64) time.Duration {
	return all[int(p*float64(len(all)-1))]
}
