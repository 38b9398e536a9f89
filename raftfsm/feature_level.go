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
	return command.CheckLevel(command.LevelOf(a), c.level())
}

// level returns the highest feature level that this node announces: MaxLevel, or that of the
// program.
func (c *Config) level() uint32 {
	if c.MaxLevel != 0 {
		return c.MaxLevel
	}
	return Level
}

// Knows returns the highest feature level that this node's program knows.
func (n *Node) Knows() uint32 { return n.cfg.level() }

// Below returns the members whose newest announced feature level is lower than level. The value for
// each name is the announced level, 0 if the member has announced none.
func (n *Node) Below(level uint32) (map[string]uint32, error) {
	below := map[string]uint32{}
	if n.cfg.level() < level {
		below[n.id] = n.cfg.level()
	}
	if n.cfg.Cluster == nil {
		return below, nil
	}
	members := n.Voters()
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
	known = n.cfg.level()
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
	if inUse >= n.cfg.level() {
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

// newRollbackClock returns the clock for the wait before a new feature level is used, during which you
// can go back to the previous release. It continues from the time in level.json. A node in memory has no
// files that an older release could need (neverOnOldRelease).
func newRollbackClock(cfg *Config) *rollbackClock {
	c := &rollbackClock{log: cfg.Logger, period: cfg.RollbackPeriod, unsaved: make(chan struct{}, 1)}
	if cfg.InMemory {
		c.level, c.since, c.neverOnOldRelease = cfg.level(), time.Now(), true
		return c
	}
	c.dir = cfg.Dir
	c.inFile = storage.ReadLevelAge(c.dir)
	now := time.Now()
	c.level, c.since, c.neverOnOldRelease = c.inFile.Level, now.Add(-c.inFile.Until(now)), c.inFile.NeverOnOldRelease
	return c
}

// observe records the highest feature level that all members understand (known), and returns for how
// long they have. A change restarts that time. The cluster stays at its present level (used) until
// the time reaches Config.RollbackPeriod.
func (c *rollbackClock) observe(known, used uint32) storage.LevelAge {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known != c.level {
		c.level, c.since = known, time.Now()
		if known > used {
			c.log.Info("chronos: newer feature level available; you can go back to the previous release until it is in use",
				"level", known, "duration", c.period)
		}
	}
	c.noteIfOldReleaseLocked(known) // with a member on an old release, even a new cluster must wait
	return c.measureAndRequestSaveLocked()
}

// follow copies the leader's measurement to this follower: all members have known level for the time age.
// A leader waits until that reaches Config.RollbackPeriod before it uses the level. With the copy, the
// wait continues if this node is elected. A leader of an older release sends 0 for both.
func (c *rollbackClock) follow(level uint32, age time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.level, c.since = level, time.Now().Add(-age)
	c.noteIfOldReleaseLocked(level) // with a member on an old release, even a new cluster must wait
	c.measureAndRequestSaveLocked()
}

// noteIfOldReleaseLocked notes that a member runs an old release, if the feature level that all know
// is below Level2. Then even a new directory waits for Config.RollbackPeriod before its level is
// raised.
func (c *rollbackClock) noteIfOldReleaseLocked(knownToAll uint32) {
	c.neverOnOldRelease = c.neverOnOldRelease && knownToAll >= Level2
}

// age returns the highest feature level that all members know, and for how long they have known it.
func (c *rollbackClock) age() storage.LevelAge {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.measureAndRequestSaveLocked()
}

// measureAndRequestSaveLocked returns how long all members have known their feature level. If
// level.json, which keeps that time across restarts, is outdated, it asks Node.maintain to write it.
// So the caller never waits for the disk.
func (c *rollbackClock) measureAndRequestSaveLocked() storage.LevelAge {
	a, saved := c.measureLocked()
	if !saved {
		select {
		case c.unsaved <- struct{}{}:
		default:
		}
	}
	return a
}

// measureLocked returns how long all members have known their feature level; the cluster uses the level
// once that reaches Config.RollbackPeriod. level.json keeps the time across restarts. saved is false if
// that file must be written again, because a restart would continue with wrong values.
func (c *rollbackClock) measureLocked() (a storage.LevelAge, saved bool) {
	now := time.Now()
	a = storage.LevelAge{Level: c.level, Age: now.Sub(c.since), At: now.Round(0).UTC(), NeverOnOldRelease: c.neverOnOldRelease}
	drift := c.inFile.Until(now) - a.Age // how wrong the age would be after a restart now
	inMemory := c.dir == ""
	fileAgrees := a.Level == c.inFile.Level && a.NeverOnOldRelease == c.inFile.NeverOnOldRelease && drift.Abs() < rollbackDrift
	return a, inMemory || fileAgrees
}

// save writes to level.json how long all members have known their feature level, if the file is
// outdated. So a restart does not begin the rollback period again. Only one goroutine may call it.
func (c *rollbackClock) save() {
	c.mu.Lock()
	a, saved := c.measureLocked()
	c.mu.Unlock()
	if saved {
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
