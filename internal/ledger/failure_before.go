package ledger

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/store"
)

// ErrFailureIsOver means that nobody needs to act on a failure any more.
var ErrFailureIsOver = errors.New("nothing to do: the failed execution was redriven or erased")

// A Failure is an execution that has failed for good, or a late item (store.IsLateItem), with its payload.
type Failure struct {
	Exec    string
	Record  *store.Execution
	Payload []byte
}

// FailureBefore returns the failure of a job that an execution of a follower stands for. It never makes up a payload, so
// it fails if that is gone.
func FailureBefore(r *store.Reader, job, followerID string) (Failure, error) {
	follower, exec, _ := store.SplitID(followerID)
	p, err := r.Parent(store.ParentID{Job: follower, Exec: exec, Number: 1})
	if err != nil {
		return Failure{}, err
	}
	if p.GetJob() != job {
		return Failure{}, fmt.Errorf("execution %s does not follow job %s; undo the edit of its Follow", followerID, job)
	}
	x, err := r.Execution(job, p.Execution)
	wasErased := x == nil && p.Error == "" && p.Status != store.Status_STATUS_LOST && !p.LateItem // these may never have had an error
	switch {
	case err != nil:
		return Failure{}, err
	case wasErased, x != nil && (x.Status != p.Status || x.EndedAt != p.EndedAt):
		return Failure{}, ErrFailureIsOver
	case x == nil:
		x = scheduledRunOf(p)
	}
	var payload *store.Payload
	if x != nil {
		payload, err = payloadOfFailure(r, job, p.Execution, x)
	}
	if err == nil && payload == nil {
		err = fmt.Errorf("the payload of the failed execution %s is gone, by retention, an erasure, or the removal of its job or schedule; act on the failure by hand, and dismiss this call",
			store.JoinID(job, p.Execution))
	}
	return Failure{p.Execution, x, payload.GetData()}, err
}

// scheduledRunOf rebuilds a scheduled run from a follower's copy of its end, because Retention.Count soon removes those of
// a busy job. It returns nil for any other execution.
func scheduledRunOf(p *store.Parent) *store.Execution {
	if store.KeyGeneration(p.Execution) == 0 {
		return nil
	}
	due, _ := store.KeyDue(p.Execution)
	return &store.Execution{
		Due: due, CreatedAt: p.EndedAt, EndedAt: p.EndedAt, Group: p.Group, Target: store.KeyTarget(p.Execution),
		Status: p.Status, Reason: p.Reason, Error: p.Error, Output: p.Output, Truncated: p.Truncated,
	}
}

// payloadOfFailure returns an execution's own payload, or else that of its schedule or job. It returns nil if that is gone.
func payloadOfFailure(r *store.Reader, job, exec string, x *store.Execution) (*store.Payload, error) {
	if x.HasPayload || x.PayloadKept {
		return r.Payload(job, exec)
	}
	if store.IsGroupRun(x) {
		g, err := r.GroupSchedule(job, x.Group)
		if err != nil || !store.IsRunOf(g, exec, x) { // a later schedule may be that of another account
			return nil, err
		}
		if g.PayloadSize > 0 {
			return r.Payload(job, store.PayloadKeyOf(exec, x))
		}
	}
	rec, err := r.Job(job)
	if err != nil {
		return nil, err
	}
	generation := cmp.Or(x.Generation, store.KeyGeneration(exec))
	isOfPresentJob := !rec.GetDeleted() && (rec.GetGeneration() == generation || store.IsGroupRun(x))
	if x.Origin == store.Origin_ORIGIN_TRIGGER && !isOfPresentJob { // the deletion may have taken its own
		return nil, nil
	}
	version, err := r.Version(job, x.Version)
	switch {
	case version != nil:
		return &store.Payload{Data: version.Definition.GetPayload()}, err
	case isOfPresentJob:
		return &store.Payload{Data: rec.GetDefinition().GetPayload()}, err
	}
	return nil, err
}
