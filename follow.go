package chronos

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// Follow makes a job run after other jobs: when their executions succeed, fail or end. Set
// either Job or Labels. The job may have a Schedule, too.
//
// Only executions that ran count. Each of them counts once, and once more each time that it is
// run again (Redrive). If the job is still busy, or waits for capacity, it runs once for all
// executions that end meanwhile. Parents lists them. With OverlapAllowAll, it waits for nothing
// but capacity.
//
// While the job is paused it does not run for them, also not later: one record, with
// ReasonPaused, counts the executions that have ended. In a chain of more than 16 jobs, the
// next one is skipped with ReasonDepth, so jobs that follow each other in a circle stop.
type Follow struct {
	// Job is the ID of the job to follow. It need not exist yet.
	Job string
	// Labels selects the jobs to follow: all that have all of these labels when their execution
	// ends. A job never follows itself.
	Labels map[string]string
	// On says how an execution must end. Default FollowSuccess.
	On Ending
	// Each makes the job run once for each execution that has ended, one after the other,
	// oldest first. Default: once for all that ended while the job was busy.
	Each bool
}

// Ending is how an execution must end so that another job follows it.
type Ending string

// The endings.
const (
	FollowSuccess Ending = "success" // it succeeded (default)
	FollowFailure Ending = "failure" // it failed after all retries, timed out or was lost
	FollowAny     Ending = "any"     // in any way, also canceled
)

// Parent is the end of an execution that another one follows.
type Parent struct {
	ID              string // of the execution
	Job             string
	Status          Status
	Reason          Reason
	Error           string // of its last attempt
	Output          []byte
	OutputTruncated bool
	EndedAt         time.Time
}

var endingNames = map[store.Ending]Ending{
	store.Ending_ENDING_SUCCESS: FollowSuccess, store.Ending_ENDING_FAILURE: FollowFailure, store.Ending_ENDING_ANY: FollowAny,
}

// isZero reports whether the job follows no other one.
func (f Follow) isZero() bool { return f.Job == "" && len(f.Labels) == 0 }

// checkFollow refuses a Follow that selects no job, or in two ways.
func (j *Job) checkFollow() error {
	f := j.Follow
	if _, ok := code(endingNames, f.On); !ok {
		return invalid("Job.Follow.On", "%q is not an ending; use FollowSuccess, FollowFailure or FollowAny", f.On)
	}
	switch {
	case f.isZero() && (f.On != "" || f.Each):
		return invalid("Job.Follow.Job", "or Labels is required with On and Each")
	case f.isZero():
		return nil
	case f.Job != "" && len(f.Labels) > 0:
		return invalid("Job.Follow.Job", "and Labels exclude each other; set one")
	case f.Job == j.ID:
		return invalid("Job.Follow.Job", "is the job itself")
	case j.Placement.EveryNode:
		return invalid("Job.Follow", "excludes Placement.EveryNode; call Trigger in the handler of a job that follows")
	case f.Job != "":
		return checkID("Job.Follow.Job", f.Job)
	}
	if f.Each && Selector(f.Labels).matches(j.Labels) {
		return invalid("Job.Follow.Each", "excludes Labels that the job has itself: jobs that follow each other would run more and more often")
	}
	return checkLabels("Job.Follow.Labels", f.Labels)
}

// text describes what the job follows, "" if it follows nothing.
func (f Follow) text() string {
	var out string
	switch {
	case f.isZero():
		return ""
	case f.Job != "":
		out = fmt.Sprintf("job %q", f.Job)
	default:
		out = fmt.Sprintf("jobs with the labels %v", f.Labels)
	}
	if out += fmt.Sprintf(" (%s)", cmp.Or(f.On, FollowSuccess)); f.Each {
		out += ", one by one"
	}
	return out
}

func (f Follow) record() *store.Follow {
	if f.isZero() {
		return nil
	}
	ending, _ := code(endingNames, f.On)
	return &store.Follow{Job: f.Job, Labels: labelRecords(f.Labels), Ending: ending, Each: f.Each}
}

func followFrom(f *store.Follow) Follow {
	if f == nil {
		return Follow{}
	}
	return Follow{Job: f.Job, Labels: labelsFrom(f.Labels), On: endingNames[f.Ending], Each: f.Each}
}

// checkCircle refuses a job that would follow itself, through others that name each other by ID.
// Other circles, and those longer than store.DepthMax, end by themselves when they run. list has
// the jobs that are put together with this one, because they are not stored yet.
func (s *Scheduler) checkCircle(j *Job, list map[string]*Job) error {
	chain := []string{j.ID}
	for next := j.Follow.Job; next != "" && len(chain) <= store.DepthMax; {
		chain = append(chain, next)
		if next == j.ID {
			return invalid("Job.Follow.Job", "makes the jobs follow each other in a circle: %s", strings.Join(chain, " follows "))
		}
		if other := list[next]; other != nil {
			next = other.Follow.Job
			continue
		}
		old, err := s.look(next)
		if err != nil {
			return err
		}
		next = old.Job.GetDefinition().GetFollow().GetJob()
	}
	return nil
}

