package rewrite

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/internal/storage/storagetest"
	"github.com/chronos-go/chronos/store"
)

var errNoLeader = errors.New("no leader")

// A fixture is a Rewriter whose files have 50 entries, and snapshots of the entries 30 and 40.
type fixture struct {
	*Rewriter
	files  *storagetest.Files
	logged strings.Builder
}

func withRewriter(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		files := storagetest.Open(t)
		f := &fixture{files: files}
		catchUp := func(context.Context) error { return files.Commit(nil, nil) }
		node := Node{CatchUp: catchUp, Snapshot: files.TakeSnapshot, Writing: files.Writing}
		f.Rewriter = New(files.Directory, node, slog.New(slog.NewTextHandler(&f.logged, nil)))
		for files.State.Index() < 50 {
			must(t, files.Commit(nil, nil))
			if index := files.State.Index(); index == 30 || index == 40 {
				must(t, files.TakeSnapshot())
			}
		}
		test(t, f)
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// want checks where the log begins, and of which entries there are snapshots.
func (f *fixture) want(t *testing.T, firstEntry uint64, snapshots ...uint64) {
	t.Helper()
	first, err := f.dir.Log.FirstIndex()
	must(t, err)
	if got := f.files.SnapshotIndexes(t); first != firstEntry || !slices.Equal(got, snapshots) {
		t.Errorf("the log begins at %d, with the snapshots %v; want %d and %v", first, got, firstEntry, snapshots)
	}
}

// put commits a payload, and flushes the state. An empty payload removes the last.
func (f *fixture) put(t *testing.T, payload []byte) {
	t.Helper()
	must(t, f.files.Commit(payload, func(tx *store.Tx) error {
		if len(payload) == 0 {
			return tx.DeletePayload("job", "item")
		}
		return tx.PutPayload("job", "item", payload)
	}))
	must(t, f.dir.State.Flush())
}

// partsWith returns which of the directory's entries have a text in one of their files.
func (f *fixture) partsWith(t *testing.T, text []byte) (parts []string) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(f.dir.Path()), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(f.dir.Path(), name))
		if bytes.Contains(content, text) {
			part, _, _ := strings.Cut(name, "/")
			parts = append(parts, part)
		}
		return err
	}))
	return slices.Compact(parts)
}

func random(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	return data
}

func TestPurgeLeavesNothingThatWasRemoved(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		secret := random(40)
		f.put(t, secret)
		must(t, f.files.TakeSnapshot())
		f.put(t, nil)
		if parts := f.partsWith(t, secret); !slices.Equal(parts, []string{"raft.db", "snapshots", disk.StateDir}) {
			t.Fatalf("before the purge, it is only in %v", parts)
		}
		must(t, f.Purge(t.Context()))
		synctest.Wait()
		if parts := f.partsWith(t, secret); parts != nil {
			t.Errorf("it is still in %v", parts)
		}
		f.want(t, 53, 53, 53)
	})
}

func TestPurgeNeedsALeader(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		f.node.CatchUp = func(context.Context) error { return errNoLeader }
		if err := f.Purge(t.Context()); !errors.Is(err, errNoLeader) {
			t.Error(err)
		}
		f.want(t, 1, 40, 30)
	})
}

func TestPurgeGivesUpTheSnapshotsForItsCopy(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		const size = 2_000_000
		must(t, f.files.Grow(size))
		must(t, f.ShortenLog(t.Context()))
		f.files.Leave(size / 2)
		must(t, f.Purge(t.Context()))
		f.want(t, 53, 53)
		if !strings.Contains(f.logged.String(), "the state is the only copy") {
			t.Errorf("logged: %s", &f.logged)
		}
	})
}

func TestShortenLog(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		must(t, f.TakeStep(t.Context(), space.ShortenLog))
		f.want(t, 50, 51)
	})
}

func TestShortenLogKeepsWhatALeaderMaySendAgain(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		f.node.CatchUp = func(ctx context.Context) error {
			<-ctx.Done()
			return errNoLeader
		}
		must(t, f.ShortenLog(t.Context()))
		f.want(t, 50-storage.ResentEntries, 50)
	})
}

func TestDropOlder(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		must(t, f.TakeStep(t.Context(), space.DropOlder))
		f.want(t, 1, 40)
	})
}

func TestOnlyDropLogOmitsTheContent(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		var omitted []bool
		f.node.Snapshot = func() error {
			omitted = append(omitted, f.OmitsContent())
			return f.files.TakeSnapshot()
		}
		for _, step := range []space.Step{space.DropLog, space.ShortenLog, space.DropLog} {
			must(t, f.TakeStep(t.Context(), step))
		}
		time.Sleep(time.Minute)
		must(t, f.TakeStep(t.Context(), space.DropLog))
		if !slices.Equal(omitted, []bool{true, false, true, true}) {
			t.Errorf("omitted: %v", omitted)
		}
		if warnings := strings.Count(f.logged.String(), "level=WARN"); warnings != 2 {
			t.Errorf("%d warnings, want one for each minute", warnings)
		}
	})
}

func TestCopyNeedsRoomUnlessItIsEmpty(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		must(t, f.files.Grow(400_000))
		f.files.Leave(200_000)
		if err := f.rewriteState(t.Context()); !errors.Is(err, disk.ErrNoRoom) {
			t.Errorf("a copy of the state: %v", err)
		}
		f.omitsContent.Store(true)
		must(t, f.MakeRoomForCopy())
	})
}

func TestStateIsSwitchedOverUnderTheLock(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		f.files.Writing <- struct{}{}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := f.rewriteState(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("while the state machine writes: %v", err)
		}
		<-f.files.Writing
		must(t, f.rewriteState(t.Context()))
		must(t, f.files.Commit(nil, nil)) // the lock is free again
	})
}

func TestShrinkLeavesTwoSnapshotsAndNoGarbage(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		for range 4 {
			f.put(t, random(400_000))
		}
		f.put(t, nil)
		if files := f.dir.Measure(); !files.IsMostlyGarbage() {
			t.Fatalf("before: %+v", files)
		}
		must(t, f.Shrink(t.Context()))
		synctest.Wait()
		f.want(t, 55, 56, 56)
		if files := f.dir.Measure(); files.IsMostlyGarbage() {
			t.Errorf("after: %+v", files)
		}
	})
}

// A slow copy of the directory may have listed the last snapshot, and needs the log from there on.
func TestRenewKeepsTheLastSnapshotWithItsLog(t *testing.T) {
	withRewriter(t, func(t *testing.T, f *fixture) {
		f.put(t, random(400_000))
		must(t, f.Renew(t.Context()))
		f.want(t, 1, 51, 40)
		must(t, f.files.Commit(nil, nil))
		must(t, f.Renew(t.Context())) // now the log is mostly waste
		f.want(t, 51, 52, 51)
	})
}

func TestOneCopyAtATime(t *testing.T) {
	w := New(nil, Node{}, nil)
	errClosed := errors.New("closed")
	ctx, cancel := context.WithCancelCause(t.Context())
	err := w.Alone(ctx, func() error {
		cancel(errClosed)
		return w.Alone(ctx, func() error { return errors.New("a second copy has begun") })
	})
	if !errors.Is(err, errClosed) {
		t.Error(err)
	}
	must(t, w.Alone(t.Context(), func() error { return nil }))
}
