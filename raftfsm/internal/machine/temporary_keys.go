package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A temporary key serves to repeat one call, and to read its result. Retention keeps the execution's record for
// temporaryKeyLife after its end, whatever the limits are. After that, the key protects nothing, and is removed with
// the record. So the record is indexed like a trigger with a time, and needs no write when the key expires.

// If a call is repeated after temporaryKeyLife, refuseLateRepeat keeps it from running twice.
const temporaryKeyLife = command.TemporaryKeyLife

// isKeptByTemporaryKey reports whether the record of an ended execution is too young to be removed.
func (e *entry) isKeptByTemporaryKey(x *store.Execution) bool {
	return x.KeysAreTemporary && e.now-x.EndedAt < temporaryKeyLife
}

// noteExpiredKeys records that temporary keys which were stored up to the time storedBy may be gone.
func (job *jobState) noteExpiredKeys(storedBy int64) {
	job.state.KeysExpiredTo = max(job.state.KeysExpiredTo, storedBy)
}

// refuseLateRepeat refuses a repeated trigger whose key is unknown, if the job has removed keys of that age.
// Otherwise it returns nil, however old the call is: no keys are removed during an outage, or from a job with few
// records.
func refuseLateRepeat(job *jobState, c *command.Trigger) *command.Result {
	if c.RepeatsSince == 0 || c.RepeatsSince > job.state.KeysExpiredTo {
		return nil
	}
	const text = "job %q has removed temporary keys that are as old as this call, so a repeat could run twice; give such a call a lasting key"
	return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf(text, job.id)}
}

// keysExpiredPerReplacement is how many expired keys a replacement removes. It adds only one key, so the number of
// keys stays bounded.
const keysExpiredPerReplacement = 4

// expireFormerKeys removes some expired keys of an execution that is being replaced. An endless stream of replacements,
// such as a reminder that each sign of life postpones, would otherwise collect them forever. The caller writes x.
//
// Former keys have no times. So expireFormerKeys marks the newest key. Once the mark is old enough, it removes the
// keys before the mark, and marks again.
func (e *entry) expireFormerKeys(job *jobState, exec string, x *store.Execution) error {
	if !x.KeysAreTemporary || e.now-x.MarkedAt < temporaryKeyLife {
		return nil
	}
	marked, err := e.tx.FormerKey(job.id, exec, x.MarkedKey)
	if err != nil {
		return err
	}
	earlier := marked.GetEarlierKey()
	for n := 0; n < keysExpiredPerReplacement && earlier != ""; n++ {
		job.noteExpiredKeys(x.MarkedAt)
		if earlier, err = e.removeFormerKey(job, exec, earlier); err != nil {
			return err
		}
	}
	if marked != nil {
		err = e.tx.PutFormerKey(job.id, exec, x.MarkedKey, earlier)
	}
	if earlier == "" {
		x.MarkedKey = x.FormerKey
		x.MarkedAt = e.now
	}
	return err
}
