package raftfsm

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// Level returns the feature level that the cluster uses, as far as this node has applied the log. A
// feature level is a set of commands and records that a program knows.
func (n *Node) Level() uint32 { return max(n.st.Level(), LevelFirst) }

// checkLevel returns an error if a state uses a higher feature level than this node knows. The node
// would not apply the log as the others do.
func (c *Config) checkLevel(a *store.Applied) error {
	return command.CheckLevel(command.LevelOf(a), c.supportedLevel())
}

// supportedLevel returns the highest feature level that this node announces: MaxLevel, or that of
// the program.
func (c *Config) supportedLevel() uint32 {
	if c.MaxLevel != 0 {
		return c.MaxLevel
	}
	return Level
}

// Knows returns the highest feature level that this node's program knows.
func (n *Node) Knows() uint32 { return n.cfg.supportedLevel() }

// Below returns the members whose newest announced feature level is lower than level. The value for
// each name is the announced level, 0 if the member has announced none.
func (n *Node) Below(level uint32) (map[string]uint32, error) {
	below := map[string]uint32{}
	if n.cfg.supportedLevel() < level {
		below[n.id] = n.cfg.supportedLevel()
	}
	if n.cfg.Cluster == nil {
		return below, nil
	}
	members := n.HasVoteByMember()
	err := n.st.View(func(r *store.Reader) error {
		for node := range members {
			if node == n.id {
				continue
			}
			sess, err := r.Session(node)
			if err != nil {
				return err
			}
			if sess == nil {
				below[node] = 0
			} else if knows := max(sess.Features, LevelFirst); knows < level {
				below[node] = knows
			}
		}
		return nil
	})
	return below, err
}

// CommonLevel returns the highest feature level that all members know, as they last announced. If a
// member has announced none yet, that is LevelFirst.
func (n *Node) CommonLevel() (uint32, error) {
	known, unannounced, err := n.levelKnownToAll()
	if unannounced {
		known = LevelFirst
	}
	return known, err
}

// levelKnownToAll returns the highest feature level that all members know. It ignores members that
// have not announced one, because they have just joined, and reports whether there are any
// (unannounced).
func (n *Node) levelKnownToAll() (known uint32, unannounced bool, err error) {
	known = n.cfg.supportedLevel()
	below, err := n.Below(known)
	for _, level := range below {
		if level == 0 { // it has just joined
			unannounced = true
		} else {
			known = min(known, level)
		}
	}
	return known, unannounced, err
}

// RaiseDue raises the cluster's feature level once all members have known a higher one for
// Config.RollbackPeriod. The wait leaves time to go back to the previous release after an upgrade. A
// new directory does not wait. Call RaiseDue on the leader, or on a node that is alone.
func (n *Node) RaiseDue(ctx context.Context) error {
	inUse := n.Level()
	if inUse >= n.cfg.supportedLevel() {
		return nil
	}
	known, unannounced, err := n.levelKnownToAll()
	if err != nil {
		return err
	}
	age := n.rollbackClock.observe(known, inUse)
	switch {
	case unannounced || known <= inUse: // a new member's level is unknown, or there is no higher one
		return nil
	case age.NeverOnOldRelease && inUse < Level2: // a new directory whose level was never raised
		return n.raiseTo(ctx, known, slog.LevelDebug, "the directory is new") // so there is no release to go back to
	case age.Age >= n.cfg.RollbackPeriod:
		return n.RaiseTo(ctx, known, fmt.Sprintf("all members have known it for %v", n.cfg.RollbackPeriod))
	}
	return nil
}

// Raise makes the cluster use the highest feature level that all members know. Unlike RaiseDue, it
// does not wait for Config.RollbackPeriod, so you cannot go back to a release that lacks that level.
// The int64 is ignored; it remains so that existing callers compile.
func (n *Node) Raise(ctx context.Context, _ int64) error {
	known, err := n.CommonLevel()
	if err != nil || known <= n.Level() {
		return err
	}
	return n.RaiseTo(ctx, known, "it was asked for")
}

// RaiseTo raises the feature level to one that all members know. This cannot be undone, so the
// reason is logged.
func (n *Node) RaiseTo(ctx context.Context, level uint32, reason string) error {
	return n.raiseTo(ctx, level, slog.LevelInfo, reason)
}

// raiseTo commits a higher feature level, and logs that with the given importance.
func (n *Node) raiseTo(ctx context.Context, level uint32, importance slog.Level, reason string) error {
	results, err := n.Propose(ctx, []*Command{{Body: &Command_Raise{Raise: &Raise{Level: level}}}})
	if err != nil || !results[0].Changed {
		return err
	}
	n.log.Log(ctx, importance, "chronos: raised the feature level; releases that do not know it cannot open this directory any more", "level", level, "reason", reason)
	return nil
}

// rollbackDrift is how far the age in the file may differ from the measured one before the file is
// written again.
const rollbackDrift = time.Minute

