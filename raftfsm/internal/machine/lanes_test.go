package machine

import (
	"fmt"
	"strings"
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

// A crowd keeps one in crowdShare turns at a key, by lot. A restarted node looks at every key again, and must draw
// the same lot. play compares the states with and without restarts.
func TestLotAtKeyIsTheSameAfterRestart(t *testing.T) {
	t.Parallel()
	const keys = 4 * crowdShare
	var script strings.Builder
	script.WriteString("> node id=a inc=1 room=99\n> level to=6\n")
	for key := range keys {
		fmt.Fprintf(&script, "> put job=crowd%d key=k%[1]d limit=1 overlap=allow_all\n> put job=few%[1]d key=k%[1]d limit=2 priority=1\n", key)
		at := 1 + 1000*key
		for i := range crowdMin + 1 {
			fmt.Fprintf(&script, "> trigger job=crowd%d id=c%d t=%[2]d\n", key, at+i)
		}
		fmt.Fprintf(&script, "> trigger job=few%d id=f%d t=%[2]d\n", key, at+900)
	}
	if passed := strings.Count(play(t, script.String(), false), "assigned") - keys; passed == 0 || passed == keys {
		t.Errorf("%d have passed their crowd, so no lot was drawn", passed)
	}
}
