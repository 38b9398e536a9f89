package caution

import "context"

// JobsOfHandlers returns, by the names of handlers, the job whose function each of them is. A handler of Handle has
// none. One that no node has belongs to the job of its name, as a later Func or Define would have it. With search, it
// reads all declared jobs, to find those to which another node's Define has given a handler with another name.
//
// scheduler is a *chronos.Scheduler: that package imports this one, and sets this variable.
var JobsOfHandlers func(ctx context.Context, scheduler any, handlers []string, search bool) map[string]string

// A JobFilter reports whether the executions of a job count. A call asks it once for each job, and ends at its error.
// It may call the scheduler.
type JobFilter func(job string) (bool, error)

type jobFilterKey struct{}

// OnlyJobs returns a context in which CountExecutions, ErrorGroups, CancelAll and RedriveAll select only executions
// that a filter accepts. Query.Limit counts those. A call that writes has asked about all of them before its first change.
func OnlyJobs(ctx context.Context, f JobFilter) context.Context {
	return context.WithValue(ctx, jobFilterKey{}, f)
}

// JobFilterOf returns the filter of a context, nil if it has none.
func JobFilterOf(ctx context.Context) JobFilter {
	f, _ := ctx.Value(jobFilterKey{}).(JobFilter)
	return f
}
