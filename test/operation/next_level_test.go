package operation

import (
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

func TestOnlyACallThatNeedsTheNextLevelRaisesIt(t *testing.T) {
	t.Parallel()
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, next *rig.NextRelease) {
		r.MustPut(chronos.Job{ID: "a", Handler: "h"})
		if got := r.Status().Level; got != int(raftfsm.Level) {
			t.Errorf("level %d after a call that needs none", got)
		}
		next.Require("Job.Future")
		r.MustPut(chronos.Job{ID: "b", Handler: "h"})
		if got := r.Status().Level; got != int(rig.NextLevel) {
			t.Errorf("level %d after a call that needs the next one", got)
		}
	})
}
