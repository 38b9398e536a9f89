package jobfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
)

// Action is what Reconcile does with a job.
type Action string

// The actions.
const (
	Add       Action = "add"
	Update    Action = "change"
	Remove    Action = "remove"
	Unchanged Action = "unchanged"
	// Over means that there is nothing to do for a job that has ended. Either it has
	// RemoveAfter, had its last run and was removed. Or it still exists and differs, but its
	// last due time has passed.
	Over Action = "over"
)

// Step is what Reconcile does with one job.
type Step struct {
	Job    string
	Action Action
	// Fields lists the fields that differ, by their names in a job file, sorted. A secret is
	// named only if nothing else differs.
	Fields []string
	// Note says how a job that is Over has ended. For Remove, it warns if groups of the job have schedules.
	Note string
	// Version is the version that the plan was made for, 0 if there was none. After the step is
	// done, it is the new version, or for Remove the one that was removed.
	Version uint64
	// Done reports whether the step was done, by this call or by another one that wanted the
	// same. Err says why it was not.
	Done bool
	Err  error

	job chronos.Job // the job to put
}

// Plan is what Reconcile will do or has done. It lists the jobs of the file in their order,
// then the jobs to remove, sorted by ID.
type Plan struct {
	Owner string
	Steps []Step
}

// Count returns how many jobs have an action.
func (p Plan) Count(a Action) int {
	n := 0
	for _, s := range p.Steps {
		if s.Action == a {
			n++
		}
	}
	return n
}

// Changes reports whether there is anything to do.
func (p Plan) Changes() bool { return p.Count(Unchanged)+p.Count(Over) != len(p.Steps) }

// Err joins the errors of all steps.
func (p Plan) Err() error {
	var all []error
	for _, s := range p.Steps {
		if s.Err != nil {
			all = append(all, fmt.Errorf("job %q was not %s: %w", s.Job, pastTense[s.Action], s.Err))
		}
	}
	return errors.Join(all...)
}

var pastTense = map[Action]string{Add: "added", Update: "changed", Remove: "removed", Unchanged: "looked at", Over: "looked at"}

var signs = map[Action]string{Add: "+", Update: "~", Remove: "-", Over: "."}

// String describes the plan for people: a line for each job that changes or had its last run, and
// then a summary.
func (p Plan) String() string {
	var b strings.Builder
	for _, s := range p.Steps {
		if s.Action == Unchanged && s.Err == nil {
			continue
		}
		fmt.Fprintf(&b, "%s %s", signs[s.Action], s.Job)
		if len(s.Fields) > 0 {
			fmt.Fprintf(&b, " (%s)", strings.Join(s.Fields, ", "))
		}
		if s.Note != "" {
			fmt.Fprintf(&b, " (%s)", s.Note)
		}
		if s.Err != nil {
			fmt.Fprintf(&b, ": %v", s.Err)
		}
		b.WriteByte('\n')
	}
	fmt.Fprintf(&b, "%d to add, %d to change, %d to remove, %d unchanged", p.Count(Add), p.Count(Update), p.Count(Remove), p.Count(Unchanged))
	if n := p.Count(Over); n > 0 {
		fmt.Fprintf(&b, ", %d over", n)
	}
	return b.String()
}

// changedFields returns the sorted names of the fields in which two versions of a job differ, such
// as "labels[env]" and "timeout". The caller knows that they differ. Both come from the scheduler,
// which hides secrets, so if no difference shows, a secret has changed.
func changedFields(before, after chronos.Job) []string {
	var names []string
	for _, change := range before.Diff(after) {
		name, _, _ := strings.Cut(change.Field, "[") // drop the key of a map
		switch name {
		case "labels":
			name = change.Field // only labels are listed with their key
		case "payload":
			name = payloadField(after.Payload) // "payload" or "payload_json"
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return []string{"a secret of webhook"} // the only change that Diff cannot see
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// payloadField returns the name of the field that has a payload in a job file.
func payloadField(payload []byte) string {
	var written jobJSON
	written.setPayload(payload)
	if written.PayloadJSON != nil {
		return "payload_json"
	}
	return "payload"
}
