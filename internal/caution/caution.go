// Package caution lets chronoshttp warn a person before a change, and keep a caller to their own jobs. That is
// another module, and may be older than this one, so the names in this package never change.
package caution

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/schedule"
)

type keepLevelKey struct{}

// KeepLevel returns a context in which a call that would raise the feature level changes nothing, and
// returns a *LevelError.
func KeepLevel(ctx context.Context) context.Context {
	return context.WithValue(ctx, keepLevelKey{}, true)
}

// KeepsLevel reports whether a context comes from KeepLevel.
func KeepsLevel(ctx context.Context) bool { return ctx.Value(keepLevelKey{}) != nil }

// LevelError is the refusal of a call that would raise the feature level.
type LevelError struct {
	InUse, Needed uint32
	Cause         string // the field or call that needs it
}

func (e *LevelError) Error() string {
	return fmt.Sprintf("chronos: %s raises the feature level from %d to %d; releases that do not know it could not open the data any more", e.Cause, e.InUse, e.Needed)
}

// ReviewSchedule returns what is probably not meant in the text of a valid schedule. refused is the reason
// why no job may get it as a new schedule, if there is one.
func ReviewSchedule(text string) (warnings []string, refused string) {
	warnings, err := schedule.CronBuilder(text).Review()
	var bad *schedule.Error
	if errors.As(err, &bad) {
		refused = bad.Message()
	} else if err != nil {
		refused = err.Error()
	}
	return warnings, refused
}
