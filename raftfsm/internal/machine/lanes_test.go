package machine

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A short queue passes a crowd, and the crowd still gets one turn in crowdShare.
func TestCrowdKeepsItsShare(t *testing.T) {
	t.Parallel()
	const turns = 4 * crowdShare
	b := triggered(&store.Definition{Handler: "crowd", Overlap: allowAll}, &command.Trigger{})(t, 3*turns)
	b.putNow("short", &store.Definition{Handler: "short", Overlap: allowAll})
	b.add(turns, func(exec string) *command.Command {
		return triggerCommand(&command.Trigger{Job: "short", Execution: exec})
	})
	b.commit(announced("b", turns, "crowd", "short"))
	if ofCrowd := 3*turns - b.f.waitingForNode["handler:crowd"]; ofCrowd != turns/crowdShare || len(b.live) != turns {
		t.Errorf("the crowd gets %d of %d turns", ofCrowd, len(b.live))
	}
}
