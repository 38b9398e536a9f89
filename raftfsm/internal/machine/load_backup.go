package machine

import (
	"bytes"
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// loadPart writes one part of a backup to the state. Parts are numbered. The first begins the
// restore, and the last ends it.
func (e *entry) loadPart(c *command.Load) (*command.Result, error) {
	l := e.m.loading
	if l != nil && bytes.Equal(l.Id, c.Restore) && c.Part < l.Parts && !l.GivenUp {
		return &command.Result{}, nil // this part was loaded before
	}
	if res, err := e.refuseLoad(l, c); res != nil || err != nil {
		return res, err
	}
	if l == nil {
		l = &store.Loading{Id: c.Restore, Node: c.Node, Incarnation: c.Incarnation, At: e.now}
		if err := e.restartFailureIndex(); err != nil {
			return nil, err
		}
	}
	for _, rec := range c.Records {
		if err := e.tx.Load(rec.Key, rec.Payload); err != nil {
			return nil, err
		}
	}
	l.Parts++
	if !c.Last {
		e.m.loading = l
		return &command.Result{Changed: true}, e.tx.PutLoading(l)
	}
	e.m.loading = nil
	e.applied.Sequence = max(e.applied.Sequence, c.Sequence)
	e.eff.Loaded = true
	e.eff.Changes = append(e.eff.Changes, command.Change{Kind: command.StateLoaded, At: e.now})
	if err := e.m.readFollowers(e.tx); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.tx.DeleteLoading()
}

// refuseLoad returns the reason why a part is not loaded, and nil if it is.
func (e *entry) refuseLoad(l *store.Loading, c *command.Load) (*command.Result, error) {
	if l == nil && c.Part == 0 {
		blank, err := e.tx.Blank()
		if err != nil || !blank {
			return &command.Result{Code: command.Code_CODE_CONFLICT, Text: "there are jobs or a ledger already"}, err
		}
	} else if l == nil || !bytes.Equal(l.Id, c.Restore) || l.GivenUp || l.Parts != c.Part {
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: "this restore was given up, or another one is under way"}, nil
	}
	if !e.sessionLives(c.Node, c.Incarnation) {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: "the node's session has ended"}, nil
	}
	return checkRecords(c.Records), nil
}

// checkRecords returns the reason why one of the records is not loaded, and nil if all are.
func checkRecords(records []*command.Loaded) *command.Result {
	for _, rec := range records {
		if err := store.CheckLoaded(rec.Key, rec.Payload); err != nil {
			return &command.Result{Code: command.Code_CODE_INVALID, Text: err.Error()}
		}
	}
	return nil
}

// unload removes what a failed restore had loaded.
func (e *entry) unload(c *command.Unload) (*command.Result, error) {
	l := e.m.loading
	if l == nil || !bytes.Equal(l.Id, c.Restore) {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	n, err := e.tx.Unload(command.SweepMax)
	if err != nil {
		return nil, err
	}
	if n == 0 {
		e.m.loading = nil
		if err := e.m.readFollowers(e.tx); err != nil { // a node that was restarted has read those of the backup
			return nil, err
		}
		return &command.Result{Changed: true}, e.tx.DeleteLoading()
	}
	l.GivenUp = true
	return &command.Result{Count: uint64(n), Changed: true}, e.tx.PutLoading(l)
}

// refuseDuringRestore refuses commands about a job while a backup is loaded, and returns nil for all
// others.
func (e *entry) refuseDuringRestore(c *command.Command) *command.Result {
	if e.m.loading == nil || !command.AboutJob(c) {
		return nil
	}
	return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf(
		"node %q restores a backup, and jobs wait for that; if it was given up, restart the node or call Restore again", e.m.loading.Node)}
}
