package rig

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
)

// Unindexed returns a function that removes the query index and the kinds from the node that the test has opened last.
// Its state is then like one from below format 5 before the indexes are built. Call the function after Run has begun,
// which would build them, and before the first job is stored.
func Unindexed(t testing.TB) (removeIndexes func()) {
	var node func() *raftfsm.Node
	adjustOptions(t, func(o *chronos.Options) {
		testhook.Of(o).WithNode = func(opened func() *raftfsm.Node) { node = opened }
	})
	return func() {
		synctest.Wait()
		tx := node().Store().Begin()
		defer tx.Discard()
		if err := errors.Join(tx.DeleteKinds(), tx.RestartQueryIndex(), tx.Commit()); err != nil {
			t.Errorf("cannot remove the indexes: %v", err)
		}
	}
}
