package store

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"
)

// A list of children has three kinds of records, each below its number: childlists/ has its state, unborn/ the triggers that
// are not carried out yet, and children/ the executions to which the others have led. From feature level 10 on.

// MaxChildDepth is how many generations of children an execution may have.
const MaxChildDepth = 100

func listKey(prefix string, list uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefix), list)
}

func unbornKey(list uint64, part uint32) []byte {
	return binary.BigEndian.AppendUint32(listKey(prefixUnborn, list), part)
}

func childKey(list uint64, exec string) []byte { return append(listKey(prefixChildren, list), exec...) }

// ChildList reads childlists/{number}.
func (r records) ChildList(list uint64) (*ChildList, error) {
	return read[ChildList](r.src, listKey(prefixChildLists, list))
}

// PutChildList writes childlists/{number}.
func (t *Tx) PutChildList(list uint64, l *ChildList) error {
	return t.Put(listKey(prefixChildLists, list), l)
}

// DeleteChildList removes childlists/{number}.
func (t *Tx) DeleteChildList(list uint64) error { return t.Delete(listKey(prefixChildLists, list)) }

// ChildLists calls fn with the lists from a number on, oldest first.
func (r records) ChildLists(from uint64, fn func(list uint64, l *ChildList) bool) error {
	return r.src.Scan([]byte(prefixChildLists), listKey(prefixChildLists, from), func(key []byte, decode func(Message) error) (bool, error) {
		l := &ChildList{}
		if err := decode(l); err != nil {
			return false, err
		}
		list, err := numberAtEnd(key)
		return err == nil && fn(list, l), err
	})
}

// Unborn reads unborn/{number}/{part}.
func (r records) Unborn(list uint64, part uint32) (*Payload, error) {
	return read[Payload](r.src, unbornKey(list, part))
}

// PutUnborn writes unborn/{number}/{part}.
func (t *Tx) PutUnborn(list uint64, part uint32, triggers []byte) error {
	return t.putUncached(unbornKey(list, part), &Payload{Data: triggers})
}

// DeleteUnborn removes unborn/{number}/{part}.
func (t *Tx) DeleteUnborn(list uint64, part uint32) error { return t.Delete(unbornKey(list, part)) }

// Child reads children/{number}/{exec}.
func (r records) Child(list uint64, exec string) (*Child, error) {
	return read[Child](r.src, childKey(list, exec))
}

// PutChild writes children/{number}/{exec}.
func (t *Tx) PutChild(list uint64, exec string, c *Child) error {
	return t.putUncached(childKey(list, exec), c)
}

// DeleteChild removes children/{number}/{exec}.
func (t *Tx) DeleteChild(list uint64, exec string) error { return t.Delete(childKey(list, exec)) }

// Children calls fn with the members of a list from an execution key on, oldest first.
func (r records) Children(list uint64, from string, fn func(exec string, c *Child) (bool, error)) error {
	return r.src.Scan(listKey(prefixChildren, list), childKey(list, from), decodingChildren(fn))
}

// ChildrenReverse calls fn with the members of a list up to an execution key, newest first.
func (r *Reader) ChildrenReverse(list uint64, upTo string, fn func(exec string, c *Child) (bool, error)) error {
	return r.ScanReverse(listKey(prefixChildren, list), childKey(list, upTo), decodingChildren(fn))
}

func decodingChildren(fn func(exec string, c *Child) (bool, error)) func([]byte, func(Message) error) (bool, error) {
	return func(key []byte, decode func(Message) error) (bool, error) {
		c := &Child{}
		if err := decode(c); err != nil {
			return false, err
		}
		return fn(string(key[len(prefixChildren)+8:]), c)
	}
}

// ChildListEntry returns the entry of the due index for a list that has work left at a time.
func ChildListEntry(list uint64, at int64) DueEntry {
	return DueEntry{At: at, Kind: DueChildren, Exec: strconv.FormatUint(list, 10)}
}

// ChildListOf returns the number of the list of a ChildListEntry, 0 if the entry is damaged.
func ChildListOf(e DueEntry) uint64 {
	list, _ := strconv.ParseUint(e.Exec, 10, 64)
	return list
}

// HasUnborn reports whether a list has triggers that are not carried out. l may be nil.
func HasUnborn(l *ChildList) bool { return l.GetFirstPart() < l.GetEndPart() }

// BearsChildren reports whether the next work on a list creates executions. l may be nil.
func BearsChildren(l *ChildList) bool {
	return HasUnborn(l) && l.Sealed && !l.Stopped && l.Cancel == nil
}

// IsCounted reports whether a list has the counts for the attempts of its parent since a redrive. l may be nil.
func IsCounted(l *ChildList, attemptsBeforeRedrive int32) bool {
	return l.GetCounted() && l.CountedAfter == attemptsBeforeRedrive
}

// DescendsFrom reports whether the parent of a list, or one of its ancestors, has had a job or a group. Either may be "".
func DescendsFrom(l *ChildList, job, group string) bool {
	hash := BareHash(group)
	return slices.Contains(l.GetAncestorJobs(), job) || slices.ContainsFunc(l.GetAncestorGroups(), func(h []byte) bool { return bytes.Equal(h, hash) })
}
