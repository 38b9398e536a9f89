package command

import "github.com/chronos-go/chronos/store"

// HasDefaultAge reports whether a job exists, and has no age limit of its own. PruneExpired removes only the
// records of such jobs.
func HasDefaultAge(job *store.Job) bool {
	return job != nil && !job.Deleted && job.Definition.GetKeepAge() == 0
}
