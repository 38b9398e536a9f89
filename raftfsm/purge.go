package raftfsm

import (
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

// What an erasure has removed from the state is still in Badger's tables, the snapshots and the log. A purge writes
// all of them anew, which takes minutes for a large state. So erasures are collected in rounds, which the state
// records, and each node purges once after a round has closed. A restart does not put that off.
//
// A round, the grace and the spread leave almost two of the promised 24 hours for the work, and for further tries.
const (
	// purgeGrace is the time for the last reports of erased attempts to reach the log. The state machine refuses
	// these reports, but their data is in the log.
	purgeGrace = 10 * time.Minute
	// purgeSpread keeps the members of a cluster from all purging at once.
	purgeSpread = 2 * time.Hour
	// purgeReadersWait is how long a follower that loads an old snapshot may hold up a purge.
	purgeReadersWait = 10 * time.Minute

	purgeCheckEvery = time.Minute
	purgeRetryAfter = 20 * time.Minute
)

// isPurgeDue reports whether a node whose last purge was at purgedAt has to purge now. delay is its part of
// purgeSpread.
func isPurgeDue(rounds *store.ErasureRounds, purgedAt, now time.Time, delay time.Duration) bool {
	for _, closesAt := range []int64{rounds.GetPreviousClosedAt(), rounds.GetClosesAt()} {
		if closesAt == 0 {
			continue
		}
		closes := time.Unix(0, closesAt)
		if command.IsDatedAhead(closesAt, now.UnixNano()) { // the round's true time is unknown, so purge daily while it lasts
			closes = purgedAt.Add(time.Duration(command.ErasureRound))
		}
		graceEnds := closes.Add(purgeGrace)
		if purgedAt.Before(graceEnds) && !now.Before(graceEnds.Add(delay)) {
			return true
		}
	}
	return false
}

// purgeDelay returns a node's part of purgeSpread, which a restart does not change.
func purgeDelay(node string) time.Duration {
	h := fnv.New32a()
	_, _ = h.Write([]byte(node))
	return time.Duration(h.Sum32()) * time.Second % purgeSpread
}

// noteNewFiles notes how old the files of a node that has just joined are, so that it does not purge for earlier
// erasures. This replaces the time of any earlier purge in the directory, because the leader may have sent data that
// it has not purged yet.
func (n *Node) noteNewFiles() {
	if at := n.dir.BeginsAt(); !at.Equal(n.dir.PurgedAt()) {
		_ = n.dir.NotePurged(at)
	}
}

// purgeWhenDue purges the files after each round of erasures, until ctx ends.
func (n *Node) purgeWhenDue(ctx context.Context) {
	var failing lasting.Condition
	wait := purgeCheckEvery
	for sleep(ctx, wait) {
		err := n.purgeIfDue(ctx)
		if ctx.Err() != nil || n.Err() != nil {
			return
		}
		failing.Retried(n.log, slog.LevelError, err, "chronos: cannot purge erased data from the files; retrying", "path", n.cfg.Dir,
			"advice", "make room for a second copy of the state; see https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#erased-data-stays-on-disk")
		if err == nil {
			wait = purgeCheckEvery
			n.notPurged.Store(nil)
			continue
		}
		wait = purgeRetryAfter
		n.notPurged.Store(&Warning{
			Kind: NotPurged, Nodes: []string{n.id},
			Problem: fmt.Sprintf("node %s cannot purge erased data from its files: %v", n.id, err),
			Advice:  "repair that, or replace the node and its directory; a purge needs room for a second copy of the state",
		})
	}
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func (n *Node) purgeIfDue(ctx context.Context) error {
	var rounds *store.ErasureRounds
	err := n.st.View(func(r *store.Reader) (err error) {
		rounds, err = r.ErasureRounds()
		return err
	})
	if err != nil || rounds == nil {
		return err
	}
	purgedAt := n.dir.PurgedAt()
	now := n.cfg.Clock.Now()
	began := time.Now()
	if purgedAt.After(now) { // the clock was set back, so that time would cover erasures that have yet to come
		return n.dir.NotePurged(time.Time{})
	}
	// A node that is behind may not have all erasures of the round yet.
	if !isPurgeDue(rounds, purgedAt, now, purgeDelay(n.id)) || !n.ConfirmCurrent(ctx) {
		return n.dir.CheckQuarantine(purgedAt)
	}
	if err := n.copyAlone(func() error { return n.purge(ctx) }); err != nil {
		return err
	}
	n.log.Info("chronos: purged erased data from the files", "path", n.cfg.Dir, "duration", time.Since(began).Round(time.Millisecond))
	return n.dir.NotePurged(now)
}

// purge writes the state, the snapshots and the log anew, so that they have no data that was removed before the
// call.
func (n *Node) purge(ctx context.Context) error {
	applied := n.st.Index()
	// Commit one more entry, so that the new log has an entry that the leader knows this node to have. Otherwise a
	// follower would refuse an entry that the leader sends again, then all earlier entries, and then the leader's
	// snapshot, which is older than its state.
	if err := n.catchUp(ctx); err != nil {
		return err
	}
	if err := n.makeWayForCopy(ctx); err != nil {
		return err
	}
	if err := n.rewriteState(ctx); err != nil {
		return err
	}
	if err := n.replaceSnapshots(ctx); err != nil {
		return err
	}
	patience, cancel := context.WithTimeout(ctx, purgeReadersWait)
	defer cancel()
	if err := n.dir.RemoveOldSnapshots(patience); err != nil {
		return err
	}
	return n.dir.RewriteLog(ctx, applied)
}

// makeWayForCopy gives up the snapshots if a copy of the state fits on the disk only without them.
func (n *Node) makeWayForCopy(ctx context.Context) error {
	if !n.dir.Measure().CopyDisplacesNewest() {
		return nil
	}
	if err := n.takeStep(ctx, space.DropOlder); err != nil {
		return err
	}
	return n.takeStep(ctx, space.EmptyNewest)
}

// replaceSnapshots takes two snapshots, or one if the disk has no room for two. Each also verifies the new
// state, before the log is cut.
func (n *Node) replaceSnapshots(ctx context.Context) error {
	if err := n.snapshotAgain(ctx); err != nil {
		return err
	}
	if n.dir.Measure().CopyDisplacesNewest() {
		return n.dir.DropOlderSnapshots()
	}
	return n.snapshotAgain(ctx)
}

// rewriteState moves the state to new files. The state machine waits only for the last step.
func (n *Node) rewriteState(ctx context.Context) error {
	if err := n.makeRoomForCopy(); err != nil {
		return err
	}
	return n.st.Rewrite(ctx, func(switchOver func() error) error {
		select {
		case n.fsm.writing <- struct{}{}:
			defer func() { <-n.fsm.writing }()
			return switchOver()
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}
