package machine

import (
	"fmt"
	"strings"
	"testing"
)

// In one log entry, a replacement supersedes only some of a group's failures. RedriveAll must skip the others, too.
func TestRedriveAllBeforeReplacementArrives(t *testing.T) {
	t.Parallel()
	const last = groupSweepMax + 10
	var script strings.Builder
	script.WriteString("> node id=a inc=1 room=9\n> level to=6\n> put job=j\n")
	for i := 1; i <= last; i++ {
		fmt.Fprintf(&script, "> trigger job=j id=v%d group=x t=%[1]d\n> finish job=j exec=v%[1]d as=failed t=%[1]d\n", i)
	}
	redrive := fmt.Sprintf("> redrive job=j exec=v%d all=yes t=1001\n", last)
	script.WriteString("> trigger job=j id=v1000 group=x replace=yes t=1000\n" + redrive)
	if _, answer, _ := strings.Cut(play(t, script.String(), false), redrive); !strings.HasPrefix(answer, "  = CONFLICT\n") {
		t.Errorf("the redrive: %q", answer)
	}
}
