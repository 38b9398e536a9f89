package caution

import "context"

// JobHasPausedGroups is the chronos.JobCondition of jobs whose JobState.PausedGroups is not 0.
const JobHasPausedGroups = "paused_groups"

type firstGroupKey struct{}

// GroupsFrom returns a context in which PausedGroups begins at a name, so that a page does not read those before it.
func GroupsFrom(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, firstGroupKey{}, name)
}

// FirstGroupOf returns the name that GroupsFrom has set, "" if there is none.
func FirstGroupOf(ctx context.Context) string {
	name, _ := ctx.Value(firstGroupKey{}).(string)
	return name
}
