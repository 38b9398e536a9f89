// Package storage opens and keeps the files of a node: Raft's log and settings in
// raft.db, snapshots, and the state that results from both.
//
// Open reads all of them before it changes anything (inspect_files.go), then repairs what
// can be repaired without losing an acknowledged write (recovery.go). It returns a
// DamageError if that is not possible. A single node first sets aside the files that do not
// belong to its log (belonging.go). A file named peers.json makes Open replace the
// members of a cluster that has lost its majority (quorum_recovery.go).
package storage
