package command

import (
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/store"
)

// A feature level is the set of commands and records that a program knows. A cluster uses the level
// of its oldest member. Each node announces its own level, and the leader raises the cluster's when
// all members have a higher one. It never falls, so a program that does not know it is refused.
//
// A call raises the level that it needs before it proposes a command (internal/commit).
// Where levels differ in what a command writes, the state machine has a rule in its levels.go.
const (
	// LevelFirst is the level of programs that do not know feature levels.
	LevelFirst uint32 = 1
	// Level2 added node labels, jobs for every node, sticky jobs, concurrency keys and the restore
	// of a backup. It also added the commands Forget and Hold, and checksums of the state in lease
	// renewals. An execution's history has terminated attempts since then, and a job can have a
	// time in which it must succeed.
	Level2 uint32 = 2
	// Level3 added jobs that an owner declares and retires, a limit for lost attempts, and jobs
	// that may run on a full disk.
	Level3 uint32 = 3
	// Level4 added jobs that follow others, triggers that start later, queues of a job, pauses with
	// an end, skipped runs, and rates of concurrency keys. Since then, most first versions of jobs have
	// no record of their own until the job is edited.
	Level4 uint32 = 4
	// Level5 added what crowds need: indexes of executions, groups of triggers, and pauses that hold
	// what has not started.
	Level5 uint32 = 5
	// Level6 lets releases run side by side: an attempt that a node cannot decode goes to another node. It also
	// added a limit of attempts for each job, pauses of groups, early retries, and steps.
	Level6 uint32 = 6
	// Level7 keeps large values in files of their own, lets a node limit the attempts of jobs for whose payloads
	// it has no memory, shortens the history of attempts on a full disk, and lengthens the leases of starved nodes.
	Level7 uint32 = 7
	// Level8 changes what a crash costs executions that have not failed, and those on standby. It also sheds outputs
	// and the successes with keys if the disk needs their room, and keeps attempts away from a node with a full disk.
	Level8 uint32 = 8
	// Level9 lets a redrive repeat all failed steps, lets an edit reach a run that has failed after a step, and limits the
	// results that a paused follower keeps. It also changes what a returning job, and a new schedule of a group, start with.
	// Work can expire, and an item can have its own limit of attempts and timeout, and a larger payload. A step is
	// appended to the earlier ones, and the files of a large state are compressed.
	Level9 uint32 = 9
	// Level is the highest level that this program knows.
	Level = Level9
)

// ErrLevel means that only a newer program knows a state or a command.
var ErrLevel = errors.New("this node runs an older Chronos than the cluster has come to use; upgrade it")

// LevelOf returns the feature level that a state uses.
func LevelOf(a *store.Applied) uint32 { return max(a.GetLevel(), LevelFirst) }

// CheckLevel returns an error if a level is higher than the highest one that a program knows.
func CheckLevel(level, known uint32) error {
	if level > known {
		return fmt.Errorf("%w (level %d; this program knows %d)", ErrLevel, level, known)
	}
	return nil
}

// KeysOutlastCount reports whether retention removes triggers with an idempotency key by their age alone,
// however many there are. Below Level5 it does so only if the age has a limit.
func KeysOutlastCount(level uint32, hasAgeLimit bool) bool { return hasAgeLimit || level >= Level5 }
