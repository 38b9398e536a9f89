package upkeep

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/rewrite"
	"github.com/chronos-go/chronos/raftfsm/internal/storage/storagetest"
	"github.com/chronos-go/chronos/store"
)

// A fixture is a Keeper of an open node that leads, and accepts each command without applying it.
type fixture struct {
	*Keeper
	files *storagetest.Files

	clusterRoom atomic.Int64          // 0: that of the own disk
	snapshotErr atomic.Pointer[error] // of each snapshot with content
	proposed    atomic.Int64
}

func yes() bool { return true }
func no() bool  { return false }

func withKeeper(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{files: storagetest.Open(t)}
		log := slog.New(slog.DiscardHandler)
		catchUp := func(context.Context) error { return f.files.Commit(nil, nil) }
		rewriter := rewrite.New(f.files.Directory, rewrite.Node{CatchUp: catchUp, Snapshot: f.snapshot, Writing: f.files.Writing}, log)
		f.Keeper = New(f.files.Directory, rewriter, Node{
			Propose: f.propose, RoomOfCluster: f.roomOfCluster, Now: time.Now,
			LastingRoomOfCluster: func(own, _ int64) int64 { return cmp.Or(f.clusterRoom.Load(), own) },
			SnapshotIfDue:        func() error { return nil },
			RetryLevel:           func(error) slog.Level { return slog.LevelWarn },
			ConfirmCurrent:       func(context.Context) bool { return true },
			Err:                  func() error { return nil },
			IsOpen:               yes, IsLeader: yes, LeaderSheds: yes, IsStopping: no, Follows: no, FreesSpace: no,
		}, Config{Log: log})
		t.Cleanup(f.Wait)
		test(t, f)
	})
}

func (f *fixture) snapshot() error {
	if err := f.snapshotErr.Load(); err != nil && !f.rewriter.OmitsContent() {
		return *err
	}
	return f.files.TakeSnapshot()
}

func (f *fixture) propose(_ context.Context, cmds []*command.Command) ([]*command.Result, error) {
	f.proposed.Add(int64(len(cmds)))
	return []*command.Result{{}}, nil
}

func (f *fixture) roomOfCluster(own, _ int64) (int64, string) {
	if room := f.clusterRoom.Load(); room > 0 {
		return room, "other"
	}
	return own, storagetest.Name
}

// start starts all goroutines, which end with the test.
func (f *fixture) start(t *testing.T) {
	f.StartFreeing(t.Context())
	f.StartRemoving(t.Context())
	synctest.Wait()
}

func (f *fixture) commit(t *testing.T, change func(*store.Tx) error) {
	t.Helper()
	must(t, f.files.Commit(nil, change))
}

// putJobs stores the job "job", and the job "cleanup", which has RunOnFullDisk.
func (f *fixture) putJobs(t *testing.T) {
	t.Helper()
	for id, onFullDisk := range map[string]bool{"job": false, "cleanup": true} {
		f.commit(t, func(tx *store.Tx) error {
			return tx.PutJob(id, &store.Job{Definition: &store.Definition{Handler: "h", RunOnFullDisk: onFullDisk}})
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func trigger(job, key string) *command.Command {
	return &command.Command{Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: job, Key: key}}}
}

func put(job string, def *store.Definition) *command.Command {
	return &command.Command{Body: &command.Command_Put{Put: &command.Put{Job: job, Definition: def}}}
}

func finish(f *command.Finish) *command.Command {
	return &command.Command{Body: &command.Command_Finish{Finish: f}}
}

func checkpoint(job string) *command.Command {
	return &command.Command{Body: &command.Command_Checkpoint{Checkpoint: &command.Checkpoint{Job: job}}}
}

func cancel(job string) *command.Command {
	return &command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: job}}}
}
