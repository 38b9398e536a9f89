// Package caution forwards to package bridge the names that earlier releases of chronoshttp import. A program may
// upgrade the root module alone, so these names stay. Add none.
package caution

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/bridge"
)

// LevelError is bridge.LevelError.
type LevelError = bridge.LevelError

// JobHasPausedGroups is bridge.JobHasPausedGroups.
const JobHasPausedGroups = bridge.JobHasPausedGroups

// ReviewSchedule calls bridge.ReviewSchedule.
func ReviewSchedule(text string) (warnings []string, refused string) {
	return bridge.ReviewSchedule(text)
}

// JobOfHandler calls bridge.Bridge.JobOfHandler.
func JobOfHandler(s bridge.Scheduler, handler string) string {
	return bridge.Of(s).JobOfHandler(handler)
}

// SourceOf returns bridge.Bridge.Source.
func SourceOf(s bridge.Scheduler) bridge.Source { return bridge.Of(s).Source }

// StoreOfBackups returns bridge.Bridge.BackupStore.
func StoreOfBackups(s bridge.Scheduler) backup.Store { return bridge.Of(s).BackupStore }

// KeepLevel sets bridge.Scope.KeepLevel.
func KeepLevel(ctx context.Context) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.KeepLevel = true })
}

// OnlyJobs sets bridge.Scope.Jobs.
func OnlyJobs(ctx context.Context, f bridge.JobFilter) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.Jobs = f })
}

// OnlyExecution sets bridge.Scope.Execution.
func OnlyExecution(ctx context.Context, id string) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.Execution = id })
}

// GroupsFrom sets bridge.Scope.FirstGroup.
func GroupsFrom(ctx context.Context, name string) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.FirstGroup = name })
}

// Repeating sets bridge.Scope.RepeatAge.
func Repeating(ctx context.Context, age time.Duration) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.RepeatAge = age })
}
