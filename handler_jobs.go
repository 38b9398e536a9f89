package chronos

import (
	"context"
	"slices"

	"github.com/chronos-go/chronos/internal/caution"
)

func init() { //nolint:gochecknoinits // it only passes a function to a package that cannot import this one
	caution.JobsOfHandlers = func(ctx context.Context, scheduler any, handlers []string, search bool) map[string]string {
		return scheduler.(*Scheduler).jobsOfHandlers(ctx, handlers, search)
	}
}

// jobsOfHandlers is caution.JobsOfHandlers.
func (s *Scheduler) jobsOfHandlers(ctx context.Context, handlers []string, search bool) map[string]string {
	jobs := map[string]string{}
	for _, name := range s.dispatcher.Handlers() { // first, so that a call of Define meanwhile is not taken for one of Handle
		jobs[name] = ""
	}
	_, defined, _ := s.defined.split()
	for i := range defined {
		jobs[defined[i].Handler] = defined[i].ID
	}
	others := slices.DeleteFunc(slices.Clone(handlers), func(name string) bool { _, local := jobs[name]; return local })
	renamed, err := s.renamedHandlers(ctx, search && len(others) > 0)
	for _, name := range others {
		if jobs[name] = renamed[name]; jobs[name] == "" && (err != nil || !s.isSharedElsewhere(name)) {
			jobs[name] = name
		}
	}
	return jobs
}

// isSharedElsewhere reports whether another node has a handler, and no declared job claims it by its name. Nodes do
// not tell each other whether a handler comes from Handle.
func (s *Scheduler) isSharedElsewhere(handler string) bool {
	old, err := s.readJob(handler)
	if def := old.Job.GetDefinition(); err != nil || def.GetHandler() == handler && ownerOf(def) != "" {
		return false
	}
	for _, session := range s.agent.Sessions() {
		if slices.Contains(session.Handlers, handler) {
			return true
		}
	}
	return false
}

// renamedHandlers returns the stored jobs of Func and Define by their handlers, which Job.Handler may have named.
func (s *Scheduler) renamedHandlers(ctx context.Context, search bool) (map[string]string, error) {
	jobs := map[string]string{}
	if !search {
		return jobs, nil
	}
	for j, err := range s.JobsWith(ctx, JobDeclared, "") {
		if err != nil {
			return nil, err
		}
		if j.Labels[OwnerLabel] == s.options.Owner {
			jobs[j.Handler] = j.ID
		}
	}
	return jobs, nil
}
