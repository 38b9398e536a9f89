package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Rehearse returns the result that a command would have as the next entry, if the state used a feature
// level. It writes to tx, which the caller must discard. The counts in memory are derived for this one
// command, so the machine that applies the log notices nothing.
func Rehearse(tx *store.Tx, level uint32, c *command.Command) (*command.Result, error) {
	d, err := derive(transaction{tx})
	if err != nil {
		return nil, err
	}
	applied := tx.Applied()
	applied.Index, applied.Level = applied.GetIndex()+1, level
	e := &entry{
		m: &Machine{level: level, derived: d}, tx: transaction{tx}, eff: &command.Effects{},
		index: applied.Index, applied: applied, cmd: &command.Command{},
	}
	return e.carryOutOrReject(c)
}
