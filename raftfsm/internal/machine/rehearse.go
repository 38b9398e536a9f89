package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Rehearse returns the results that commands would have as the next entry, if the state used a feature
// level, up to the first command that is accepted. It writes to tx, which the caller must discard. It
// derives counts in memory of its own, so the machine that applies the log notices nothing.
func Rehearse(tx *store.Tx, level uint32, cmds []*command.Command) (results []*command.Result, err error) {
	d, err := derive(transaction{tx})
	if err != nil {
		return nil, err
	}
	applied := tx.Applied()
	applied.Index = applied.GetIndex() + 1
	applied.Level = level
	e := &entry{
		m: &Machine{level: level, derived: d}, tx: transaction{tx}, eff: &command.Effects{},
		index: applied.Index, applied: applied, cmd: &command.Command{},
	}
	for _, c := range cmds {
		res, err := e.carryOutOrReject(c)
		if err != nil {
			return nil, err
		}
		results = append(results, res)
		if res.Code == command.Code_CODE_OK {
			break
		}
	}
	return results, nil
}
