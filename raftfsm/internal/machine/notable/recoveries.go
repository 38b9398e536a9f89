package notable

import (
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// noteRecovery records a recovery once, although several nodes may report it. Its selection identifies it.
func (w Writer) noteRecovery(report *store.Notable, actor string) error {
	known, err := w.findJoinable(report.Kind, func(n *store.Notable) bool { return n.Selection == report.Selection })
	if err != nil || known != nil {
		return err
	}
	n := proto.CloneOf(report)
	n.Actor = actor
	n.Nodes = n.Nodes[:min(len(n.Nodes), nodesNamed)]
	if err := w.makeRoomFor(n, true); err != nil {
		return err
	}
	return w.addTo(n, "", uint64(len(n.Nodes)))
}
