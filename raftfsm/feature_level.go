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

// Level returns the feature level that the cluster uses, as far as this node has applied the log. A feature level
// is a version of the data format. On an open node, it is at least Level9.
func (n *Node) Level() uint32 { return n.st.Level() }

// checkLevel returns an error if a state uses a higher feature level than this node knows. The node
// would not apply the log as the others do.
func (c *Config) checkLevel(a *store.Applied) error {
	return command.CheckLevel(a.GetLevel(), c.supportedLevel())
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
			if knows := sess.GetFeatures(); knows < level {
				below[node] = knows
			}
		}
		return nil
	})
	return below, err
}

// levelSupportedByAll returns the highest feature level that all members support, which is the lowest of
// their levels. It ignores members that have just joined and announced none, and reports whether there are any.
func (n *Node) levelSupportedByAll() (lowest uint32, someUnannounced bool, err error) {
	ownLevel := n.cfg.supportedLevel()
	lowerLevelByMember, err := n.Below(ownLevel)
	lowest = ownLevel
	for _, level := range lowerLevelByMember {
		if level == 0 {
			someUnannounced = true
		} else {
			lowest = min(lowest, level)
		}
	}
	return lowest, someUnannounced, err
}

// RaiseDue raises the cluster's feature level if it is time to: once all members have supported a higher
// one for Config.RollbackPeriod. The wait leaves time to go back to the previous release after an upgrade.
// A new directory does not wait.
// Call RaiseDue on the leader, or on a node that is alone.
func (n *Node) RaiseDue(ctx context.Context) error {
	inUse := n.Level()
	if inUse >= n.cfg.supportedLevel() {
		return nil
	}
	supported, someUnannounced, err := n.levelSupportedByAll()
	if err != nil {
		return err
	}
	wait := n.upgradeTimer.observe(supported, inUse)
	if someUnannounced || supported <= inUse {
		return nil
	}
	if n.upgradeTimer.awaitsFirstRaise() {
		return n.raiseAndLog(ctx, supported, slog.LevelDebug, "the directory is new")
	}
	if wait.SupportedFor >= n.cfg.RollbackPeriod {
		return n.raiseAndLog(ctx, supported, slog.LevelInfo, fmt.Sprintf("all members have known it for %v", n.cfg.RollbackPeriod))
	}
	return nil
}

// RaiseTo raises the feature level to one that all members know. This cannot be undone, so the
// reason is logged.
func (n *Node) RaiseTo(ctx context.Context, level uint32, reason string) error {
	return n.raiseAndLog(ctx, level, slog.LevelInfo, reason)
}

// raiseAndLog commits a higher feature level, and logs that with the given importance.
func (n *Node) raiseAndLog(ctx context.Context, level uint32, importance slog.Level, reason string) error {
	results, err := n.Propose(ctx, []*Command{{Body: &Command_Raise{Raise: &Raise{Level: level}}}})
	if err != nil || !results[0].Changed {
		return err
	}
	if n.upgradeTimer.isNewDirectory() && store.NeverUsed(n.st.Applied()) { // it has no release to go back to
		importance = slog.LevelDebug
	}
	n.log.Log(ctx, importance, "chronos: raised the feature level; releases that do not know it cannot open this directory any more", "level", level, "reason", reason)
	return nil
}

// savedDurationTolerance is how far the age in the file may differ from the measured one before the file is
// written again.
const savedDurationTolerance = time.Minute

// upgradeTimer measures the age of the newest feature level: how long all members have known it.
// The cluster uses the level when its age reaches Config.RollbackPeriod. Until then you can go back
// to the previous release. The leader sends the age with each answer to a lease renewal, and the next
// leader continues with it.
//
// The timer keeps the age in memory, and only signals that it has to be written to level.json. A
// disk that hangs must not delay lease renewals.
type upgradeTimer struct {
	dir    string // "" in memory
	log    *slog.Logger
	period time.Duration
	knows  uint32 // the highest level of this program

	mu                sync.Mutex
	level             uint32
	supportedSince    time.Time // since when all members know it, by elapsed time
	neverOnOldRelease bool      // no older program can have seen the directory
	content           firstContent
	inFile            storage.LevelAge // what level.json says

	unsaved chan struct{} // signals that save has something to write
}

