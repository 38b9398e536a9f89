package caution

import (
	"context"
	"sync"
)

// HandlerJobs has the job of each handler of a node. chronos.Scheduler embeds it, and its names are unexported, so
// chronoshttp reaches it through a scheduler, and programs do not.
type HandlerJobs struct{ byHandler sync.Map }

func (h *HandlerJobs) handlerJobs() *sync.Map { return &h.byHandler }

type scheduler interface{ handlerJobs() *sync.Map }

// SetJobOfHandler notes the job whose function a handler is: "" for one of Handle, which any job may use.
func SetJobOfHandler(s scheduler, handler, job string) { s.handlerJobs().Store(handler, job) }

// JobOfHandler returns what SetJobOfHandler has noted. A handler that this node lacks belongs to the job of its name,
// because another node or a later call may have it from Func or Define.
func JobOfHandler(s scheduler, handler string) string {
	if job, known := s.handlerJobs().Load(handler); known {
		return job.(string)
	}
	return handler
}

// A JobFilter reports whether the executions of a job count. A call asks it about each job, perhaps again, and ends at its error.
// It may call the scheduler.
type JobFilter func(job string) (bool, error)

type jobFilterKey struct{}

// OnlyJobs returns a context in which CountExecutions, ErrorGroups, CancelAll, RedriveAll and RetryNow select only executions
// that a filter accepts. Query.Limit counts those. A call that writes has asked about all of them before its first change.
func OnlyJobs(ctx context.Context, f JobFilter) context.Context {
	return context.WithValue(ctx, jobFilterKey{}, f)
}

// JobFilterOf returns the filter of a context, nil if it has none.
func JobFilterOf(ctx context.Context) JobFilter {
	f, _ := ctx.Value(jobFilterKey{}).(JobFilter)
	return f
}

type executionKey struct{}

// OnlyExecution returns a context in which RetryNow leaves all executions but one. No Query tells apart
// two triggers of the same instant.
func OnlyExecution(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, executionKey{}, id)
}

// ExecutionOf returns the ID that OnlyExecution has set, "" if there is none.
func ExecutionOf(ctx context.Context) string {
	id, _ := ctx.Value(executionKey{}).(string)
	return id
}
