package findings

import (
	"strings"
	"time"
)

// A Selection selects ended executions of a job or of a kind, with the fields of chronos.Query.
type Selection struct {
	Job, Kind      string // one of them is set
	NeverRan, Owed bool
	Origin         string
	Status         []string
	EndedFrom      time.Time
	ErrorGroup     string
	Expired        *bool
	KeptSteps      bool
}

// onlyFailures has the statuses that keep a dismissal from taking what never ran.
var onlyFailures = []string{"failed", "timed_out", "lost"}

// setSelection sets the executions of a finding's bulk repair, and returns the arguments by which the command selects them.
// So the dashboard and the command repair the same.
func (f *Finding) setSelection(s Selection) string {
	f.Selection = &s
	args := []string{s.Job, "--all"}
	if s.Job == "" {
		args[0] = "--kind " + ShellWord(s.Kind)
	}
	if s.NeverRan {
		args = append(args, "--never-ran")
	}
	if s.Owed {
		args = append(args, "--owed")
	}
	if s.Origin != "" {
		args = append(args, "--origin", s.Origin)
	}
	for _, status := range s.Status {
		args = append(args, "--status", status)
	}
	if !s.EndedFrom.IsZero() {
		args = append(args, "--since", s.EndedFrom.Format(time.RFC3339))
	}
	if s.ErrorGroup != "" {
		args = append(args, "--error", ShellWord(s.ErrorGroup))
	}
	return strings.Join(args, " ")
}
