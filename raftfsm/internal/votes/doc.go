// Package votes decides which members of a cluster vote. Its functions are pure: they use no network and no clock.
//
// The leader describes each Member, calls Next, commits the Change, and repeats that until Next has nothing to do.
// Each step follows from the present list of members alone, so a new leader continues where the last has stopped.
//
// Next changes only members whose options allow it (Managed, Ephemeral), and never the leader itself. After each
// step, the leader still hears from a majority of the voters.
//
// The rules are in rules.go, and testdata has a transcript for each of them.
package votes