// newUpgradeTimer returns the timer that measures how long all members have supported a new feature
// level. The cluster waits before it uses one, so that you can go back to the previous release. The
// timer continues from the age in level.json.
func newUpgradeTimer(cfg *Config, state *store.Applied) *upgradeTimer {
	t := &upgradeTimer{log: cfg.Logger, period: cfg.RollbackPeriod, knows: cfg.supportedLevel(), unsaved: make(chan struct{}, 1)}
	if cfg.InMemory {
		t.level = cfg.supportedLevel()
		t.supportedSince = time.Now()
		t.neverOnOldRelease = true // it has no files that an older release could need
	} else {
		t.dir = cfg.Dir
		t.inFile = storage.ReadLevelAge(t.dir)
		now := time.Now()
		t.level = t.inFile.Level
		t.supportedSince = now.Add(-t.inFile.SupportedForAt(now))
		t.neverOnOldRelease = t.inFile.NeverOnOldRelease && t.inFile.Level == t.knows
	}
	switch {
	case !t.neverOnOldRelease || !store.NeverUsed(state):
	case cfg.MayRestore:
		t.content = contentUndecided
	default:
		t.content = contentEmpty
	}
	return t
}

// observe records the highest feature level that all members support, and returns for how long they
// have. A change restarts that time. The cluster stays at the level inUse until the time reaches
// Config.RollbackPeriod. observe also has the time saved, so that it survives a restart.
func (t *upgradeTimer) observe(supportedByAll, inUse uint32) storage.LevelAge {
	t.mu.Lock()
	defer t.mu.Unlock()
	if supportedByAll != t.level {
		t.level = supportedByAll
		t.supportedSince = time.Now()
		if supportedByAll > inUse {
			t.logAvailableLocked()
		}
	}
	t.noteIfMemberIsOlderLocked(supportedByAll)
	current := t.currentValuesLocked()
	t.requestSaveLocked(current)
	return current
}

// logAvailableLocked logs for how long the cluster still waits before it uses the level that all members support.
func (t *upgradeTimer) logAvailableLocked() {
	t.log.Info("chronos: newer feature level available; you can go back to the previous release until it is in use",
		"level", t.level, "duration", max(t.period-time.Since(t.supportedSince), 0).Round(time.Second))
}

// copyFromLeader sets this timer to the leader's: how long all members have supported a feature level.
// The cluster uses the level when that time reaches Config.RollbackPeriod. With the copy, the wait
// continues if this node is elected. A leader that has measured nothing sends 0 for both values.
func (t *upgradeTimer) copyFromLeader(level uint32, supportedFor time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.level = level
	t.supportedSince = time.Now().Add(-supportedFor)
	t.noteIfMemberIsOlderLocked(level)
	t.requestSaveLocked(t.currentValuesLocked())
}

// isNewDirectory reports whether no older release can have seen the directory.
func (t *upgradeTimer) isNewDirectory() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.neverOnOldRelease
}

// read returns the highest feature level that all members support, and for how long they have.
func (t *upgradeTimer) read() (level uint32, supportedFor time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	current := t.currentValuesLocked()
	t.requestSaveLocked(current) // so that it survives a restart
	return current.Level, current.SupportedFor
}

// currentValuesLocked returns the highest feature level that all members know, and for how long they have
// known it by now.
func (t *upgradeTimer) currentValuesLocked() storage.LevelAge {
	now := time.Now()
	wallClock := now.Round(0).UTC()
	return storage.LevelAge{Level: t.level, SupportedFor: now.Sub(t.supportedSince), At: wallClock, NeverOnOldRelease: t.neverOnOldRelease}
}

// requestSaveLocked asks a background goroutine to write level.json, if that differs from the current
// values. So the caller never waits for the disk.
func (t *upgradeTimer) requestSaveLocked(current storage.LevelAge) {
	if !t.fileIsOutdatedLocked(current) {
		return
	}
	select {
	case t.unsaved <- struct{}{}:
	default:
	}
}

// fileIsOutdatedLocked reports whether level.json must be written again, because a restart would read
// other values from it than the current ones. The file says how long all members have known a feature level.
func (t *upgradeTimer) fileIsOutdatedLocked(current storage.LevelAge) bool {
	if inMemory := t.dir == ""; inMemory {
		return false
	}
	if current.Level != t.inFile.Level || current.NeverOnOldRelease != t.inFile.NeverOnOldRelease {
		return true
	}
	// A restart computes the duration from the file and the wall clock, which may have been set since.
	afterRestart := t.inFile.SupportedForAt(current.At)
	return (afterRestart - current.SupportedFor).Abs() >= savedDurationTolerance
}

// save writes to level.json how long all members have known their feature level, if the file is
// outdated. So a restart does not begin the rollback period again. Only one goroutine may call it.
func (t *upgradeTimer) save() {
	t.mu.Lock()
	a := t.currentValuesLocked()
	outdated := t.fileIsOutdatedLocked(a)
	t.mu.Unlock()
	if !outdated {
		return
	}
	if err := storage.WriteLevelAge(t.dir, a); err != nil {
		t.log.Debug("chronos: cannot write how long all members have known a feature level", "path", t.dir, "error", err)
		return
	}
	t.mu.Lock()
	t.inFile = a
	t.mu.Unlock()
}
