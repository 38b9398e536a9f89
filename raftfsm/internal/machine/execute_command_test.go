package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The answers to commands take bounded space: the oldest are forgotten, in memory and in the store.
func TestOldAnswersAreForgotten(t *testing.T) {
	t.Parallel()
	const perEntry = 2_048
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	withID := func(n int, c *command.Command) *command.Command {
		c.Id = fmt.Appendf(nil, "%016d", n)
		return c
	}
	for first := 0; first < answersKept+2*perEntry; first += perEntry {
		var cmds []*command.Command
		for i := range perEntry {
			cmds = append(cmds, withID(first+i, barrierCommand()))
		}
		b.commit(cmds...)
	}
	stored := 0
	b.view(func(r *store.Reader) error {
		return r.Results(func(_ uint64, a *store.Answers) (bool, error) { stored += len(a.Answers); return true, nil })
	})
	res := b.commit(withID(2*perEntry, pauseCommand(&command.Pause{})), withID(2*perEntry-1, pauseCommand(&command.Pause{})))
	if stored != answersKept || res[0].Changed || !res[1].Changed {
		t.Errorf("%d answers are stored; the oldest of those is %v, the one before it %v", stored, res[0], res[1])
	}
}
