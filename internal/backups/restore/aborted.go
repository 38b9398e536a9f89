package restore

import (
	"context"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// RemoveAborted removes partly restored data if the process that restored it has ended.
func (rs *Restorer) RemoveAborted(ctx context.Context) error {
	restore, err := rs.currentRestore()
	if err != nil || restore == nil || rs.restorerIsAlive(restore) {
		return err
	}
	rs.Logger.Warn("chronos: a restore was given up by its node; what it had brought is taken away", "node", restore.Node,
		"advice", "restore the backup again")
	return rs.unloadRestore(ctx, restore.Id)
}

// currentRestore returns the restore that is in progress, nil if there is none.
func (rs *Restorer) currentRestore() (l *store.Loading, err error) {
	err = rs.Commits.View(func(r *store.Reader) error {
		l, err = r.Loading()
		return err
	})
	return l, err
}

// restorerIsAlive reports whether the node that runs a restore is still connected with the same session.
func (rs *Restorer) restorerIsAlive(l *store.Loading) (lives bool) {
	err := rs.Commits.View(func(r *store.Reader) error {
		sess, err := r.Session(l.Node)
		lives = sess != nil && sess.Incarnation == l.Incarnation && !sess.Expired
		return err
	})
	return lives || err != nil // if in doubt, leave its data alone
}

// unloadRestore aborts the restore with the given ID and removes its data. One command removes only a limited
// number of records, so it repeats the command until the result's Count is 0.
func (rs *Restorer) unloadRestore(ctx context.Context, id []byte) error {
	for {
		res, err := rs.Commits.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Unload{Unload: &raftfsm.Unload{Restore: id}}})
		if err != nil || res.Count == 0 {
			return err
		}
	}
}
