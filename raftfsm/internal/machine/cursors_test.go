package machine

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestRetentionKeepsOneCursorForEachGroup(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	succeed := func(group, continuedFrom string) string {
		b.trigger(1, &command.Trigger{Group: group})
		finish := b.finishes(succeeded)[0]
		finish.GetFinish().ContinuedFrom = continuedFrom
		clear(b.live)
		b.commit(finish)
		if err := b.audit(); err != nil {
			t.Fatal(err)
		}
		return b.newest
	}
	formerPlain := succeed("", NoPreviousSuccess)
	plain := succeed("", "")
	formerAnn := succeed("ann", NoPreviousSuccess)
	ann := succeed("ann", formerAnn)
	neverAsked := succeed("order", "")
	newest := succeed("order", "")
	wantLeft := func(prune *command.Prune, want map[string]bool) {
		t.Helper()
		b.commit(pruneCommand(prune))
		for exec, stays := range want {
			if (b.record(exec) != nil) != stays {
				t.Errorf("after %v, %s stays: %v", prune, exec, !stays)
			}
		}
		if err := b.audit(); err != nil {
			t.Error(err)
		}
	}
	wantLeft(&command.Prune{Keep: 1}, map[string]bool{formerPlain: false, plain: true, formerAnn: false, ann: true, neverAsked: false, newest: true})
	wantLeft(&command.Prune{Before: b.now}, map[string]bool{plain: true, ann: false, newest: true})
}
