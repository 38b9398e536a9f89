package jobfile

import (
	"fmt"
	"strings"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// Problem is one thing that is wrong with a file, with what to do about it. It never contains a
// secret.
type Problem struct {
	Line, Column int    // from 1; 0 if unknown
	Path         string // for example jobs[2].retry.initial; "" for the file as a whole
	Job          string // the job's ID, if it is known
	Reason       string
}

// String formats the problem as its line, path, job and reason, and omits the parts that are not
// set.
func (p Problem) String() string {
	var b strings.Builder
	if p.Line > 0 {
		fmt.Fprintf(&b, "line %d: ", p.Line)
	}
	b.WriteString(bridge.Shorten(p.Path))
	if p.Job != "" {
		fmt.Fprintf(&b, " (job %.128q)", p.Job)
	}
	if p.Path != "" || p.Job != "" {
		b.WriteByte(' ')
	}
	return b.String() + bridge.Shorten(p.Reason)
}

// MaxProblems is how many problems an Error has at most. Reading stops there.
const MaxProblems = 1_000

// shownProblems is how many problems the text of an Error shows.
const shownProblems = 10

// Error lists what is wrong with a file. It matches chronos.ErrInvalid.
type Error struct {
	Problems []Problem // in the order of the file, up to MaxProblems
}

// Error shows the first ten problems and how many more there are.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString("chronos: job file: ")
	for i, p := range e.Problems[:min(len(e.Problems), shownProblems)] {
		if i > 0 {
			b.WriteString("\n\t")
		}
		b.WriteString(p.String())
	}
	if others := len(e.Problems) - shownProblems; others > 0 {
		more := ""
		if len(e.Problems) >= MaxProblems {
			more = "at least "
		}
		fmt.Fprintf(&b, "\n\tand %s%d others", more, others)
	}
	return b.String()
}

// Is makes errors.Is(err, chronos.ErrInvalid) true.
func (e *Error) Is(target error) bool { return target == chronos.ErrInvalid }

// fileError returns an error about the whole file, or about a position in it.
func fileError(line, column int, format string, args ...any) *Error {
	return &Error{Problems: []Problem{{Line: line, Column: column, Reason: fmt.Sprintf(format, args...)}}}
}
