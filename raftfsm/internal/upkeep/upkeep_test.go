package upkeep

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testquick"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/rewrite"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/internal/storage/storagetest"
	"github.com/chronos-go/chronos/store"
)

func TestMain(m *testing.M) {
	testquick.Prepare()
	os.Exit(m.Run())
}

// A fixture is a Keeper of an open node that leads, and accepts each command without applying it.
type fixture struct {
	*Keeper
	files *storagetest.Files

	clusterRoom atomic.Int64          // 0: that of the own disk
	snapshotErr atomic.Pointer[error] // of each snapshot with content
	snapshots   atomic.Int64          // tries, with or without an error
	leaderless  atomic.Bool           // a rewrite cannot commit its empty entry
	proposed    atomic.Int64
	meanwhile   func() // runs once, before the next snapshot
}

const mib = 1 << 20

var errBroken = errors.New("broken")

func yes() bool { return true }
func no() bool  { return false }

func withKeeper(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{files: storagetest.Open(t)}
		log := slog.New(slog.DiscardHandler)
		catchUp := func(context.Context) error {
			if f.leaderless.Load() {
				return errBroken
			}
			return f.files.Commit(nil, nil)
		}
		rewriter := rewrite.New(f.files.Directory, rewrite.Node{CatchUp: catchUp, Snapshot: f.snapshot, Writing: f.files.Writing}, log)
		f.Keeper = New(f.files.Directory, rewriter, Node{
			Propose: f.propose, RoomOfCluster: f.roomOfCluster, Now: time.Now,
			LastingRoomOfCluster: func(own, _ int64) int64 { return cmp.Or(f.clusterRoom.Load(), own) },
			SnapshotIfDue:        func() error { return nil },
			RetryLevel:           func(error) slog.Level { return slog.LevelWarn },
			ConfirmCurrent:       func(context.Context) bool { return true },
			Err:                  func() error { return nil },
			IsOpen:               yes, IsLeader: yes, LeaderSheds: yes, IsStopping: no, IsFollower: no, FreesSpace: no,
		}, Config{Log: log})
		t.Cleanup(f.Wait)
		test(t, f)
	})
}

func (f *fixture) snapshot() error {
	f.snapshots.Add(1)
	if event := f.meanwhile; event != nil {
		f.meanwhile = nil
		event()
	}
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
	f.StartReclaiming(t.Context())
	f.StartShedAndPurge(t.Context())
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

// setDiskFull lets another program fill the disk, or leave it again.
func (f *fixture) setDiskFull(t *testing.T, full bool) {
	t.Helper()
	f.files.Leave(1 << 40)
	if full {
		f.files.Leave(-32 * mib)
	}
	if err := f.dir.Guard.Check(); (err != nil) != full {
		t.Fatalf("the guard says %v", err)
	}
}

// keepLog returns the log from now on. Read it only while no goroutine of the Keeper runs.
func (f *fixture) keepLog() *strings.Builder {
	log := &strings.Builder{}
	f.cfg.Log = slog.New(slog.NewTextHandler(log, nil))
	return log
}

// wasSignaled reports whether a goroutine that is not running was woken through ch, and takes the signal.
func wasSignaled(ch chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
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

func TestNodeInMemoryHasNoUpkeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		dir, err := storage.OpenMemory(storage.Config{Node: "node", Logger: log, NoCompaction: true})
		must(t, err)
		defer func() { must(t, dir.Close()) }()
		f := &fixture{}
		f.Keeper = New(dir, nil, Node{Propose: f.propose}, Config{Log: log})
		f.start(t)
		<-f.RunStartupDuties(t.Context(), t.Context())
		f.Wait() // no goroutine has started
		cmds := []*command.Command{put("cleanup", &store.Definition{RunOnFullDisk: true}), trigger("job", "")}
		f.NoteJobsForFullDisk(cmds)
		_, err = f.Propose(t.Context(), FromCaller, cmds)
		if err != nil || f.MayUseReserve(nil) || f.Notes().HadJob("job") {
			t.Errorf("it refuses work, or has a reserve or notes: %v", err)
		}
	})
}

func TestFirstCallFindsAReading(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.clusterRoom.Store(100 * mib)
		f.StartShedAndPurge(t.Context())
		if r := f.Reading(); r.Room != 100*mib {
			t.Errorf("%+v", r)
		}
	})
}
