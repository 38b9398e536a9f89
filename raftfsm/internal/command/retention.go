package command

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// HasDefaultAge reports whether a job exists, and has no age limit of its own. PruneExpired removes only the
// records of such jobs.
func HasDefaultAge(job *store.Job) bool {
	return job != nil && !job.Deleted && job.Definition.GetKeepAge() == 0
}

// TemporaryKeyLife is how long a temporary key keeps its execution after the end. That is longer than elections and
// deployments take.
const TemporaryKeyLife = int64(15 * time.Minute)

// MaxRecordsPerShed is how many executions a Shed processes.
const MaxRecordsPerShed = 200

// HasOwnRetention reports whether the program has said how much of a job's history it wants. None of that is shed.
func HasOwnRetention(job *store.Job) bool {
	return job.GetDefinition().GetKeepAge() != 0 || job.GetDefinition().GetKeepCount() != 0
}

// MayShed reports whether an execution may be shed, as far as its own record tells. The record of a due time that is
// still to come, after a clock ran ahead, keeps it from running again.
func MayShed(x *store.Execution, now int64) bool {
	keptByKey := x.KeysAreTemporary && now-x.EndedAt < TemporaryKeyLife
	return x.Status == store.Status_STATUS_SUCCEEDED && !x.KeptForGroup && x.Holders == 0 && !keptByKey && x.Due <= now
}
