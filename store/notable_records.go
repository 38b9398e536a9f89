package store

import (
	"encoding/binary"
	"strings"
)

// The records of notable changes. Each kind has a range of its own, in the order of time, so that a list of some
// kinds or of some hours reads nothing else. From feature level 6 on.
//
// Their prefix sorts before all others on purpose. A reverse scan in Badger reads on to the next live key below
// its range. If the range came after jobs/, the scan would pass each job that is deleted, or being written.

// NotableID identifies a notable change: {at}{index}{number}{kind}. IDs sort by time.
type NotableID string

const (
	notableOrderSize = 3 * 8
	notableKeySize   = 2 + notableOrderSize
)

// NotableIDOf returns the ID of a notable change.
func NotableIDOf(n *Notable) NotableID {
	id := binary.BigEndian.AppendUint64(make([]byte, 0, notableOrderSize+1), orderedTime(n.At))
	id = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(id, n.Index), n.Number)
	return NotableID(append(id, byte(n.Kind)))
}

// NotableIDAbove returns an ID that sorts after all changes up to the time at, and before all later changes.
func NotableIDAbove(at int64) NotableID {
	return NotableID(string(binary.BigEndian.AppendUint64(nil, orderedTime(at))) + strings.Repeat("\xff", notableOrderSize+1-8))
}

// IsValid reports whether id has the form of an ID. All other functions require valid IDs.
func (id NotableID) IsValid() bool { return len(id) == notableOrderSize+1 }

// keyIn returns the key actions/{kind}\x00{at}{index}{number}, with the given kind and the other parts of id.
func (id NotableID) keyIn(kind NotableKind) []byte {
	return append(notablePrefix(kind), id[:notableOrderSize]...)
}

func (id NotableID) key() []byte { return id.keyIn(NotableKind(id[notableOrderSize])) }

func notablePrefix(kind NotableKind) []byte { return append([]byte(prefixNotable), byte(kind), 0) }

func notableListKey(kind NotableKind) []byte { return append([]byte(prefixNotableLists), byte(kind)) }

// Notable reads a notable change, nil if it is not there.
func (r records) Notable(id NotableID) (*Notable, error) { return read[Notable](r.src, id.key()) }

// PutNotable writes a notable change.
func (t *Tx) PutNotable(n *Notable) error { return t.Put(NotableIDOf(n).key(), n) }

// DeleteNotable removes a notable change.
func (t *Tx) DeleteNotable(id NotableID) error { return t.Delete(id.key()) }

// DeleteOldestNotable removes the oldest notable change of a kind, if there is one.
func (t *Tx) DeleteOldestNotable(kind NotableKind) error {
	var oldest []byte
	err := t.Scan(notablePrefix(kind), nil, func(key []byte, _ func(Message) error) (bool, error) {
		oldest = append(oldest, key...)
		return false, nil
	})
	if err != nil || oldest == nil {
		return err
	}
	return t.Delete(oldest)
}

// NotableReverse calls fn with the notable changes of a kind whose IDs are below before, newest first, until fn
// returns false.
func (r *Reader) NotableReverse(kind NotableKind, before NotableID, fn func(*Notable) bool) error {
	return r.ScanReverse(notablePrefix(kind), before.keyIn(kind), func(_ []byte, decode func(Message) error) (bool, error) {
		n := &Notable{}
		if err := decode(n); err != nil {
			return false, err
		}
		return NotableIDOf(n) >= before || fn(n), nil // the scan includes its start
	})
}

// NotableList reads actiontotals/{kind}, which is empty before the first change of that kind.
func (r records) NotableList(kind NotableKind) (*NotableList, error) {
	list, err := read[NotableList](r.src, notableListKey(kind))
	if list == nil {
		list = &NotableList{}
	}
	return list, err
}

// PutNotableList writes actiontotals/{kind}.
func (t *Tx) PutNotableList(kind NotableKind, list *NotableList) error {
	return t.Put(notableListKey(kind), list)
}
