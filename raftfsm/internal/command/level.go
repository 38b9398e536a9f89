package command

import (
	"errors"
	"fmt"
)

// A feature level is a version of the data format: the commands and records that a program knows, and what the
// commands mean. Each node announces the highest level that it knows, and the leader raises the cluster's when all
// members know a higher one. It never falls, so a program that does not know it is refused.
//
//	Level  Adds
//	1      the first format, in which no level is stored
//	2      node labels, placement, concurrency keys, restores, checksums of the state
//	3      declared and retired jobs, a limit for lost attempts, jobs for a full disk
//	4      followers, triggers with a time, queues of a job, pauses with an end, skipped runs, rates
//	5      indexes of executions, groups, pauses that hold what has not started
//	6      declined attempts, Parallel, pauses of groups, steps, kinds of work, packed backups
//	7      value files, limits for payload memory, schedules of groups, longer leases for starved nodes
//	8      shed history, due times that must still run, members with a full disk
//	9      work that expires, an item's own limits, appended steps, compressed tables and entries
//	10     items that are work, pauses that hold every attempt and keep what is owed, guards for the rows of outboxes, signals, children,
//	       batches, and pauses of a group in all jobs
//
// Only the state machine knows the levels below Level9, because it replays old logs (replay_rules.go). A node raises
// older data to Level9 when it opens. A call that needs a higher level raises it first (internal/commit).
const (
	// Level9 is the level of the last release, and the lowest at which a node runs.
	Level9 uint32 = 9
	// Level10 is the level that this release adds.
	Level10 uint32 = 10
	// Level is the highest level that this program knows.
	Level = Level10
)

// ErrLevel means that only a newer program knows a state or a command.
var ErrLevel = errors.New("this node runs an older Chronos than the cluster has come to use; upgrade it")

// CheckLevel returns an error if a level is higher than the highest one that a program knows.
func CheckLevel(level, known uint32) error {
	if level > known {
		return fmt.Errorf("%w (level %d; this program knows %d)", ErrLevel, level, known)
	}
	return nil
}
