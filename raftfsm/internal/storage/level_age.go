package storage

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

const (
	// levelAgeName is the file that keeps the age of a feature level. It is not a record of
	// the state, because the previous release would not know a new record, and must still open the state.
	levelAgeName = "level.json"
	// longestStop is the longest time between two processes that counts. A longer one is
	// more likely a wrong clock, such as that of a machine that boots in 1970.
	longestStop = 30 * 24 * time.Hour
	// oldestAge is the highest age that is accepted from the file, far above any rollback period.
	oldestAge = 10 * 365 * 24 * time.Hour
)

// LevelAge is how long all members of a cluster have known a feature level.
type LevelAge struct {
	Level        uint32        `json:"level"`
	SupportedFor time.Duration `json:"age"` // in nanoseconds
	At           time.Time     `json:"at"`  // when that was so
	// NeverOnOldRelease reports whether the previous release cannot have seen the directory.
	NeverOnOldRelease bool `json:"founded,omitempty"`
}

// SupportedForAt returns for how long, at time t, all members have supported the feature level. That is
// the duration saved at a.At plus the time since, so the time that this node was stopped counts, too. If
// the time since is negative or above longestStop, the clock is probably wrong, and nothing is added.
func (a LevelAge) SupportedForAt(t time.Time) time.Duration {
	wallClock := t.Round(0) // without the monotonic reading
	elapsed := wallClock.Sub(a.At)
	if elapsed < 0 || elapsed > longestStop {
		elapsed = 0
	}
	return a.SupportedFor + elapsed
}

// ReadLevelAge reads from level.json how long all members have known a feature level. The result is
// zero if the file is missing or damaged.
func ReadLevelAge(dir string) (a LevelAge) {
	text, err := os.ReadFile(filepath.Join(dir, levelAgeName))
	if err != nil || json.Unmarshal(text, &a) != nil {
		return LevelAge{}
	}
	a.SupportedFor = min(max(a.SupportedFor, 0), oldestAge) // limits an implausible value
	return a
}

// WriteLevelAge writes to level.json how long all members have known a feature level.
func WriteLevelAge(dir string, a LevelAge) error {
	text, err := json.Marshal(a)
	if err != nil {
		return err
	}
	return store.WriteDurably(filepath.Join(dir, levelAgeName), append(text, '\n'))
}

// skipRollbackPeriod notes in level.json that a new cluster may use all features at once. Only an upgraded
// cluster waits, so that it can go back to its previous release.
func (r *recovery) skipRollbackPeriod() error {
	return WriteLevelAge(r.cfg.Dir, LevelAge{Level: r.cfg.Level, At: time.Now().UTC(), NeverOnOldRelease: true})
}

// resetLevelAgeAfterRollback removes level.json if this node last ran a release with a lower feature level. The file
// says for how long all members have supported the newest features without a break, and a rollback is such a break.
func (r *recovery) resetLevelAgeAfterRollback() error {
	if !r.lastRanOlderRelease() {
		return nil
	}
	if err := disk.Remove(filepath.Join(r.cfg.Dir, levelAgeName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// lastRanOlderRelease reports whether this node announced a lower feature level at its previous start
// than it supports now. To be safe, it is also true if the state cannot be read.
func (r *recovery) lastRanOlderRelease() (older bool) {
	err := r.state.View(func(v *store.Reader) error {
		previous, err := v.Session(r.nodeID)
		older = previous != nil && previous.Features < r.cfg.Level
		return err
	})
	return older || err != nil
}
