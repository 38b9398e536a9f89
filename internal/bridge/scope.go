package bridge

import (
	"context"
	"fmt"
	"time"
)

// A Scope has what holds for all calls of one request: what its caller may access, the bounds of its memory, and
// whether it is a repeat. The zero Scope restricts nothing. What a single call selects or does is an argument of that call.
//
// Each field names the calls that obey it. The "bulk calls" are CancelAll, CancelGroup, DismissAll, RedriveAll and RetryNow.
type Scope struct {
	// KeepLevel makes a change of jobs or executions fail with a *LevelError if it would raise the feature level.
	KeepLevel bool
	// ByHand says that a person makes the calls. NotableChanges then lists those, too, that are a program's routine.
	ByHand bool
	// Jobs selects the jobs whose executions count in CountExecutions, ErrorGroups, Groups, Findings and the bulk calls. A bulk
	// call asks about all jobs before its first change. Executions does not obey it. Simulate reads the schedules of
	// groups only for these jobs.
	Jobs JobFilter
	// Payloads selects the payloads in which Executions, CountExecutions, ErrorGroups and the bulk calls look for Query.Payload.
	Payloads PayloadFilter
	// Node makes Executions list only what has this Execution.Node.
	Node string
	// Among, unless it is empty, limits Executions and CountExecutions to the executions with these IDs.
	Among []string
	// RepeatAge tells Trigger and TriggerAll that they repeat a request which began so long ago. They refuse a
	// temporary key that may have expired since.
	RepeatAge time.Duration
	// Request makes Put, DeleteWith, Trigger and TriggerAll take effect once for all copies of a request. The bulk calls
	// leave items that are newer than it.
	Request *Request
	// Bounds limit the memory of calls.
	Bounds *Bounds
}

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

// LevelError is the refusal of a call that would raise the feature level.
type LevelError struct {
	InUse, Needed uint32
	Cause         string // the field or call that needs it
}

func (e *LevelError) Error() string {
	return fmt.Sprintf("chronos: %s raises the feature level from %d to %d; releases that do not know it could not open the data any more", e.Cause, e.InUse, e.Needed)
}
