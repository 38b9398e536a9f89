// Package raftfsm commits every change of state to a Raft log, and applies it to the store of each
// node.
//
// Programs use package chronos in place of this one. What it exports is for the other packages of
// Chronos.
//
// # How a command is applied
//
// A Command holds the result of a decision. Its proposer has already read the clock, the schedule
// and the time zone, so every node applies the same change. Node.Propose packs the commands that
// wait into one log entry, of less than 512 KiB. At most four entries are under way. When an entry
// is committed, the state machine applies it to the store in one transaction, which also sets the
// applied index. Then each caller gets the results of its own commands. Node.Defer leaves the result
// of an attempt for the next entry, if nothing waits for it.
//
// # What is on disk
//
//	raft.db        log and term (raft-boltdb); the truth since the last snapshot
//	snapshots/     the two newest snapshots; the truth up to there
//	state/         the view: the state after all of these entries
//	quarantine/    files that a start has moved aside; that start never deletes them
//	starts         how many starts in a row failed
//	level.json     how long all members have known a newer feature level
//	member-since   tells this member from an earlier one with its name
//	recovery.json  the recovery from a lost majority to which this node has agreed
//	purged         when erased data last left the files
//	overdue        which jobs were reported as overdue (internal/findings/overdue)
//	grown          marks a single process that has become a member
//	gave-way       marks an abandoned directory, whose files the next start moves to quarantine/
//	diverged       marks a state that differs from the majority's, until it is rebuilt
//	formation.json this node's promises, until its cluster has formed
//
// # Leaders and members
//
// The node, and not Raft, decides when a leader or a majority is lost (leader_watch.go). A leader can
// therefore outlast its majority, so it checks the voters' last answers before it renews a lease or
// confirms a read. A leader or candidate steps down before its Raft sees a heartbeat of a later term,
// which could otherwise give that term two leaders (raft_instance.go).
//
// A leader hands over if its disk hangs, if a majority cannot connect to it, if its clock goes wrong, or
// if it lacks a time zone that another voter has. A new leader uses the clock that most voters agree with.
//
// The cluster remembers the last 100 removed names. An old ephemeral process can still get back in
// while a newer node with its name is removed for silence.
//
// # Guarantees
//
//   - An acknowledged command is durable: it is in the log and in the state.
//   - The commands of a call that has ended are never applied after those of a later call. If its context has
//     ended it, that holds from 3 s after its end (rpc_permit.go, proposer_handover.go).
//   - Entries, snapshots and settings have checksums, which every read verifies. The pages of
//     raft.db are checked before Bolt maps them.
//   - OpenNode never returns a node whose state lacks an acknowledged command, or is empty
//     although there was one. It keeps the state, rebuilds it from snapshot and log, or lets
//     Raft start from a snapshot of the state. Otherwise it returns an error that says what
//     to do.
//   - The log reaches back to the older of the two snapshots.
//   - A command whose records would exceed the limits of the store is rejected on every node.
//     It changes nothing, and the next command is applied.
//   - A command or an entry version that this build does not know stops the node. So does a
//     panic in Apply, a record with a wrong checksum, a failed sync of the log, or a write
//     error of the log other than a full disk. Your program continues.
//   - On a full disk, commands fail with store.ErrDiskFull until there is free space. Jobs with
//     RunOnFullDisk can still run until a reserve is used up.
//
// # Caveats
//
// A caller that stops waiting does not withdraw its command: see ErrUncertain. Node.IsLeader is
// only a hint. Only a committed entry proves that a decision holds. Without Config.Cluster the node
// opens no port, and its transport is in memory.
package raftfsm
