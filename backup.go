package chronos

import (
	"context"
	"io"

	"github.com/chronos-go/chronos/internal/backup"
)

// Backup writes the complete state to w: jobs with their versions, the ledger, pauses and
// idempotency keys. You may call it on any node, while Run is running or not; it does not delay
// other work. Restore reads the backup, and refuses an incomplete one.
//
// The backup is the state at one moment. It includes everything that any node acknowledged
// before the call. For that, Backup needs a leader, as Sync does.
//
// Webhook secrets, payloads and outputs are not encrypted in it. Treat the file as a secret,
// and encrypt it where others can reach it.
//
// If ctx ends or w fails, what was written so far is not a usable backup. An error of w is
// wrapped.
func (s *Scheduler) Backup(ctx context.Context, w io.Writer) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	return s.backups.Write(ctx, w)
}

// Restore loads a backup into a new scheduler, one without jobs and history. Call it once, after
// New and before Declare. When it returns, a majority of the voters has everything on disk.
//
// In a cluster, you may call it on any node that is up, but no other node may call Declare or Put
// before it has returned. docs/operations.md#restore shows a way that ensures this.
//
// Nothing from the past runs. Due times between the backup and now are recorded as missed, with
// ReasonRestore. Executions that were unfinished in the backup end as lost, with ReasonRestore,
// whatever the job's Delivery: most of them probably continued after the backup was taken.
//
// Triggers whose time is still to come (TriggerRequest.At) are kept, with payload and key. Those whose
// time has passed are recorded as missed, with ReasonRestore.
//
// From now on, every job follows its schedule. A fixed delay (After) and SucceedWithin count from
// now, and paused jobs stay paused. A Trigger with a key from before the backup returns its first
// execution.
//
// Restore reads and checks the whole backup before it changes anything. If the backup is
// incomplete, damaged or inconsistent, it returns ErrCorrupt. If the scheduler is not new, it
// returns ErrConflict.
//
// After any other error, or if the process dies, the partly restored data is removed and you
// may repeat Restore. The exception is an error that matches ErrUncertain: then look with Jobs
// first. During a restore, calls that change jobs return ErrConflict, nothing is due, and lists
// are incomplete.
func (s *Scheduler) Restore(ctx context.Context, r io.Reader) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	return s.backups.Restore(ctx, r)
}

// backupConfig connects backups and restores with the scheduler, whose log must be open.
func (s *Scheduler) backupConfig() backup.Config {
	o := &s.options
	cfg := backup.Config{
		Node: s.node, Name: o.Node, Dir: o.Dir, InMemory: o.InMemory, Logger: s.log, DueTimes: &s.dueTimes,
		Now: s.now, Incarnation: s.agent.Incarnation, NewID: commandID, Propose: s.propose, Sync: s.Sync, RequireLevel: s.requireLevel,
		Translate: translate, ResultError: resultError, ErrConflict: ErrConflict, ErrNoLeader: ErrNoLeader,
	}
	if o.Cluster != nil {
		cfg.ClusterID = o.Cluster.ID
	}
	return cfg
}