// byID maps the IDs of jobs that are put together to these jobs, for checkCircle. It returns nil
// if none of them follows another job by ID, because then there is no circle to find.
func byID(jobs []Job) map[string]*Job {
	if !slices.ContainsFunc(jobs, func(j Job) bool { return j.Follow.Job != "" }) {
		return nil
	}
	out := make(map[string]*Job, len(jobs))
	for i := range jobs {
		out[jobs[i].ID] = &jobs[i]
	}
	return out
}

// Parents lists the executions that the current one follows (Job.Follow), oldest first. Call it in
// a handler. A repeated attempt gets the same list. For other executions, and outside a handler, the
// list is empty.
func Parents(ctx context.Context) iter.Seq2[Parent, error] {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok || c.attempt.Parents == 0 {
		return func(func(Parent, error) bool) {}
	}
	return c.s.Parents(ctx, c.attempt.ID)
}

// Parents lists the executions that another one follows, oldest first, until retention removes the
// one that follows. An execution that was skipped with ReasonPaused only counts its parents.
func (s *Scheduler) Parents(ctx context.Context, id string) iter.Seq2[Parent, error] {
	job, exec, err := splitExecution(id)
	if err != nil {
		return func(yield func(Parent, error) bool) { yield(Parent{}, err) }
	}
	return func(yield func(Parent, error) bool) {
		from := uint64(0)
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []Parent, more bool, err error) {
			if from == 0 {
				if x, err := r.Execution(job, exec); err != nil {
					return nil, false, err
				} else if x == nil {
					return nil, false, noExecution(id)
				}
			}
			size := 0
			err = r.Parents(job, exec, from, func(number uint64, p *store.Parent) (bool, error) {
				if more = len(items) == ledger.PageSize || size > maxPayload; more {
					return false, nil
				}
				from, size = number+1, size+proto.Size(p)
				items = append(items, parentFrom(p))
				return true, nil
			})
			return items, more, err
		})(yield)
	}
}

func parentFrom(p *store.Parent) Parent {
	return Parent{
		ID: store.JoinID(p.Job, p.Execution), Job: p.Job, Status: statusNames[p.Status], Reason: reasonNames[p.Reason],
		Error: p.Error, Output: p.Output, OutputTruncated: p.Truncated, EndedAt: instant(p.EndedAt),
	}
}

// parentsBody is what a webhook without a payload sends when its job follows others.
type parentsBody struct {
	Total   int               `json:"total"`
	Parents []json.RawMessage `json:"parents"`
}

type parentBody struct {
	ID              string    `json:"id"`
	Job             string    `json:"job"`
	Status          Status    `json:"status"`
	Reason          Reason    `json:"reason,omitempty"`
	Error           string    `json:"error,omitempty"`
	Output          string    `json:"output,omitempty"`
	OutputTruncated bool      `json:"output_truncated,omitempty"`
	EndedAt         time.Time `json:"ended_at"`
}

// parentOutputMax limits the output of each parent in a webhook's body, so that one does not take
// the place of many others.
const parentOutputMax = 4 << 10

// parentsPayload returns the body of a webhook that follows others: as many parents as fit into a
// payload, oldest first, and how many there are.
func (s *Scheduler) parentsPayload(ctx context.Context, id string, total int) ([]byte, error) {
	body, size := parentsBody{Total: total, Parents: []json.RawMessage{}}, 0
	for p, err := range s.Parents(ctx, id) {
		if err != nil {
			return nil, fmt.Errorf("cannot read the executions that %s follows: %w", id, err)
		}
		one := parentBody{ID: p.ID, Job: p.Job, Status: p.Status, Reason: p.Reason, Error: p.Error, OutputTruncated: p.OutputTruncated, EndedAt: p.EndedAt}
		if one.Output = outputText(p.Output); len(one.Output) < len(p.Output) {
			one.OutputTruncated = true
		}
		text, err := json.Marshal(one)
		if err != nil {
			return nil, err
		}
		if size += len(text) + 1; size > maxPayload-100 { // the rest is for total and brackets
			break
		}
		body.Parents = append(body.Parents, text)
	}
	return json.Marshal(body)
}

// outputText returns the output of a parent as text, at most parentOutputMax bytes. An output that
// is not text is left out.
func outputText(output []byte) string {
	if len(output) > parentOutputMax {
		output = output[:parentOutputMax]
		for i := 1; i < utf8.UTFMax; i++ { // the last character may be incomplete
			if last := output[len(output)-i:]; utf8.RuneStart(last[0]) {
				if !utf8.FullRune(last) {
					output = output[:len(output)-i]
				}
				break
			}
		}
	}
	if !utf8.Valid(output) {
		return ""
	}
	return string(output)
}
