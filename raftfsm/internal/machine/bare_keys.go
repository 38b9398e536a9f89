package machine

import (
	"math"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// leaveBareKeys writes a bare key for each idempotency key of a success that is about to be shed. It removes the former
// keys, and takes their number from budget. more reports whether that was too small.
func (e *entry) leaveBareKeys(job *jobState, one ledgerRecord, budget *int) (more bool, err error) {
	for one.x.FormerKey != "" {
		if *budget == 0 {
			return true, nil
		}
		*budget--
		if err := e.leaveBareKey(job, one, one.x.FormerKey); err != nil {
			return false, err
		}
		onlyNewest := 1
		if _, err := e.removeFormerKeys(job, one, &onlyNewest); err != nil {
			return false, err
		}
	}
	return false, e.leaveBareKey(job, one, one.x.Key)
}

// leaveBareKey writes one bare key, unless the key has expired or belongs to another execution.
func (e *entry) leaveBareKey(job *jobState, one ledgerRecord, key string) error {
	if key == "" {
		return nil
	}
	ref, err := e.tx.TriggerKey(job.id, key)
	if owner := ref.GetExecution(); err != nil || (owner != one.exec && owner != store.KeyOccurrence(one.exec)) {
		return err
	}
	signals, err := e.acceptedSignals(job.id, one)
	if err != nil {
		return err
	}
	list, err := e.tx.ChildList(one.x.ChildOf)
	if err != nil {
		return err
	}
	return e.putBareKey(job, &store.BareKey{
		Hash: store.BareHash(key), EndedAt: one.x.EndedAt, Execution: one.exec, Generation: one.x.Generation,
		GroupHash: store.BareHash(one.x.Group), HadOutput: len(one.x.Output) > 0 || one.x.OutputShed,
		Signals: signals, AncestorGroups: list.GetAncestorGroups(),
	})
}

func (e *entry) putBareKey(job *jobState, k *store.BareKey) error {
	if err := e.removeBareKeyWith(job, k.Hash); err != nil { // a deleted job with this ID may have had the key
		return err
	}
	job.state.BareKeys++
	return e.tx.PutBareKey(job.id, k)
}

// findByBareKey returns the answer to a trigger whose first call has succeeded and was shed, and nil for any other.
func (e *entry) findByBareKey(job *jobState, key string) (*command.Result, error) {
	if job.state.BareKeys == 0 {
		return nil, nil
	}
	k, err := e.tx.BareKey(job.id, store.BareHash(key))
	if k == nil || k.Generation != job.generation() {
		return nil, err
	}
	return &command.Result{Execution: k.Execution, Status: store.Status_STATUS_SUCCEEDED}, nil
}

// expireBareKeys removes up to limit bare keys whose executions have ended before a time, and returns their number.
func (e *entry) expireBareKeys(job *jobState, endedBefore int64, limit int) (int, error) {
	if job.state.BareKeys == 0 {
		return 0, nil
	}
	var expired []*store.BareKey
	anyLeft := false
	err := e.tx.BareKeys(job.id, math.MinInt64, func(k *store.BareKey) bool {
		anyLeft = k.EndedAt >= endedBefore || len(expired) == limit
		if !anyLeft {
			expired = append(expired, k)
		}
		return !anyLeft
	})
	for _, k := range expired {
		if err == nil {
			err = e.removeBareKey(job, k)
		}
	}
	if !anyLeft { // the count may come from a damaged backup, and would keep the job for ever
		job.state.BareKeys = 0
	}
	return len(expired), err
}

// eraseBareKey removes a bare key of an erased group.
func (e *entry) eraseBareKey(job *jobState, hash []byte) (*command.Result, error) {
	if err := e.removeBareKeyWith(job, hash); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}

// removeBareKeyWith removes the bare key with a hash, if there is one.
func (e *entry) removeBareKeyWith(job *jobState, hash []byte) error {
	k, err := e.tx.BareKey(job.id, hash)
	if k == nil {
		return err
	}
	return e.removeBareKey(job, k)
}

func (e *entry) removeBareKey(job *jobState, k *store.BareKey) error {
	job.state.BareKeys -= min(job.state.BareKeys, 1)
	return e.tx.DeleteBareKey(job.id, k)
}
