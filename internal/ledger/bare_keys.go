package ledger

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// ShedSuccess returns what a bare key knows of an execution whose record was shed, nil if no bare key names it. The
// idempotency key saves a search, and may be "".
func ShedSuccess(r *store.Reader, job, exec, key string) (*store.Execution, error) {
	k, err := bareKey(r, job, exec, key)
	if k == nil || k.Execution != exec {
		return nil, err
	}
	due, _ := store.KeyDue(exec)
	return &store.Execution{
		Origin: store.Origin_ORIGIN_TRIGGER, Status: store.Status_STATUS_SUCCEEDED, Key: key, Due: due, EndedAt: k.EndedAt, Truncated: k.HadOutput,
	}, err
}

// BareKeyOf returns the bare key of the shed success that has an execution key, or else that a trigger with an idempotency key
// finds. It returns nil if there is none.
func BareKeyOf(r *store.Reader, job, exec, key string) (*store.BareKey, error) {
	k, err := bareKey(r, job, exec, key)
	if k == nil || key == "" {
		return k, err
	}
	record, err := r.Job(job)
	if k.Generation != record.GetGeneration() {
		return nil, err
	}
	return k, err
}

// bareKey reads the bare key of an idempotency key. Without that, it reads those of the executions that have ended since exec
// was triggered.
func bareKey(r *store.Reader, job, exec, key string) (found *store.BareKey, err error) {
	if key != "" {
		return r.BareKey(job, store.BareHash(key))
	}
	const clockSlack = int64(time.Minute)
	if due, _ := store.KeyDue(exec); strings.HasPrefix(exec, store.ExecutionKey(due, store.Origin_ORIGIN_TRIGGER, "")) { // only items have keys
		err = r.BareKeys(job, due-clockSlack, func(k *store.BareKey) bool {
			if k.Execution == exec {
				found = k
			}
			return found == nil
		})
	}
	return found, err
}

// BareKeyErasures returns the commands that erase the bare keys of a group and its children. An index by group would add a third to
// their size, so it reads all of the jobs that have had groups.
func BareKeyErasures(r *store.Reader, group string) (found []*raftfsm.Erase, err error) {
	hash := store.BareHash(group)
	isErased := func(other []byte) bool { return bytes.Equal(other, hash) }
	for job := ""; err == nil; {
		if job, err = r.NextJobWithBareKeys(job); job == "" {
			break
		}
		var st *store.Schedule
		if st, err = r.Schedule(job); st.GetPruned().GetWithGroup() == 0 {
			continue
		}
		err = r.BareKeys(job, math.MinInt64, func(k *store.BareKey) bool {
			if isErased(k.GroupHash) || slices.ContainsFunc(k.AncestorGroups, isErased) {
				found = append(found, &raftfsm.Erase{Job: job, What: &raftfsm.Erase_BareKey{BareKey: k.Hash}})
			}
			return true
		})
	}
	return found, err
}
