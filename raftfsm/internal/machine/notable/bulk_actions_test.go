package notable

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func put(job string, partOf *store.Notable) *command.Command {
	return &command.Command{PartOf: partOf, Body: &command.Command_Put{Put: &command.Put{Job: job}}}
}

func TestEffectsOfBulkCommands(t *testing.T) {
	erase := &command.Command_Erase{Erase: &command.Erase{Job: "j", What: &command.Erase_Execution{Execution: "x"}}}
	for name, c := range map[string]struct {
		cmd   *command.Command
		count uint64 // in its result
		want  string
	}{
		"a put":                   {put("j", nil), 7, "1 [j]"},
		"a backfill":              {&command.Command{Body: &command.Command_Backfill{Backfill: &command.Backfill{Job: "j"}}}, 7, "7 [j]"},
		"a canceled backfill":     {&command.Command{Body: &command.Command_CancelBackfill{CancelBackfill: &command.CancelBackfill{Job: "j"}}}, 7, "7 [j]"},
		"a make-up":               {&command.Command{Body: &command.Command_MakeUp{MakeUp: &command.MakeUp{Job: "j"}}}, 7, "7 [j]"},
		"a deletion":              {&command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: "j"}}}, 0, ""},
		"the start of an erasure": {&command.Command{Body: &command.Command_BeginErasure{BeginErasure: &command.BeginErasure{}}}, 0, "0 []"},
		"an erased execution":     {&command.Command{Body: erase}, 0, "1 []"},
		"a part of an execution":  {&command.Command{Body: erase}, 1, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			c.cmd.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_DECLARED}
			f.must(f.NoteCommand(c.cmd, &command.Result{Changed: true, Count: c.count}))
			f.want(effect, c.want)
		})
	}
}

// TestBulkActionsStayApart: a difference in any part of the ID makes another action, also within one entry.
func TestBulkActionsStayApart(t *testing.T) {
	const kind = store.NotableKind_NOTABLE_DECLARED
	f := newFixture(t)
	first := put("first", &store.Notable{Kind: kind})
	f.note(first, put("number", &store.Notable{Kind: kind, Number: 1}),
		first, put("index", &store.Notable{Kind: kind, Index: 1}),
		first, put("at", &store.Notable{Kind: kind, At: 1}),
		first, put("kind", &store.Notable{Kind: kind + 1}),
		first, first)
	f.want(effect, "1 [at]; 1 [index]; 1 [number]; 6 [first]; 1 [kind]")
}
