// Package formation finds the other nodes of a cluster, and decides how a node without state begins: it
// joins a cluster, or forms one with other empty nodes.
//
// Addresses come from a source that may be late, partial, stale or empty. So they are only hints. A node asks each
// address for its node info, which also lists the addresses at which that node has found others.
//
// # Never two clusters
//
//  1. A node that has seen a member of a cluster takes no part in a formation until it restarts. Nor does
//     one that sees a node with state, or a node that may have state because it is still opening.
//  2. A formation needs more than half of Config.Replicas, and at least three nodes (all, if there are
//     fewer). Any two such groups have a node in common.
//  3. The nodes agree by single-decree Paxos, and write each promise to disk before they give it. So all
//     groups arrive at the same Plan, also if nodes restart or propose at the same time.
//  4. A node gives no promise while a discovered address has been silent for less than Config.SilenceTimeout.
//
// Rules 2 and 3 apply whatever the addresses say, as long as at most Config.Replicas directories take part.
// A further group of empty nodes is stopped only by rules 1 and 4: it forms a second cluster if for
// all that time none of its nodes has contact with the first.
package formation
