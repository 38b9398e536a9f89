// Package machine is the state machine: it applies log entries to the store. It knows no
// clock, no randomness and no Raft, so the same entries lead to the same bytes on every
// node, however they are batched.
package machine

import (
	"sync"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Machine applies the log to a store.
type Machine struct {
	st    *store.Store
	level uint32 // the feature level that this program knows

	// Reload derives this from the store, and Apply keeps it in step. It is guarded by mu,
	// because others ask how much waits.
	mu sync.Mutex
	derived

	eventList []byte // saveEvents encodes into it
}

// New returns the machine of a store, for a program that knows feature levels up to one.
func New(st *store.Store, level uint32) (*Machine, error) {
	m := &Machine{st: st, level: level}
	return m, m.Reload()
}

// CheckLevel refuses a state that this program would not continue as others do.
func (m *Machine) CheckLevel() error {
	return command.CheckLevel(command.LevelOf(m.st.Applied()), m.level)
}

// A transaction is committed before it outgrows what Badger takes at once.
const (
	commitCells = 8_000 // changed records
	commitBytes = 512 << 10
)

// Full reports whether a transaction must be committed before another entry. The state does not
// depend on where a commit ends. Entries are applied whole, and nothing in memory outlives an entry
// unless the store holds it too.
func Full(tx *store.Tx) bool {
	cells, bytes := tx.Size()
	return cells >= commitCells || bytes >= commitBytes
}

// Advance sets the log position of a transaction to an entry. It returns false if the state has
// the entry already, as after a restart.
func Advance(tx *store.Tx, index, term uint64) bool {
	applied := tx.Applied()
	if index <= applied.GetIndex() {
		return false
	}
	applied.Index, applied.Term = index, term
	return true
}

// Apply applies an entry with commands. It returns their results, or none if the state has the
// entry already. After an error the state cannot be trusted, and the machine must not be used any
// more.
func (m *Machine) Apply(tx *store.Tx, eff *command.Effects, index, term uint64, data []byte) ([]*command.Result, error) {
	if !Advance(tx, index, term) {
		return nil, nil
	}
	batch, err := command.Decode(data)
	if err != nil {
		return nil, err
	}
	if err := command.Validate(batch); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	// The entries of one commit share eff, and an entry looks at More. So More must be false when
	// an entry begins: which entries share a commit differs between nodes, and must not change the
	// state.
	more := eff.More
	eff.More = false
	defer func() { eff.More = eff.More || more }()
	e := &entry{m: m, tx: tx, eff: eff, index: index, applied: tx.Applied(), cmd: &command.Command{}}
	first := len(eff.Changes)
	results := make([]*command.Result, len(batch.Commands))
	for i, c := range batch.Commands {
		if results[i], err = e.execute(c); err != nil {
			return nil, err
		}
		results[i].Index = index
	}
	if err := e.endEntry(); err != nil {
		return nil, err
	}
	if err := e.saveEvents(eff.Changes[first:], command.Checksum(data)); err != nil {
		return nil, err
	}
	return results, e.saveAnswers()
}
