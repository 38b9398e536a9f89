package command

import (
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// Retired reports whether a job was retired: its program does not declare it any more, so it starts
// nothing new, and is removed when its last execution has ended.
func Retired(def *store.Definition) bool { return store.IsRetired(def) }

// Retire returns the definition for a job that its program no longer declares. With it the job starts
// nothing new, and is removed when its last execution has ended. It keeps all that executions need.
func Retire(def *store.Definition) *store.Definition {
	out := proto.CloneOf(def)
	// Never due.
	out.Schedule = store.RetiredSchedule
	out.FixedDelay = 0
	out.Until = 0
	out.MaxRuns = 0
	out.RemoveAfter = true
	out.SucceedWithin = 0
	out.Follow = nil
	// A paused job is not removed.
	out.PauseOnFailure = false
	out.PauseAfterFailures = 0
	if out.Webhook != nil {
		out.Webhook.PauseOnGone = false
	}
	return out
}
