package main

import (
	"slices"
	"strings"

	"github.com/chronos-go/chronos/internal/findings"
)

// markUrgency says in their texts which findings are alarms, and which are on the list.
func markUrgency(found []finding) []finding {
	for i, f := range found {
		switch {
		case f.OnList:
			found[i].Text = "On the list: " + f.Text
		case f.Severity == string(findings.Critical) && f.Code != noProgram.Code:
			found[i].Text = "Alarm: " + f.Text
		}
	}
	return found
}

// forPerson puts the server's findings first, and leaves each command and each error in one place.
func forPerson(found []finding, ofWholeJob bool) []finding {
	var verdict, own []finding
	for _, f := range found {
		if f.Severity != "" {
			verdict = append(verdict, f)
		} else if !f.isDerived {
			own = append(own, f)
		}
	}
	for i, f := range own {
		if slices.ContainsFunc(verdict, func(v finding) bool { return v.advises(f.Do) }) {
			own[i].Do = noAdvice
		}
		own[i].dropErrorOfRetry(own)
	}
	for i := range verdict {
		v := &verdict[i]
		if ofWholeJob && v.Do == "chronos why "+v.Subject.Job { // the user has just done that
			v.Do = noAdvice
		}
		for j := range v.evidence {
			v.evidence[j].dropErrorOfRetry(own)
		}
		hasError := func(text string) bool { return strings.Contains(text, firstLine(v.Error)) }
		inEvidence := func(f finding) bool { return slices.ContainsFunc(f.Output, hasError) }
		if hasError(v.failure) || slices.ContainsFunc(v.evidence, inEvidence) || slices.ContainsFunc(own, func(f finding) bool { return hasError(f.Text) }) {
			v.Error = ""
		}
	}
	return append(verdict, own...)
}

// dropErrorOfRetry leaves the rest of a blocker's error to the sentence about its retry, which has the first line.
func (f *finding) dropErrorOfRetry(own []finding) {
	hasSameError := func(other finding) bool { return other.Code == "retry" && slices.Equal(other.Output, f.Output) }
	if f.Code == "blocked" && slices.ContainsFunc(own, hasSameError) {
		f.Output = nil
	}
}

// advises reports whether a finding has some advice, or the command at its end.
func (f finding) advises(advice string) bool {
	command := advice[max(strings.Index(advice, "chronos "), 0):]
	return strings.Contains(f.Do+";", command+";")
}

// printFindings prints each finding with its details and its advice.
func (c *command) printFindings(found []finding) error {
	for _, f := range found {
		if err := c.paragraph(f.Text, ""); err != nil {
			return err
		}
		if f.failure != "" {
			if err := c.paragraph(f.failure, "  "); err != nil {
				return err
			}
		}
		if err := c.printBelow(c.detailsOf(f)); err != nil {
			return err
		}
		for _, advice := range alternatives(f.Do) {
			if err := c.printAdvice(advice); err != nil {
				return err
			}
		}
	}
	return nil
}

// detailsOf returns the error, the time line and the output of a finding, ready to print.
func (c *command) detailsOf(f finding) (lines []string) {
	if f.Error != "" {
		lines = append(lines, "error: "+escapeUnprintable(firstLine(f.Error)))
	}
	lines = slices.Concat(lines, c.timelineLines(f.Steps, f.attempts), f.Output)
	for _, more := range f.evidence {
		lines = append(lines, c.detailsOf(more)...)
	}
	return lines
}
