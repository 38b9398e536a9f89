package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/maphash"
	"time"
)

// An orphan is a signal that has waited in vain for its item, and whose key no row has. The relay looks for the row first, and
// asks the scheduler afterwards, so it cannot miss an item that another relay passes meanwhile.

const (
	// itemPatience is how long a signal waits for an item that is enqueued later. It counts by the relay's own clock, so
	// neither a long transaction nor an outage uses it up.
	itemPatience = 5 * time.Minute
	// A signal of this age has waited long enough, or relays that never live for itemPatience would keep it for ever.
	oldSignal = 24 * time.Hour
)

var errOrphan = errors.New("outbox: the job has no item with this key, and no row for one")

// orphans has what the held lane knows of the signals that wait.
type orphans struct {
	// waitUntil has the signals of this sweep by their tokens, and earlier those of the last.
	waitUntil, earlier map[string]time.Time
	// keys has, for some jobs, hashes of the keys of their rows. No index leads to those, so a sweep reads them only once.
	keys map[string]map[uint64]bool
}

var keySeed = maphash.MakeSeed()

func (o *orphans) beginSweep() {
	*o = orphans{waitUntil: map[string]time.Time{}, earlier: o.waitUntil, keys: map[string]map[uint64]bool{}}
}

func (o *orphans) waitAgain(r *row) { o.waitUntil[r.token] = time.Now().Add(itemPatience) }

// isOverdue notes that a signal still waits, and reports whether it has done so for long enough.
func (o *orphans) isOverdue(s *relayedSignal) bool {
	until, isKnown := o.earlier[s.token]
	if !isKnown && time.Since(s.At) < oldSignal {
		until = time.Now().Add(itemPatience)
	}
	o.waitUntil[s.token] = until
	return !time.Now().Before(until)
}

// findOrphans marks the orphans among held signals.
func (p *pass) findOrphans(ctx context.Context, signals []*relayedSignal) (err error) {
	for _, s := range signals {
		if !s.isHeld || !p.orphans.isOverdue(s) {
			continue
		}
		keys := p.orphans.keys[s.Job]
		if keys == nil {
			began := time.Now()
			if keys, err = p.table.readKeys(ctx, s.Job); err != nil {
				return err
			}
			p.sweep.reading += time.Since(began)
			p.orphans.keys[s.Job] = keys
		}
		if s.isOrphan = !keys[maphash.String(keySeed, s.Key)]; !s.isOrphan {
			p.orphans.waitAgain(s.row)
		}
	}
	return nil
}

// readKeys returns hashes of the keys that the items of a job have been given.
func (t *table) readKeys(ctx context.Context, job string) (map[uint64]bool, error) {
	keys := map[uint64]bool{}
	query := fmt.Sprintf("SELECT request FROM {table} WHERE version = %d AND job = ? AND %s", itemVersion, t.requestHas())
	err := t.query(ctx, query, []any{job, keyField}, func(found *sql.Rows) error {
		r := row{body: &body{}}
		err := found.Scan(&r.body.request)
		request, _ := r.storedRequest() // a damaged row is no item under any key
		keys[maphash.String(keySeed, request.Key)] = true
		return err
	})
	return keys, err
}

// keyField precedes the key in the column request. No text in there has it, because its quotes would be escaped.
const keyField = `"key":`

// requestHas returns the condition that the column request contains an argument.
func (t *table) requestHas() string {
	if t.dialect == PostgreSQL {
		return "strpos(request, ?) > 0"
	}
	return "instr(request, ?) > 0"
}
