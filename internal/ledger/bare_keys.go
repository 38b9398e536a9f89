package ledger

import (
	"bytes"
	"math"
	"strings"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// ShedSuccess returns what a bare key knows of an execution whose record was shed, nil if no bare key names it. Without
// the idempotency key, it reads those of the executions that have ended since that one was triggered.
func ShedSuccess(r *store.Reader, job, exec, key string) (_ *store.Execution, err error) {
	const clockSlack = int64(time.Minute)
	due, _ := store.KeyDue(exec)
	var k *store.BareKey
	if key != "" {
		k, err = r.BareKey(job, store.BareHash(key))
	} else if strings.HasPrefix(exec, store.ExecutionKey(due, store.Origin_ORIGIN_TRIGGER, "")) { // only items have keys
		err = r.BareKeys(job, due-clockSlack, func(next *store.BareKey) bool {
			k = next
			return k.Execution != exec
		})
	}
	if k == nil || k.Execution != exec {
		return nil, err
	}
	return &store.Execution{
		Origin: store.Origin_ORIGIN_TRIGGER, Status: store.Status_STATUS_SUCCEEDED, Key: key, Due: due, EndedAt: k.EndedAt, Truncated: k.HadOutput,
	}, err
}

// BareKeyErasures returns the commands that erase the bare keys of a group. An index by group would add a third to
// their size, so it reads all of the jobs that have had groups.
func BareKeyErasures(r *store.Reader, group string) (found []*raftfsm.Erase, err error) {
	hash := store.BareHash(group)
	for job := ""; err == nil; {
		if job, err = r.NextJobWithBareKeys(job); job == "" {
			break
		}
		var st *store.Schedule
		if st, err = r.Schedule(job); st.GetPruned().GetWithGroup() == 0 {
			continue
		}
		err = r.BareKeys(job, math.MinInt64, func(k *store.BareKey) bool {
			if bytes.Equal(k.GroupHash, hash) {
				found = append(found, &raftfsm.Erase{Job: job, What: &raftfsm.Erase_BareKey{BareKey: k.Hash}})
			}
			return true
		})
	}
	return found, err
}
