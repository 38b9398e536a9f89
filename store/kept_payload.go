package store

// With its first checkpoint, an execution gets a copy of the payload of its job or schedule, so that all its steps work on
// the same one. That payload may be the cause of a failure, so the attempt after a failure starts with the newest.

// levelWithRenewedPayloads is the feature level from which an attempt can replace the copy.
const levelWithRenewedPayloads = 9

// MayRenewPayload reports whether an execution has such a copy, and has failed or ended since it was last under way. One
// that was canceled in its sleep still sleeps.
func MayRenewPayload(x *Execution) bool {
	last := NewestAttempt(x)
	if !x.PayloadKept || last == nil || last.SleepUntil != 0 {
		return false
	}
	hasEnded := x.Status != Status_STATUS_PENDING
	isRedriven := last.Number <= x.AttemptsBeforeRedrive
	return hasEnded || isRedriven || last.Status == Status_STATUS_FAILED || last.Status == Status_STATUS_TIMED_OUT
}

// RenewedPayload returns the payload that takes the place of an execution's copy, nil if the copy stays.
func (r *Reader) RenewedPayload(job, exec string, x *Execution) (*Payload, error) {
	if !MayRenewPayload(x) || r.Applied().GetLevel() < levelWithRenewedPayloads {
		return nil, nil
	}
	if IsGroupRun(x) {
		g, err := r.GroupSchedule(job, x.Group)
		if err != nil || !IsRunOf(g, exec, x) { // a later schedule may be that of another account
			return nil, err
		}
		if p, err := r.Payload(job, SharedPayloadKey(g.State.Generation)); p != nil || err != nil {
			return p, err
		}
	}
	rec, err := r.Job(job)
	if rec.GetGeneration() != x.Generation || rec.GetDeleted() {
		return nil, err
	}
	return &Payload{Data: rec.Definition.Payload}, nil
}

// PayloadOf returns the payload with which an execution goes on, nil if it has neither its own nor a schedule's.
func (r *Reader) PayloadOf(job, exec string, x *Execution) (*Payload, error) {
	if x.Wait != Wait_WAIT_ASSIGNED {
		if p, err := r.RenewedPayload(job, exec, x); p != nil || err != nil {
			return p, err
		}
	}
	return r.Payload(job, PayloadKeyOf(exec, x))
}
