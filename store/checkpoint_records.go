package store

import (
	"fmt"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// checkpointKey returns the key checkpoints/{job}/{exec}.
func checkpointKey(job, exec string) []byte {
	return append(jobPrefix(prefixCheckpoints, job), exec...)
}

// PutCheckpoint writes checkpoints/{job}/{exec}.
func (t *Tx) PutCheckpoint(job, exec string, c *Checkpoint) error {
	return t.Put(checkpointKey(job, exec), c)
}

// DeleteCheckpoint removes checkpoints/{job}/{exec}.
func (t *Tx) DeleteCheckpoint(job, exec string) error { return t.Delete(checkpointKey(job, exec)) }

// Checkpoint reads checkpoints/{job}/{exec}.
func (r records) Checkpoint(job, exec string) (*Checkpoint, error) {
	return read[Checkpoint](r.src, checkpointKey(job, exec))
}

// logsKey returns the key logs/{job}/{exec}.
func logsKey(job, exec string) []byte { return append(jobPrefix(prefixLogs, job), exec...) }

// PutLogs writes logs/{job}/{exec}.
func (t *Tx) PutLogs(job, exec string, l *Logs) error { return t.Put(logsKey(job, exec), l) }

// DeleteLogs removes logs/{job}/{exec}.
func (t *Tx) DeleteLogs(job, exec string) error { return t.Delete(logsKey(job, exec)) }

// Logs reads logs/{job}/{exec}.
func (r records) Logs(job, exec string) (*Logs, error) {
	return read[Logs](r.src, logsKey(job, exec))
}

// checkExecutionHas checks a checkpoint, log or payload with the key {prefix}{job}/{exec}. Its
// execution must exist and have the flag for such a record. Otherwise retention would never remove the
// record.
func (r *Reader) checkExecutionHas(prefix string, key []byte, hasFlag func(*Execution) bool) error {
	job, exec, err := parseJobKey(prefix, key)
	if err != nil {
		return fmt.Errorf("record %q: %w", key, err)
	}
	x, err := r.Execution(job, exec)
	if err == nil && !hasFlag(x) {
		err = damage.Errorf("record %q: its execution does not have it", key)
	}
	return err
}
