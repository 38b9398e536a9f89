package notable

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// noteRelease records that a node starts with a release, unless it ran the same release before. So an old replica
// that restarts during a rollout does not look like a rollback.
func (w Writer) noteRelease(start *store.Notable, node string) error {
	if w.Restoring { // the backup brings the list
		return nil
	}
	const kind = store.NotableKind_NOTABLE_DEPLOYED
	had, err := w.findJoinable(kind, func(n *store.Notable) bool { return n.Owner == start.Owner && slices.Contains(n.Nodes, node) })
	if err != nil {
		return err
	}
	if had != nil && had.Release == start.Release {
		return nil
	}
	n, err := w.findJoinable(kind, func(n *store.Notable) bool { return n.Owner == start.Owner })
	if err != nil {
		return err
	}
	if n == nil || n.Release != start.Release {
		n = &store.Notable{Kind: kind, Owner: start.Owner, Release: start.Release}
		if err := w.makeRoomFor(n, true); err != nil {
			return err
		}
	}
	if len(n.Nodes) == nodesNamed {
		return nil
	}
	n.Nodes = append(n.Nodes, node)
	return w.addTo(n, "", 1)
}