// rollbackClock measures the age of the newest feature level: how long all members have known it.
// The cluster uses the level when its age reaches Config.RollbackPeriod. Until then you can go back
// to the previous release. The leader sends the age with each answer to a lease renewal, and the next
// leader continues with it.
//
// The clock keeps the age in memory, and only signals that it has to be written to level.json. A
// disk that hangs must not delay lease renewals.
type rollbackClock struct {
	dir    string // "" in memory
	log    *slog.Logger
	period time.Duration

	mu                sync.Mutex
	level             uint32
	since             time.Time        // since when all members know it, by elapsed time
	neverOnOldRelease bool             // no older program can have seen the directory
	inFile            storage.LevelAge // what level.json says

	unsaved chan struct{} // signals that save has something to write
}

// newRollbackClock returns the clock that measures how long all members have supported a new feature
// level. The cluster waits before it uses one, so that you can go back to the previous release. The
// clock continues from the age in level.json.
func newRollbackClock(cfg *Config) *rollbackClock {
	c := &rollbackClock{log: cfg.Logger, period: cfg.RollbackPeriod, unsaved: make(chan struct{}, 1)}
	if cfg.InMemory {
		c.level = cfg.supportedLevel()
		c.since = time.Now()
		c.neverOnOldRelease = true // it has no files that an older release could need
		return c
	}
	c.dir = cfg.Dir
	c.inFile = storage.ReadLevelAge(c.dir)
	now := time.Now()
	c.level = c.inFile.Level
	c.since = now.Add(-c.inFile.AgeAt(now))
	c.neverOnOldRelease = c.inFile.NeverOnOldRelease
	return c
}

// observe records the highest feature level that all members support, and returns for how long they
// have. A change restarts that time. The cluster stays at the level inUse until the time reaches
// Config.RollbackPeriod.
func (c *rollbackClock) observe(supportedByAll, inUse uint32) storage.LevelAge {
	c.mu.Lock()
	defer c.mu.Unlock()
	if supportedByAll != c.level {
		c.level, c.since = supportedByAll, time.Now()
		if supportedByAll > inUse {
			c.log.Info("chronos: newer feature level available; you can go back to the previous release until it is in use",
				"level", supportedByAll, "duration", c.period)
		}
	}
	c.noteIfOldReleaseLocked(supportedByAll)
	age := c.measureLocked()
	c.requestSaveLocked(age)
	return age
}

// adoptLeaderAge copies from the leader how long all members have supported a feature level. The cluster
// uses the level when that age reaches Config.RollbackPeriod. With the copy, the wait continues if this
// node is elected. A leader of an older release sends 0 for both values.
func (c *rollbackClock) adoptLeaderAge(level uint32, age time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.level, c.since = level, time.Now().Add(-age)
	c.noteIfOldReleaseLocked(level)
	c.requestSaveLocked(c.measureLocked())
}

// noteIfOldReleaseLocked notes whether a member runs an old release: one that supports only the first
// feature level. A new cluster raises its level at once, unless it has had such a member. Then it waits
// for Config.RollbackPeriod, so that you can go back to that release.
func (c *rollbackClock) noteIfOldReleaseLocked(supportedByAll uint32) {
	if supportedByAll < Level2 {
		c.neverOnOldRelease = false
	}
}

// age returns the highest feature level that all members know, and for how long they have known it.
func (c *rollbackClock) age() storage.LevelAge {
	c.mu.Lock()
	defer c.mu.Unlock()
	age := c.measureLocked()
	c.requestSaveLocked(age) // so that it survives a restart
	return age
}

// measureLocked returns the highest feature level that all members know, and for how long they have
// known it by now.
func (c *rollbackClock) measureLocked() storage.LevelAge {
	now := time.Now()
	wallClock := now.Round(0).UTC()
	return storage.LevelAge{Level: c.level, Age: now.Sub(c.since), At: wallClock, NeverOnOldRelease: c.neverOnOldRelease}
}

// requestSaveLocked asks a background goroutine to write level.json, if that differs from the current
// values. So the caller never waits for the disk.
func (c *rollbackClock) requestSaveLocked(current storage.LevelAge) {
	if !c.fileIsOutdatedLocked(current) {
		return
	}
	select {
	case c.unsaved <- struct{}{}:
	default:
	}
}

// fileIsOutdatedLocked reports whether level.json must be written again, because a restart would read
// other values from it than the current ones. The file says how long all members have known a feature level.
func (c *rollbackClock) fileIsOutdatedLocked(current storage.LevelAge) bool {
	if inMemory := c.dir == ""; inMemory {
		return false
	}
	drift := c.inFile.AgeAt(current.At) - current.Age
	return current.Level != c.inFile.Level || current.NeverOnOldRelease != c.inFile.NeverOnOldRelease || drift.Abs() >= rollbackDrift
}

// save writes to level.json how long all members have known their feature level, if the file is
// outdated. So a restart does not begin the rollback period again. Only one goroutine may call it.
func (c *rollbackClock) save() {
	c.mu.Lock()
	a := c.measureLocked()
	outdated := c.fileIsOutdatedLocked(a)
	c.mu.Unlock()
	if !outdated {
		return
	}
	if err := storage.WriteLevelAge(c.dir, a); err != nil {
		c.log.Debug("chronos: cannot write how long all members have known a feature level", "path", c.dir, "error", err)
		return
	}
	c.mu.Lock()
	c.inFile = a
	c.mu.Unlock()
}
