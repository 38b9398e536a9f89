// Package restore loads a backup into a new scheduler, through its log.
package restore

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/store"
)

// Restorer restores backups for one scheduler.
type Restorer struct {
	Commits   *commit.Log
	Agent     *agent.Agent
	DueTimes  planner.DueTimes
	Logger    *slog.Logger
	Node, Dir string
	InMemory  bool

	restoring   sync.Mutex
	lastRestore atomic.Pointer[store.Restored]
}

// Options are those of chronos.RestoreOptions.
type Options struct{ CarryOn, Hold bool }

// Start says which backup a new scheduler loads.
type Start struct {
	Options                  Options
	Store                    backup.Store
	Lock                     *backups.Lock
	Required, ReadOnly       bool
	RestoreBefore            time.Time
	LockTimeout, JoinTimeout time.Duration
	LateDiscovery            func() error
}

// Last returns the newest restore, nil if there was none.
func (s *Restorer) Last() *store.Restored {
	_ = s.Commits.Node().Store().View(func(r *store.Reader) error {
		all, err := r.Restores()
		if len(all) > 0 {
			s.lastRestore.Store(all[len(all)-1])
		}
		return err
	})
	return s.lastRestore.Load()
}

func timeFrom(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}
