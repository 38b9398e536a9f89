package store

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/record"
)

// A restore that carries on also loads the records of unfinished work: the queues and indexes from which
// the state machine continues. They are defined as all that is neither history nor skipped, so a new kind
// of queue is carried without a change here.

const keyCarriedOn = prefixBackups + "carried-on"

// CarriedOnAt returns the time of the last restore that carried on, 0 if there was none.
func (r records) CarriedOnAt() (int64, error) {
	c, err := read[record.CarriedOn](r.src, []byte(keyCarriedOn))
	return c.GetAt(), err
}

// PutCarriedOn notes the time of a restore that carries on.
func (t *Tx) PutCarriedOn(at int64) error {
	old, err := read[record.CarriedOn](t, []byte(keyCarriedOn))
	if err != nil {
		return err
	}
	return t.Put([]byte(keyCarriedOn), &record.CarriedOn{At: at, Restores: old.GetRestores()})
}

// restoresKept is how many restores a state remembers. A scheduler without a volume restores at each
// deployment.
const restoresKept = 20

// Restores returns the newest restores that have led to the state, oldest first. It returns nil while a restore
// is under way, because that restore may yet be aborted.
func (r records) Restores() ([]*Restored, error) {
	if loading, err := r.Loading(); err != nil || loading != nil {
		return nil, err
	}
	c, err := read[record.CarriedOn](r.src, []byte(keyCarriedOn))
	return c.GetRestores(), err
}

// AddRestore appends r to the list of restores, and keeps the newest restoresKept. A restore calls it on the
// backup's state before it loads that state.
func (t *Tx) AddRestore(r *Restored) error {
	old, err := read[record.CarriedOn](t, []byte(keyCarriedOn))
	if err != nil {
		return err
	}
	all := append(slices.Clone(old.GetRestores()), r)
	return t.Put([]byte(keyCarriedOn), &record.CarriedOn{At: old.GetAt(), Restores: all[max(0, len(all)-restoresKept):]})
}

// newLoadableWithWork is newLoadable for a restore that carries on.
func newLoadableWithWork(key []byte) Message {
	if m := newLoadable(key); m != nil {
		return m
	}
	prefix := string(segmentOf(key))
	switch {
	case prefix == prefixActive:
		return &Active{}
	case prefix == prefixDue:
		return &Reference{}
	case writableKey(key) != nil, !isLoaded(key), slices.Contains(historyPrefixes, prefix):
		return nil
	}
	return &record.Opaque{}
}

// isLoaded reports whether records of the kind that key has can come from a backup.
func isLoaded(key []byte) bool {
	prefix := string(segmentOf(key))
	return prefix != prefixLoading && prefix != prefixMeta && !isSkippedByLoad(key)
}

// CheckLoadedWithWork is CheckLoaded for a restore that carries on.
func CheckLoadedWithWork(key, payload []byte) error {
	_, err := decodeLoaded(key, payload, newLoadableWithWork(key))
	return err
}

// CheckLoadableWithWork is CheckLoadable for a restore that carries on. Executions may be unfinished, if
// their jobs count them and no node has them. Each entry of a queue must name one.
func (r *Reader) CheckLoadableWithWork(ctx context.Context) error {
	var counted, found uint64
	err := (&backupCheck{r: r, withWork: true}).run(ctx, newLoadableWithWork, func(key []byte, m Message) error {
		switch m := m.(type) {
		case *Schedule:
			counted += Unfinished(m)
		case *Execution:
			if m.Wait == Wait_WAIT_ASSIGNED {
				return damage.Errorf("record %q: a node has the execution, and no index knows of it", key)
			}
			if m.Status <= Status_STATUS_PENDING {
				found++
			}
		}
		return r.checkWorkEntry(key)
	})
	if err == nil && counted != found {
		return damage.Errorf("the jobs count %d unfinished executions, and there are %d", counted, found)
	}
	return err
}

// checkWorkEntry checks that an entry of an index of unfinished executions names one.
func (r *Reader) checkWorkEntry(key []byte) error {
	var job, exec string
	var keyErr error
	switch string(segmentOf(key)) {
	case prefixActive:
		job, exec, keyErr = parseJobKey(prefixActive, key)
	case prefixWaiting:
		w, err := parseWaitingKey(key)
		job = w.Job
		exec = w.Exec
		keyErr = err
	case prefixDue:
		d, err := parseDueKey(key)
		if err == nil && d.Kind != DueReady && d.Kind != DueDeadline && d.Kind != DueExpiry {
			return nil
		}
		job = d.Job
		exec = d.Exec
		keyErr = err
	default:
		return nil
	}
	if keyErr != nil {
		return damage.Errorf("record %q: %w", key, keyErr)
	}
	return r.checkUnfinished(key, job, exec)
}

// checkUnfinished checks that the execution which the record key names is unfinished.
func (r *Reader) checkUnfinished(key []byte, job, exec string) error {
	x, err := r.Execution(job, exec)
	if err == nil && x.GetStatus() != Status_STATUS_PENDING {
		return damage.Errorf("record %q: there is no unfinished execution %s", key, JoinID(job, exec))
	}
	return err
}

// UnloadWithWork is Unload for every kind of record that a backup can bring. It notes in restore where the
// next call continues, which would otherwise pass the tombstones of all records before.
func (t *Tx) UnloadWithWork(restore *Loading, most int) (int, error) {
	if n, err := t.unstage(); n > 0 || err != nil {
		return n, err
	}
	var keys [][]byte
	for from := append([]byte{}, restore.RemovedTo...); from != nil && len(keys) < most; {
		var afterKind []byte // where the scan continues if it meets a kind that stays
		err := t.Scan(nil, from, func(key []byte, _ func(Message) error) (bool, error) {
			if !isLoaded(key) {
				afterKind = memory.PrefixEnd(segmentOf(key))
				return false, nil
			}
			keys = append(keys, bytes.Clone(key))
			return len(keys) < most, nil
		})
		if err != nil {
			return 0, err
		}
		from = afterKind
	}
	var err error
	for _, key := range keys {
		err = cmp.Or(err, t.Delete(key))
		restore.RemovedTo = key
	}
	return len(keys), err
}
