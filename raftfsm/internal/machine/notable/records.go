package notable

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

const (
	recordsKept = 5_000 // of each kind
	// joinableKept is how many series or deployments of a kind can go on side by side.
	joinableKept = 8
	// A record names at most so many jobs and nodes.
	jobsNamed  = 5
	nodesNamed = 32
)

// findJoinable returns the newest series or deployment of a kind that fits, nil if none does.
func (w Writer) findJoinable(kind store.NotableKind, fits func(*store.Notable) bool) (*store.Notable, error) {
	list, err := w.Tx.NotableList(kind)
	if err != nil {
		return nil, err
	}
	return w.findIn(list, func(n *store.Notable) bool { return n.Number > list.Ended && fits(n) })
}

// findIn returns the newest record that a list names and that fits, nil if none does.
func (w Writer) findIn(list *store.NotableList, fits func(*store.Notable) bool) (*store.Notable, error) {
	for _, raw := range list.Joinable {
		id := store.NotableID(raw)
		if !id.IsValid() { // a backup may be forged
			continue
		}
		n, err := w.Tx.Notable(id)
		if err != nil {
			return nil, err
		}
		if n != nil && fits(n) {
			return n, nil
		}
	}
	return nil, nil
}

// makeRoomFor counts a new record, and removes the oldest of its kind if there are too many. If later
// commands may join the record, it also gives the record its ID. The ID takes no sequence number, because a state
// must still count as unused after a mere start.
func (w Writer) makeRoomFor(n *store.Notable, joinable bool) error {
	if err := w.endUndoneSeries(n.Kind); err != nil {
		return err
	}
	list, err := w.Tx.NotableList(n.Kind)
	if err != nil {
		return err
	}
	list.Added++
	if list.Added-list.Removed > recordsKept {
		list.Removed++
		if err := w.Tx.DeleteOldestNotable(n.Kind); err != nil {
			return err
		}
	}
	if joinable {
		n.At = w.Now
		n.Index = w.Index
		n.Number = list.Added
		older := list.Joinable[:min(len(list.Joinable), joinableKept-1)]
		list.Joinable = slices.Insert(older, 0, []byte(store.NotableIDOf(n)))
	}
	return w.Tx.PutNotableList(n.Kind, list)
}

// addTo counts an effect, and writes the record.
func (w Writer) addTo(n *store.Notable, job string, count uint64) error {
	w.countEffect(n, job, count)
	return w.Tx.PutNotable(n)
}

// countEffect adds count to a record, and names the job in it unless job is "".
func (w Writer) countEffect(n *store.Notable, job string, count uint64) {
	n.Count += count
	n.LastAt = max(n.LastAt, n.At, w.Now)
	switch {
	case job == "" || slices.Contains(n.Jobs, job):
	case len(n.Jobs) < jobsNamed:
		n.Jobs = append(n.Jobs, job)
	default:
		n.MoreJobs = true
	}
}
