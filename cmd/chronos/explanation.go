package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// finding is one sentence of an answer to "why does it not run?", or to "what needs attention?".
type finding struct {
	Code string `json:"code"` // for programs
	Text string `json:"text"`
	Do   string `json:"do,omitempty"` // what helps; a command is at its end

	Execution string         `json:"execution,omitempty"` // the run that it is about, if that failed or was asked for
	Output    []string       `json:"output,omitempty"`    // the end of that run's error, log and output, or the errors of many
	Steps     []apijson.Step `json:"steps,omitempty"`     // that the run has saved

	// Only the server's findings have these.
	Severity string          `json:"severity,omitempty"`
	OnList   bool            `json:"on_list,omitempty"`
	Subject  apijson.Subject `json:"subject,omitzero"`
	Since    time.Time       `json:"since,omitzero"`
	Error    string          `json:"error,omitempty"`

	failure   string            // describes a failed run of a server's finding, in place of Error
	evidence  []finding         // of a server's finding: the steps and outputs of its runs
	attempts  []apijson.Attempt // of the run, shown among its steps
	isDerived bool              // it restates a server's finding under the command's code, so only --json has it
}

// explanation collects what is found out about a job.
type explanation struct {
	command        *command
	job            job
	group          string    // set if the question is about one group
	isOfOneRun     bool      // the question is about one run, so advice must not change others
	programStopped bool      // no program is running
	blocked        bool      // something keeps the job from running
	verdict        []finding // the server's findings that bear on the question
	findings       []finding // the command's own
}

// noAdvice is the advice of a finding that asks nothing of the user.
const noAdvice = ""

// addFinding appends a finding: a code for programs, advice for the user (or noAdvice), and a
// sentence.
func (e *explanation) addFinding(code, advice, format string, args ...any) {
	e.findings = append(e.findings, finding{Code: code, Text: fmt.Sprintf(format, args...), Do: advice})
}

// addBlocker adds a finding about something that keeps the job from running.
func (e *explanation) addBlocker(code, advice, format string, args ...any) {
	e.blocked = true
	e.addFinding(code, advice, format, args...)
}

// sentence ends a text with a period.
func sentence(s string) string {
	s = strings.TrimSpace(s)
	if s == "" || strings.HasSuffix(s, ".") {
		return s
	}
	return s + "."
}
