package tally

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// NoKind is the number in a record that has no kind.
const NoKind = 0

const (
	// Hosts have a limit of their own in the table, so that the hosts of ten thousand customers leave room for a new
	// handler.
	handlerKindsMax, hostKindsMax = 200, 100

	hour = int64(3600_000_000_000) // this package must not import time
	// kindKept is how long a kind stays in the table after a job last got it. It must exceed an hour, the precision
	// of Kind.LastPut, or a kind could be removed before the store has counted its newest job.
	kindKept = 24 * hour

	neverPut = 0 // the LastPut of a kind that was just added
)

// KindTable gives kinds their numbers. Its fields are all that it knows of the log entry that is being applied. Now can
// change with each command, so make a new KindTable for each call.
type KindTable struct {
	Tx    *store.Tx
	Cache *KindCache // the same for all commands of the entry
	Now   int64      // the proposer's clock
}

// KindCache holds the numbers that a log entry has looked up. An entry begins with the zero value. Reset it to that
// after an undo, which can take a new kind out of the table.
type KindCache struct {
	numbers map[string]uint32 // by name
}

// NumberFor returns the number of the kind that a definition calls for, and adds a new kind to the table. It returns
// store.OtherKind if the table is full.
func (t KindTable) NumberFor(def *store.Definition) (uint32, error) {
	name := kindName(def)
	if number, known := t.Cache.numbers[name]; known {
		return number, nil
	}
	table, err := t.read()
	if err != nil {
		return NoKind, err
	}
	kind, err := t.findOrAdd(table, name)
	if kind == nil {
		return store.OtherKind, err
	}
	if t.Cache.numbers == nil {
		t.Cache.numbers = map[string]uint32{}
	}
	t.Cache.numbers[name] = kind.Number
	notedWithinHour := kind.LastPut != neverPut && kind.LastPut <= t.Now && t.Now < kind.LastPut+hour
	if notedWithinHour {
		return kind.Number, nil
	}
	kind.LastPut = t.Now
	return kind.Number, t.Tx.PutKinds(table)
}

// read reads the table of kinds, an empty one if there is none.
func (t KindTable) read() (*store.Kinds, error) {
	table, err := t.Tx.Kinds()
	if table == nil {
		table = &store.Kinds{}
	}
	return table, err
}

// findOrAdd returns the kind with a name, and adds it to the table if it is new. It returns nil if the table is
// full.
func (t KindTable) findOrAdd(table *store.Kinds, name string) (*store.Kind, error) {
	if name == store.OtherKindName {
		return nil, nil
	}
	var alike []*store.Kind // the hosts if name is a host, and otherwise the handlers
	for _, kind := range table.List {
		if kind.Name == name {
			return kind, nil
		}
		if kind.Name != "" && isHostKind(kind.Name) == isHostKind(name) {
			alike = append(alike, kind)
		}
	}
	isFull := len(alike) >= handlerKindsMax || (isHostKind(name) && len(alike) >= hostKindsMax)
	if isFull {
		if freed, err := t.forgetIdle(alike); !freed {
			return nil, err
		}
	}
	place := slices.IndexFunc(table.List, func(k *store.Kind) bool { return k.Name == "" })
	if place < 0 {
		table.List = append(table.List, &store.Kind{Name: name, Number: uint32(len(table.List) + 1)})
		return table.List[len(table.List)-1], nil
	}
	table.List[place] = &store.Kind{Name: name, Number: table.List[place].Number + store.KindPlaces}
	return table.List[place], nil
}

// forgetIdle frees a place in the table, and reports whether it could. It takes the first of kinds that has
// neither jobs nor executions, and that no job has got for kindKept.
func (t KindTable) forgetIdle(kinds []*store.Kind) (freed bool, _ error) {
	for _, kind := range kinds {
		if t.Now-kind.LastPut < kindKept {
			continue
		}
		counts, err := t.Tx.KindCounts(kind.Number)
		if err != nil {
			return false, err
		}
		if counts == (store.KindCounts{}) {
			kind.Name = ""
			return true, nil
		}
	}
	return false, nil
}

// ForgetUnusedHosts forgets the hosts that no record refers to. Call it after the query index is updated.
func (t KindTable) ForgetUnusedHosts() error {
	table, err := t.Tx.Kinds()
	if table == nil {
		return err
	}
	for _, kind := range table.List {
		if !isHostKind(kind.Name) {
			continue
		}
		inUse, err := t.isInUse(kind.Number)
		if err != nil {
			return err
		}
		if !inUse {
			kind.Name = ""
		}
	}
	return t.Tx.PutKinds(table)
}

// isInUse reports whether a job or an execution has a kind.
func (t KindTable) isInUse(kind uint32) (inUse bool, _ error) {
	counts, err := t.Tx.KindCounts(kind)
	if err != nil {
		return false, err
	}
	if counts != (store.KindCounts{}) {
		return true, nil
	}
	err = t.Tx.JobsOfKind(kind, "", func(string) bool {
		inUse = true
		return false
	})
	return inUse, err
}
