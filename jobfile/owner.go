package jobfile

import (
	"fmt"
	"maps"
	"strings"

	"github.com/chronos-go/chronos"
)

// OwnerLabel is the label that records which owner has declared a job. Only Reconcile and
// chronos.Scheduler.Declare set it. A job without it has no owner.
const OwnerLabel = chronos.OwnerLabel

// Conflict is a job of a file that belongs to another owner, or to none.
type Conflict struct {
	Job   string
	Owner string // "" if the job has no owner
}

// ConflictError lists the jobs of a file that belong to others. Nothing was changed. It matches
// chronos.ErrConflict.
type ConflictError struct {
	Owner     string // the owner that called Reconcile
	Conflicts []Conflict
}

func (e *ConflictError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "chronos: job file: some jobs do not belong to owner %q, so nothing was changed:", e.Owner)
	for _, c := range e.Conflicts {
		whose := "has no owner (it was put by a program, perhaps)"
		if c.Owner != "" {
			whose = fmt.Sprintf("is that of owner %q", c.Owner)
		}
		fmt.Fprintf(&b, "\n\tjob %q %s", c.Job, whose)
	}
	return b.String() + "\n\tgive them other IDs, or take them over with ReconcileOptions.Adopt"
}

// Is makes errors.Is(err, chronos.ErrConflict) true.
func (e *ConflictError) Is(target error) bool { return target == chronos.ErrConflict }

// withOwnerLabel returns a copy of a job with its owner's label.
func withOwnerLabel(job chronos.Job, owner string) chronos.Job {
	labels := maps.Clone(job.Labels)
	if labels == nil {
		labels = map[string]string{}
	}
	labels[OwnerLabel] = owner
	job.Labels = labels
	return job
}
