package bridge

import (
	"context"
	"fmt"
	"time"
)

// A Scope restricts the public calls that are made with a context. The zero Scope restricts nothing. A public
// method reads the scope once, and passes it on as an argument.
//
// Each field names the calls that obey it. The "bulk calls" are CancelAll, CancelGroup, DismissAll, RedriveAll and RetryNow.
type Scope struct {
	// KeepLevel makes a change of jobs or executions fail with a *LevelError if it would raise the feature level.
	KeepLevel bool
	// Jobs selects the jobs whose executions count in CountExecutions, ErrorGroups, Groups, Findings and the bulk calls. A bulk
	// call asks about all jobs before its first change. Executions does not obey it. Simulate reads the schedules of
	// groups only for these jobs.
	Jobs JobFilter
	// SkipsSchedule reports whether Simulate leaves out a schedule that stands for so many groups. next returns its first
	// due time after a time.
	SkipsSchedule func(next func(time.Time) (time.Time, bool), groups int) bool
	// Narrowing adds conditions to the Query of Executions, CountExecutions, ErrorGroups and the bulk calls.
	Narrowing Narrowing
	// Payloads selects the payloads in which Executions, CountExecutions, ErrorGroups and the bulk calls look for Query.Payload.
	Payloads PayloadFilter
	// FailedSteps gives each redrive of RedriveAll the option of that name.
	FailedSteps bool
	// FirstGroup is the name at which PausedGroups begins, so that a page does not read the groups before it.
	FirstGroup string
	// RepeatAge tells Trigger and TriggerAll that they repeat a request which began so long ago. They refuse a
	// temporary key that may have expired since.
	RepeatAge time.Duration
	// Request makes Put, DeleteWith, Trigger and TriggerAll take effect once for all copies of a request. The bulk calls
	// leave items that are newer than it.
	Request *Request
	// Bounds limit the memory of calls. Only the HTTP API sets them; see IsHTTPRequest.
	Bounds *Bounds
	// Passed limits the time of CountExecutions for one job.
	Passed *PassedEntries
	// Phases, unless it is nil, gets the numbers of the unfinished executions that CountExecutions counts.
	Phases *PhaseCounts
}

// IsHTTPRequest reports whether the call comes through the HTTP API. Every release of chronoshttp that has Bounds gives them to
// each request, and nothing else sets them. A field of its own would stay unset if a program upgrades only the root module.
func (s Scope) IsHTTPRequest() bool { return s.Bounds != nil }

type scopeKey struct{}

// ScopeOf returns the scope of a context.
func ScopeOf(ctx context.Context) Scope {
	scope, _ := ctx.Value(scopeKey{}).(Scope)
	return scope
}

// WithScope returns a context with a changed copy of the scope of ctx. Fields that change does not set stay in
// force, so a further restriction cannot drop an earlier one by accident.
func WithScope(ctx context.Context, change func(*Scope)) context.Context {
	scope := ScopeOf(ctx)
	change(&scope)
	return context.WithValue(ctx, scopeKey{}, scope)
}

// A JobFilter reports whether the executions of a job count. A call may ask about a job more than once, and ends at
// the first error. The filter may call the scheduler.
type JobFilter func(job string) (bool, error)

// A PayloadFilter reports whether a caller may read the payloads of a job or, with an ID, that of one execution. A search
// asks about the job before it reads a payload, and about each execution that it finds. It ends at the first error.
type PayloadFilter func(job, execution string) (bool, error)

// Narrowing selects executions by conditions that a Query lacks. The bulk calls add the first three, so a dry
// run needs them to count what these calls would change.
type Narrowing struct {
	Replaced    *bool // whether a trigger with Replace has followed the execution; nil selects both
	Dismissed   *bool // whether somebody has dismissed the execution; nil selects both
	AwaitsRetry bool  // selects only executions that wait for the time of a further attempt
	// Phase selects only unfinished executions in that phase. With PhaseDue, Query.To also leaves out those whose time
	// has come later, so that a reminder does not join a backlog between a dry run and its call.
	Phase Phase
	// Wanted leaves out what RedriveAll leaves out for a reason in the state: due times that were left out on purpose or
	// are made up for, and the runs of a schedule that was removed or has ended before them.
	Wanted bool
	// Owed selects only what the findings count: work that has failed or never ran, and that nothing has made up for.
	Owed bool
	// Expired says whether the execution has ended without success, is past its job's Expires, and is not owed. Nil selects both.
	Expired *bool
	// KeptSteps selects only executions that have failed after a redrive that has kept the errors of failed steps.
	KeptSteps bool
}

// KeepsUnrepaired reports whether every unrepaired failure meets the conditions.
func (n Narrowing) KeepsUnrepaired() bool {
	isTrue := func(b *bool) bool { return b != nil && *b }
	hasNoOthers := n == Narrowing{Replaced: n.Replaced, Dismissed: n.Dismissed, Wanted: n.Wanted, Owed: n.Owed}
	return hasNoOthers && !isTrue(n.Replaced) && !isTrue(n.Dismissed)
}

// A Phase divides the unfinished executions as the fields of chronos.Kind do.
type Phase string

// The phases.
const (
	PhaseDue      Phase = "due"      // its time has come, and it waits for something else: the backlog
	PhaseBooked   Phase = "booked"   // it waits for the time of its first attempt
	PhaseSleeping Phase = "sleeping" // it waits for the end of a sleep
	PhaseRetrying Phase = "retrying" // it waits for the time of a further attempt
	PhaseRunning  Phase = "running"
)

// PhaseCounts counts executions by their phases.
type PhaseCounts map[Phase]int

// Bounds keep the memory of a call from growing with the number of jobs. A zero field is no bound.
type Bounds struct {
	NoOutputs bool // the examples of ErrorGroups and the duplicates of TriggerAll have no outputs, which may be large
	Selected  int  // the bulk calls refuse to select more executions
	// Failures is how many of the newest failures of all jobs UnrepairedFailures, CountJobs and JobsWith read. They set
	// FailuresCut if there are more.
	Failures    int
	FailuresCut bool
	// Triggered gets each *chronos.Execution of TriggerAll as soon as it is read, and may remove what its caller does not need.
	Triggered func(execution any)
}

// PassedEntries counts the entries of other jobs that the list of one job passes in the query index. They are the part of
// its cost that Query.Limit does not bound. A PassedEntries serves one list at a time.
type PassedEntries struct {
	Max    int // the list ends early once it has passed more entries; 0 is no limit
	Passed int
}

// TooLong reports whether the list has ended early.
func (p *PassedEntries) TooLong() bool { return p.Max > 0 && p.Passed > p.Max }

// LevelError is the refusal of a call that would raise the feature level.
type LevelError struct {
	InUse, Needed uint32
	Cause         string // the field or call that needs it
}

func (e *LevelError) Error() string {
	return fmt.Sprintf("chronos: %s raises the feature level from %d to %d; releases that do not know it could not open the data any more", e.Cause, e.InUse, e.Needed)
}
