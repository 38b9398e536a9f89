package store

import (
	"fmt"

	"github.com/chronos-go/chronos/store/internal/damage"
)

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
	return read(r.src, checkpointKey(job, exec), &Checkpoint{})
}

func logsKey(job, exec string) []byte { return append(jobPrefix(prefixLogs, job), exec...) }

// PutLogs writes logs/{job}/{exec}.
func (t *Tx) PutLogs(job, exec string, l *Logs) error { return t.Put(logsKey(job, exec), l) }

// DeleteLogs removes logs/{job}/{exec}.
func (t *Tx) DeleteLogs(job, exec string) error { return t.Delete(logsKey(job, exec)) }

// Logs reads logs/{job}/{exec}.
func (r records) Logs(job, exec string) (*Logs, error) {
	return read(r.src, logsKey(job, exec), &Logs{})
}

// checkBelongs returns an error unless the execution that a record belongs to has it. prefix is the
// first part of the record's key. Retention removes only records of which the execution knows.
func (r *Reader) checkBelongs(prefix string, key []byte, has func(*Execution) bool) error {
	job, exec, err := parseJobKey(prefix, key)
	if err != nil {
		return fmt.Errorf("record %q: %w", key, err)
	}
	x, err := r.Execution(job, exec)
	if err == nil && !has(x) {
		err = damage.Errorf("record %q: its execution does not have it", key)
	}
	return err
}
