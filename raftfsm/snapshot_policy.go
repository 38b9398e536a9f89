package raftfsm

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// A snapshot writes the whole state, so by default the log must pay for it: the next one is due only when the log has
// grown by two thirds of its size. Snapshots then write 1.5 times the bytes of the log at any size, plus what the state
// has grown. A longer log would save more, but each start verifies it, and a new member applies it. So where snapshots
// are small, the default limits alone decide.
const (
	defaultSnapshotThreshold = 8192
	defaultSnapshotBytes     = 64 << 20
)

// Below feature level 6, an older release may open the directory. It reads the log after the snapshot again, at about
// 7 µs for each entry, and fails to start if that takes StartTimeout. So there these limits hold for a state of any size.
const (
	olderReleaseEntries = 250_000
	olderReleaseBytes   = 512 << 20
)

func paysForSnapshot(g storage.Growth) bool { return 3*g.Bytes >= 2*g.SnapshotSize }

// hasEntriesForSnapshot reports whether a log that ends at lastIndex has reached SnapshotThreshold.
func (c *Config) hasEntriesForSnapshot(g storage.Growth, lastIndex uint64, level uint32) bool {
	entries := max(lastIndex, g.SnapshotIndex) - g.SnapshotIndex
	if c.SnapshotThreshold == 0 {
		return entries >= defaultSnapshotThreshold && paysForSnapshot(g) || level < Level6 && entries >= olderReleaseEntries
	}
	return entries >= c.SnapshotThreshold
}

// hasBytesForSnapshot reports whether a log has reached SnapshotBytes. records counts those of the state.
func (c *Config) hasBytesForSnapshot(g storage.Growth, records func() uint64, level uint32) bool {
	const recordsPerShare, sharesMax = 1 << 20, 8
	if c.SnapshotBytes == 0 {
		return g.Bytes > defaultSnapshotBytes && paysForSnapshot(g) || level < Level6 && g.Bytes > olderReleaseBytes
	}
	return c.SnapshotBytes > 0 && g.Bytes/int64(min(records()/recordsPerShare+1, sharesMax)) > c.SnapshotBytes
}

func (n *Node) hasLargeLog() bool {
	return n.cfg.hasBytesForSnapshot(n.logs.Growth(), func() uint64 { return n.st.Applied().GetRecords() }, n.Level())
}

// noteLogGrowth wakes takeSnapshots if the log has reached SnapshotBytes.
func (n *Node) noteLogGrowth() {
	if n.hasLargeLog() {
		signal(n.logIsLarge)
	}
}

// takeSnapshots takes a snapshot whenever one is due, until the node closes.
func (n *Node) takeSnapshots() {
	// The interval varies, so that the members of a cluster do not all take theirs at once.
	interval := func() time.Duration { return n.cfg.SnapshotInterval + rand.N(n.cfg.SnapshotInterval) }
	check := time.NewTimer(interval())
	defer check.Stop()
	for logIsLarge := n.logIsLarge; ; {
		due := false
		select {
		case <-logIsLarge: // the signal may be from before the last snapshot
		case <-check.C:
			check.Reset(interval())
			logIsLarge, due = n.logIsLarge, n.cfg.hasEntriesForSnapshot(n.logs.Growth(), n.raft.LastIndex(), n.Level())
		case <-n.closing:
			return
		}
		if !due && !n.hasLargeLog() {
			continue
		}
		if err := n.Snapshot(); err != nil && n.Err() == nil {
			n.log.Log(context.Background(), RetryLevel(err), "chronos: cannot take a snapshot; the log keeps growing", "error", err)
			// Otherwise each entry would begin another one, and fill the disk again that has no room for it.
			logIsLarge = nil
			check.Reset(interval())
		}
	}
}

// signal wakes the goroutine that receives from ch, without waiting. One pending signal is enough.
func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
