package machine

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// logEntry is an entry of a log.
type logEntry struct {
	Index uint64
	Data  []byte
}

// applier is a machine that commits what it applies, in batches as a node does.
type applier struct {
	*Machine
	observe func(*command.Effects) // nil for nobody
}

func newApplier(t testing.TB, st *store.Store, observe func(*command.Effects)) *applier {
	t.Helper()
	m, err := New(st, command.Level)
	if err != nil {
		t.Fatal(err)
	}
	return &applier{m, observe}
}

// apply applies entries and returns their results, one list for each entry.
func (a *applier) apply(log ...logEntry) (results [][]*command.Result, err error) {
	for len(results) < len(log) {
		tx, eff := a.st.Begin(), &command.Effects{}
		defer tx.Discard()
		for len(results) < len(log) && !Full(tx, eff) {
			l := log[len(results)]
			res, err := a.Apply(tx, eff, l.Index, 1, l.Data)
			if err != nil {
				return results, err
			}
			results = append(results, res)
		}
		eff.LogTime = tx.Applied().GetLogTime()
		if err := tx.Commit(); err != nil {
			return results, err
		}
		if a.observe != nil {
			a.observe(eff)
		}
	}
	return results, nil
}
