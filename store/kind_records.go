package store

import (
	"bytes"
	"encoding/binary"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// The records of kinds of work, from feature level 6 on:
//
//	kinds/table                                  their names and numbers
//	kinds/activity/{place}{resolution}{slot}     what a kind has done in a minute or an hour
//
// The records of activity form ring buffers: a period overwrites the slot of an older period, and a new kind
// takes the place of a forgotten kind. So nothing has to be removed, and the size is bounded. Each record names
// its kind and period, so that readers can ignore outdated records.

const (
	keyKinds       = prefixKinds + "table"
	prefixActivity = prefixKinds + "activity/"

	// KindPlaces is greater than the length of the table of kinds. The number of a kind modulo KindPlaces is its
	// position in the table, counted from 1.
	KindPlaces = 512
	// OtherKind is the kind that a job gets if the table is too full for the job's own kind. It has no entry in
	// the table.
	OtherKind = KindPlaces - 1
	// OtherKindName is the name of OtherKind.
	OtherKindName = "*"
)

// Kinds reads kinds/table, nil if there is none.
func (r records) Kinds() (*Kinds, error) { return read[Kinds](r.src, []byte(keyKinds)) }

// PutKinds writes kinds/table.
func (t *Tx) PutKinds(k *Kinds) error { return t.Put([]byte(keyKinds), k) }

// DeleteKinds removes kinds/table.
func (t *Tx) DeleteKinds() error {
	if k, err := t.Kinds(); k == nil {
		return err
	}
	return t.Delete([]byte(keyKinds))
}

// Resolution is the time that one Activity record covers: a minute or an hour.
type Resolution int64

// The resolutions.
const (
	ByMinute = Resolution(minute)
	ByHour   = 60 * ByMinute
)

// slots returns the length of a ring: a day of minutes or a week of hours, with a margin for nodes whose clocks
// differ.
func (res Resolution) slots() int64 {
	if res == ByMinute {
		return 25 * 60
	}
	return 8 * 24
}

// Period returns the number of the period that contains a time, given in Unix nanoseconds.
func (res Resolution) Period(at int64) int64 { return max(at, 0) / int64(res) }

func activityKey(kind uint32, res Resolution, period int64) []byte {
	key := append(make([]byte, 0, len(prefixActivity)+5), prefixActivity...)
	key = append(binary.BigEndian.AppendUint16(key, uint16(kind%KindPlaces)), byte(res/ByMinute))
	return binary.BigEndian.AppendUint16(key, uint16(period%res.slots()))
}

func isActivityKey(key []byte) bool {
	return len(key) == len(prefixActivity)+5 && bytes.HasPrefix(key, []byte(prefixActivity))
}

// Activity reads what a kind has done in a period, nil if nothing.
func (t *Tx) Activity(kind uint32, res Resolution, period int64) (*Activity, error) {
	a, err := read[Activity](t, activityKey(kind, res, period))
	if a.GetKind() != kind || a.GetPeriod() != period {
		return nil, err
	}
	return a, err
}

// PutActivity writes what a kind has done in a period.
func (t *Tx) PutActivity(res Resolution, a *Activity) error {
	return t.Put(activityKey(a.Kind, res, a.Period), a)
}

// AddActivity adds the executions and attempts of one record to another.
func AddActivity(into, a *Activity) {
	for status, n := range a.Ended {
		if n > 0 {
			into.Ended = AddAt(into.Ended, status, n)
		}
	}
	into.Retried += a.Retried
	into.Spared += a.Spared
	into.Calls += a.Calls
	into.Wait = merged(into.Wait, a.Wait)
	into.Run = merged(into.Run, a.Run)
}

// EachActivity calls fn with a kind's record for each period from first to last in which the kind has done
// something, oldest first. The range must be shorter than the ring. A record is valid within fn only.
func (r *Reader) EachActivity(kind uint32, res Resolution, first, last int64, fn func(*Activity)) error {
	a := &Activity{}
	first = max(first, 0)
	for first <= last {
		lastBeforeWrap := first - first%res.slots() + res.slots() - 1
		to := min(last, lastBeforeWrap)
		from := activityKey(kind, res, first)
		end := activityKey(kind, res, to)
		err := r.Scan(from[:len(from)-2], from, func(key []byte, decode func(Message) error) (bool, error) {
			if bytes.Compare(key, end) > 0 {
				return false, nil
			}
			err := decode(a)
			if err == nil && a.Kind == kind && first <= a.Period && a.Period <= to {
				fn(a)
			}
			return true, err
		})
		if err != nil {
			return err
		}
		first = to + 1
	}
	return nil
}

// isPlausibleKindRecord reports whether a record below kinds/ can be used without further checks.
func isPlausibleKindRecord(m Message) bool {
	if a, ok := m.(*Activity); ok {
		return len(a.Ended) <= int(Status_STATUS_DROPPED)+1 && isPlausibleHistogram(a.Wait) && isPlausibleHistogram(a.Run)
	}
	for i, kind := range m.(*Kinds).List {
		if int(kind.Number%KindPlaces) != i+1 || i+1 == OtherKind {
			return false
		}
	}
	return true
}

// Listed is an unfinished execution in the query index.
type Listed struct {
	Job, Exec string
	Place     []byte // {set}{entry}
}

// UnfinishedFrom lists up to limit unfinished executions from the query index, which must be complete and up to
// date. It starts at place, which is a Listed.Place from an earlier call, or empty for the beginning.
func (t *Tx) UnfinishedFrom(place []byte, limit int) (found []Listed, _ error) {
	for _, set := range []setID{setWaiting, setAssigned, setRetrying, setLocks} { // ascending
		if len(place) > 0 && setID(place[0]) > set {
			continue
		}
		from, continues := bytes.CutPrefix(place, []byte{byte(set)})
		if !continues {
			from = nil
		}
		err := t.eachInSet(set, from, func(entry []byte) (bool, error) {
			one, err := listedIn(set, entry)
			found = append(found, one)
			return len(found) < limit, err
		})
		if err != nil || len(found) == limit {
			return found, err
		}
	}
	return found, nil
}

func listedIn(set setID, entry []byte) (Listed, error) {
	place := append([]byte{byte(set)}, entry...)
	if set == setLocks {
		l, err := parseLockEntry(entry)
		return Listed{l.job, l.exec, place}, err
	}
	if len(entry) < 8 {
		return Listed{}, damage.Errorf("the query index has the entry %q", entry)
	}
	id, _, _ := bytes.Cut(entry[8:], []byte{0})
	p := Position(entry[:8+len(id)])
	return Listed{p.Job(), p.Exec(), place}, nil
}
