package story

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// An Outcome is what a program has seen of a story, by job. Its times count from the beginning, in whole milliseconds.
// In a cluster, calls and records have whole minutes.
type Outcome map[string]*JobOutcome

// A JobOutcome is what a program has seen of one job.
type JobOutcome struct {
	Runs    map[RunID]*Run
	Answers []Answer         // to the program's calls, except those in Run.Redrives
	States  map[string]State // at the end, by group; "" is the job itself
}

// A RunID names an execution in every release: an item by its name, and any other by its group and due time.
type RunID string

// A Run is an execution or a due time. The zero Run is one that does not exist.
type Run struct {
	Calls    []Call
	Redrives []Answer
	Record   Record // at the end; zero if the history has none
}

// A Call is one call of a handler.
type Call struct {
	Began    time.Duration
	Group    string
	Due      time.Duration
	Attempt  int
	Payload  string
	Previous RunID          // the previous success, or Newest, Unchanged or None
	Parents  []string       // their names, statuses and outputs
	Shown    chronos.Status // what the handler reads about its own execution
	Effects  []string
	Error    Class
}

// These describe a previous success by the calls before it, so that one further run does not also change the next.
const (
	Newest    RunID = "newest"    // of the earlier runs in its group, or none if none of them has succeeded
	Unchanged RunID = "unchanged" // since the run's last call
	None      RunID = "none"      // although an earlier run in its group has succeeded
)

// A Record is what the history says about a run. Each due time of a range has one.
type Record struct {
	Group                         string
	Due                           time.Duration
	Status                        chronos.Status
	Reason                        chronos.Reason
	Attempt                       int
	Key                           string
	Actor, RedrivenBy, CanceledBy string
	Parents                       int
	Kept                          []string // the parents whose results can be read
}

// An Answer is the result of a call of the program.
type Answer struct {
	At         time.Duration
	Action     Action
	Group      string
	Error      Class
	Runs       []RunID
	Duplicates int // among Runs
	Count      int
	Spans      time.Duration // from the first to the last due time of a redriven record
	NextDue    time.Duration
}

// A State is what is stored about a job or a group.
type State struct {
	Error            Class // of reading it
	Paused, HoldsAll bool
	PausedBy         string
	Schedule         string
	Payload          string
	NextDue          time.Duration
}

// A Class is what errors.Is says about an error, because no release promises its wording. It is empty for nil.
type Class string

// The classes that comparisons refer to.
const (
	Killed      Class = "killed" // the call never returned
	Interrupted Class = "interrupted"
	Sleeping    Class = "sleeping"
	Declined    Class = "declined"
	Broken      Class = "broken"
	Unpaid      Class = "unpaid"
	BadAddress  Class = "bad address"
	NotFound    Class = "not found"
	Conflict    Class = "conflict"
	Invalid     Class = "invalid"
)

var classes = []struct {
	class Class
	err   error
}{
	{Interrupted, context.Canceled}, {"timeout", context.DeadlineExceeded},
	{Declined, errDeclined}, {Broken, errBroken}, {Unpaid, errUnpaid}, {BadAddress, errBadAddress}, {"postponed", errPostponed},
	{Sleeping, chronos.ErrSleeping}, {NotFound, chronos.ErrNotFound}, {Conflict, chronos.ErrConflict},
	{Invalid, chronos.ErrInvalid}, {"never due", chronos.ErrNeverDue}, {"rejected", chronos.ErrRejected},
	{"fenced", chronos.ErrFenced}, {"closed", chronos.ErrClosed}, {"uncertain", chronos.ErrUncertain},
	{"no leader", chronos.ErrNoLeader}, {"disk full", chronos.ErrDiskFull}, {"stopping", chronos.ErrStopping},
}

func classOf(err error) Class {
	var matches []string
	for _, c := range classes {
		if errors.Is(err, c.err) {
			matches = append(matches, string(c.class))
		}
	}
	if err != nil && matches == nil {
		return "other"
	}
	return Class(strings.Join(matches, ", "))
}

// run returns a run, which it adds if it is missing.
func (o *JobOutcome) run(id RunID) *Run {
	if o.Runs[id] == nil {
		o.Runs[id] = new(Run)
	}
	return o.Runs[id]
}

// LastCall returns the newest call of a run, or the zero Call.
func (r *Run) LastCall() Call {
	if len(r.Calls) == 0 {
		return Call{}
	}
	return r.Calls[len(r.Calls)-1]
}

// Group returns the group of a run.
func (r *Run) Group() string { return cmp.Or(r.Record.Group, r.LastCall().Group) }

// Due returns the due time of a run, even if retention has removed its record.
func (r *Run) Due() time.Duration { return max(r.Record.Due, r.LastCall().Due) }
