package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// noteRetention stores the limits that a program has set, for the programs that set none. The state machine applies no
// limit by itself: each Prune brings its own.
func (e *entry) noteRetention(c *command.NoteRetention) (*command.Result, error) {
	last, err := e.tx.Retention()
	if err != nil {
		return nil, err
	}
	last = cmp.Or(last, c.Inherited)
	return &command.Result{Changed: true}, e.tx.PutRetention(&store.Retention{
		Age:   cmp.Or(c.Set.GetAge(), last.GetAge()),
		Count: cmp.Or(c.Set.GetCount(), last.GetCount()),
	})
}
