package store

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/memory"
)

// Snapshot returns the state that a commit of the transaction would leave, and commits nothing. It copies only
// the changes, and stays valid after Discard. Call Release after use.
func (t *Tx) Snapshot() *Snapshot {
	if t.endErr != nil {
		return &Snapshot{err: t.endErr}
	}
	if t.Unpacks() {
		return &Snapshot{err: errors.New("the records of a restore are not unpacked before the commit")}
	}
	if err := t.UpdateQueryIndex(); err != nil {
		return &Snapshot{err: err}
	}
	sn := t.s.Snapshot() // nothing is committed while t is open
	if sn.err == nil {
		next := proto.CloneOf(t.applied)
		changes, _ := t.collectChangesAndDigest(next)
		sn.r.view.Cover(memory.NewLayer(changes, next))
	}
	return sn
}
