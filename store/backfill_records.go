package store

import (
	"encoding/binary"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// backfillKey returns the key backfills/{job}/{number}.
func backfillKey(job string, number uint64) []byte {
	return binary.BigEndian.AppendUint64(jobPrefix(prefixBackfills, job), number)
}

// PutBackfill writes backfills/{job}/{number}.
func (t *Tx) PutBackfill(job string, c *BackfillCount) error {
	return t.Put(backfillKey(job, c.Number), c)
}

// DeleteBackfill removes backfills/{job}/{number}.
func (t *Tx) DeleteBackfill(job string, number uint64) error {
	return t.Delete(backfillKey(job, number))
}

// Backfill reads backfills/{job}/{number}.
func (r records) Backfill(job string, number uint64) (*BackfillCount, error) {
	return read[BackfillCount](r.src, backfillKey(job, number))
}

// Backfills returns the progress records of a job's backfills, oldest first.
func (r records) Backfills(job string) (all []*BackfillCount, err error) {
	err = r.src.Scan(jobPrefix(prefixBackfills, job), nil, func(_ []byte, decode func(Message) error) (bool, error) {
		c := &BackfillCount{}
		all = append(all, c)
		return true, decode(c)
	})
	return all, err
}

// UnfinishedOf returns how many executions of a backfill have not ended.
func UnfinishedOf(c *BackfillCount) uint64 {
	return c.GetCreated() - c.GetSucceeded() - c.GetFailed() - c.GetCanceled() - c.GetSkipped()
}

// checkJobOfBackfill checks that the job in a key of backfills/ exists. Otherwise a later job with its
// ID would inherit the record from a backup.
func (r *Reader) checkJobOfBackfill(key []byte) error {
	id, _, err := parseJobKey(prefixBackfills, key)
	if err != nil {
		return err
	}
	job, err := r.Job(id)
	if err == nil && job == nil {
		return damage.Errorf("record %q: there is no such job", key)
	}
	return err
}
