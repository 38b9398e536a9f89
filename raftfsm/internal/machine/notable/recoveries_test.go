package notable

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestRecoveryIsRecordedOnce(t *testing.T) {
	f := newFixture(t)
	report := func(actor, selection string, nodes int) {
		recovery := &store.Notable{Kind: store.NotableKind_NOTABLE_RECOVERED, Selection: selection, Nodes: make([]string, nodes)}
		f.must(f.NoteCommand(&command.Command{Actor: actor, PartOf: recovery}, &command.Result{}))
	}
	report("ada", "first", 2)
	report("bob", "first", 2)
	report("bob", "second", 33)
	f.want(func(n *store.Notable) string {
		return fmt.Sprint(n.Selection, " ", n.Actor, " ", countAndNamedNodes(n))
	},
		"second bob 32 32; first ada 2 2")
}
