package chronos

import (
	"github.com/chronos-go/chronos/internal/labels"
)

// Selector picks jobs that have all of these labels with these values. An empty one picks every
// job.
type Selector map[string]string

func (sel Selector) matches(labels map[string]string) bool {
	for k, v := range sel {
		if got, ok := labels[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// LabelQuery selects jobs by their labels, as a selector in Kubernetes does. ParseLabels makes one,
// and JobsMatching and Query.Labels use it.
// The zero LabelQuery selects all jobs.
type LabelQuery struct{ query labels.Query }

// ParseLabels reads a selector as in Kubernetes: requirements that are separated by commas. A job
// has to meet all of them.
//
//	env=prod, env==prod    the label has this value
//	env!=prod              it has another value, or the job does not have the label
//	team in (a, b)         the label has one of these values
//	team notin (a, b)      it has none of them, or the job does not have the label
//	old                    the job has the label
//	!old                   it does not
//
// A key or value with a space or one of the characters =!<>()," has to be in double quotes, as a
// string in Go. A selector has at most 4 KiB and 64 requirements.
func ParseLabels(text string) (LabelQuery, error) {
	q, err := labels.Parse(text)
	if err != nil {
		return LabelQuery{}, invalid("labels", "%v", err)
	}
	return LabelQuery{q}, nil
}

// Matches reports whether a job with these labels is selected.
func (q LabelQuery) Matches(labels map[string]string) bool { return q.query.Matches(labels) }

// String returns a text that ParseLabels reads as the same query.
func (q LabelQuery) String() string { return q.query.String() }
