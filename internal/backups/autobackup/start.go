package autobackup

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

// Start restores the newest backup if the options ask for it, and then begins to write backups.
func (l *LifeCycle) Start(ctx context.Context) error {
	if l.options.Restore != nil {
		if err := l.node.Restore(ctx, l.whatToRestore()); err != nil {
			return err
		}
	}
	if l.options.writes() {
		l.lock.Hold()
		l.startKeeper(ctx)
	}
	return nil
}

// startKeeper begins to write backups. It waits for the first round if the last processes of a single node have all
// ended before that, and without a last backup.
func (l *LifeCycle) startKeeper(starting context.Context) {
	notes := l.node.Notes()
	mustWait := notes.Begin(duties.Backup, l.options.Interval)
	done := make(chan struct{})
	cfg := l.keeperConfig()
	cfg.AfterRound = sync.OnceFunc(func() {
		notes.Done(duties.Backup)
		close(done)
	})
	l.keeper = backups.Start(cfg)
	if mustWait && l.options.Cluster == nil {
		l.awaitFirstRound(starting, done)
	}
}

// firstAnswerLimit is how long a start waits for the first answer of the store. That suffices for a disk that spins up, or
// for name servers and connections that time out one after the other. It never grows, because the store may be dead.
const firstAnswerLimit = 45 * time.Second

// awaitFirstRound holds up a start until done is closed. It waits for the store's first answer before the patience for the
// backup begins, so that a dead store does not lengthen the wait of the next start.
func (l *LifeCycle) awaitFirstRound(starting context.Context, done <-chan struct{}) {
	waiting, cancel := duties.HalfOf(starting)
	defer cancel()
	began := time.Now()
	select {
	case <-done:
		return
	case <-l.store.answered:
		l.node.Notes().AwaitWithin(waiting, duties.Backup, done, l.node.Logger)
		return
	case <-waiting.Done():
	case <-time.After(firstAnswerLimit):
	}
	if starting.Err() == nil {
		l.node.Logger.Warn("chronos: the store of backups does not answer; starting without waiting for the backup",
			"duration", time.Since(began).Round(time.Millisecond),
			"advice", "check the backup store and the network to it; if the store is only slow, let one process run until it has written a backup")
	}
}

// whatToRestore says which backup a new scheduler loads, and how long it waits for the lock.
func (l *LifeCycle) whatToRestore() restore.Start {
	o := &l.options
	start := restore.Start{
		Options: *o.Restore, Store: o.Store, Lock: l.lock, Required: o.Required, ReadOnly: o.ReadOnly,
		RestoreBefore: o.RestoreBefore, LockTimeout: o.LockTimeout, LateDiscovery: l.lateDiscovery,
	}
	if o.Cluster != nil {
		start.JoinTimeout = o.Cluster.JoinTimeout
	}
	return start
}

// lateDiscovery returns an error if a single replica has formed its own cluster, and only then discovered its
// predecessor. Waiting for the predecessor's lock would be futile, because the platform may keep the
// predecessor running until this node is ready.
func (l *LifeCycle) lateDiscovery() error {
	if !l.options.isSingleReplica() {
		return nil
	}
	for _, w := range l.node.Warnings() {
		if w.Kind == raftfsm.OtherCluster {
			return errs.Also(fmt.Errorf("chronos: %w, and this node has discovered %q only after it had formed a cluster of its own; start it "+
				"again, and it joins that node. If this repeats, let Cluster.Discover list instances sooner", backups.ErrLocked, w.Nodes[0]), errs.ErrLocked)
		}
	}
	return nil
}
