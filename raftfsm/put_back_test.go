package raftfsm

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store"
)

// copyTo copies the directory at one moment.
func (s *service) copyTo(dir string) *folderCopy {
	withTar.imitate(s.t, s.dir, dir, testseed.Rand(s.t), nil)
	return &folderCopy{dir: dir, jobs: slices.Clone(s.jobs)}
}

func (s *service) stoppedCopy() *folderCopy {
	s.stop()
	defer s.start()
	return s.copyTo(s.t.TempDir())
}

// mustComeBack puts a copy over the directory, and starts. hasStrays says whether the start must set files aside.
func (s *service) mustComeBack(c *folderCopy, tool copyTool, hasStrays bool) {
	s.t.Helper()
	tool.imitate(s.t, c.dir, s.dir, testseed.Rand(s.t), nil)
	got := s.start()
	if !slices.Equal(got.Jobs, c.jobs) || got.Torn != nil {
		s.t.Fatalf("%s: %+v, want %v", tool.name, got, c.jobs)
	}
	kept := disk.Quarantines(s.dir)
	saysSo := len(kept) == 1 && strings.Contains(got.Recovered, filepath.Base(kept[0])) &&
		strings.Count(got.Warnings, "\n") == 1 && strings.Contains(got.Warnings, "two times")
	if saysSo != hasStrays || (!hasStrays && got.Warnings != "") {
		s.t.Errorf("%s: %+v, in quarantine: %v", tool.name, got, kept)
	}
}

func (s *service) mustFind(pattern string, count int) []string {
	s.t.Helper()
	found, _ := filepath.Glob(filepath.Join(s.dir, pattern))
	if len(found) != count {
		s.t.Fatalf("%s: %v, want %d", pattern, found, count)
	}
	return found
}

func TestPutBackStoppedCopy(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"with a snapshot", "with only a state", "without raft.last", "over another log"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t)
			s.do("put", "snapshot", "put")
			if name == "with only a state" {
				s.do("keep only the state")
			}
			backup := s.stoppedCopy()
			switch name {
			case "without raft.last":
				remove(t, backup.dir, watermarkName)
			case "over another log":
				s = newService(t)
			}
			s.do("put", "purge", "purge")
			s.mustFind(watermarkName, 1)
			s.kill()
			s.mustComeBack(backup, withCp, true)
			s.mustFind("quarantine/*/*/"+snapshotContent, 2)
			s.mustFind("quarantine/*/gen-000003", 1)
			s.mustFind("purged", 0)
			s.do("put", "snapshot")
		})
	}
}

func TestUnusedGenerationIsNoStray(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.do("put")
	backup := s.stoppedCopy()
	noError(t, os.Mkdir(filepath.Join(backup.dir, disk.StateDir, "gen-000002"), 0o700))
	s.stop()
	s.mustComeBack(backup, withRsyncDelete, false)
}

// To make room, a start removes all snapshots but the newest, which must not be a stray.
func TestPutBackOnTightDisk(t *testing.T) {
	withTwoSnapshots(t, func(t *testing.T, n *Node, leave func(int64)) {
		noError(t, n.Close())
		backup := copyDir(t, n.cfg.Dir)
		n = mustOpen(t, n.cfg)
		_, err := n.Propose(t.Context(), []*Command{put("undone")})
		noError(t, errors.Join(err, n.Snapshot(), n.Close()))
		copyInto(t, backup, n.cfg.Dir)
		leave(stateBytes / 2)
		n = mustOpen(t, n.cfg)
		if hasJob(t, n, "undone") || !strings.Contains(n.Status().Recovered, "another time") {
			t.Errorf("the later snapshot has won: %q", n.Status().Recovered)
		}
		noError(t, os.RemoveAll(filepath.Join(n.cfg.Dir, "quarantine")))
		leave(1 << 40)
		wantRebuildable(t, n)
	})
}

// A mirror keeps the snapshots of the time that a restore has undone, and the node uses their terms and indexes again.
func TestPutBackMirror(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"stamped", "of an older release", "of a later time"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t)
			s.do("put")
			fork := s.stoppedCopy()
			var times []*folderCopy
			for i := range 2 {
				s.do("put")
				if (i == 1) == (name == "of a later time") {
					s.do("snapshot")
				}
				if i == 0 && name == "of an older release" {
					for _, folder := range snapshotDirs(t, s.dir) { // the start may have taken one, too
						remove(t, folder, "entry")
					}
				}
				s.do("put")
				times = append(times, s.copyTo(t.TempDir()))
				s.stop()
				s.mustComeBack(fork, withRsyncDelete, false)
			}
			if name == "of a later time" {
				slices.Reverse(times)
			}
			s.stop()
			s.dir = times[0].dir
			s.mustComeBack(times[1], withRsync, true)
		})
	}
}

// The copy and the directory have the mark of the same process.
func TestPutBackAfterKill(t *testing.T) {
	t.Parallel()
	for _, tool := range copyTools {
		t.Run(tool.name, func(t *testing.T) {
			t.Parallel()
			s := newService(t)
			if tool.inPlace && runtime.GOOS != "linux" {
				t.Skip("this system does not show that cp has written a file")
			}
			s.do("put", "purge", "put")
			backup := s.copyTo(t.TempDir())
			s.do("put")
			copyInto(t, filepath.Join(s.dir, watermarkName), filepath.Join(backup.dir, watermarkName))
			s.do("put", "snapshot")
			s.kill()
			s.mustComeBack(backup, tool, !tool.deletes)
		})
	}
}

// Badger's log of a later start continues that of the copy, so both together are a sound state.
func TestPutBackBesideLaterState(t *testing.T) {
	t.Parallel()
	for _, isMarked := range []bool{true, false} {
		s := newService(t)
		s.do("put", "flush")
		backup := s.copyTo(t.TempDir())
		s.kill()
		s.start()
		s.do("put", "flush")
		s.kill()
		if !isMarked {
			remove(t, backup.dir, disk.RunningName)
			remove(t, s.dir, disk.RunningName)
		}
		s.mustComeBack(backup, withCp, true)
	}
}

func spoilNewestMeta(log []byte) []byte {
	const transactionAt = 64
	newest := log
	if second := log[os.Getpagesize():]; binary.NativeEndian.Uint64(second[transactionAt:]) > binary.NativeEndian.Uint64(log[transactionAt:]) {
		newest = second
	}
	newest[50] ^= 4
	return log
}

func TestLostEndOfLog(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.do("put", "purge", "flush")
	earlier := s.copyTo(t.TempDir())
	s.do("put")
	s.kill()
	remove(t, s.dir, disk.StateDir) // it may have been flushed
	alter(t, filepath.Join(s.dir, logName), spoilNewestMeta)
	moved := s.copyTo(t.TempDir())

	noError(t, filepath.WalkDir(s.dir, func(path string, _ fs.DirEntry, err error) error { return errors.Join(err, os.Chmod(path, 0o700)) }))
	checkRefused(t, testConfig(t, s.dir), "was stored in raft.db")

	s.dir = t.TempDir()
	s.mustComeBack(moved, withTar, false)
	s.kill()

	s.dir = moved.dir
	alter(t, filepath.Join(s.dir, logName), func(b []byte) []byte { return []byte(strings.ReplaceAll(string(b), "of 00001", "of 0000!")) })
	if got := s.start(); got.Torn == nil || !slices.Equal(got.Jobs, earlier.jobs) {
		t.Errorf("without the entry: %+v", got)
	}
}

// A snapshot makes up for the end that the log has lost in place, if another file confirms that loss.
func TestSnapshotBeyondLog(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.do("put")
	earlier := s.copyTo(t.TempDir())
	s.do("put", "snapshot")
	s.kill()
	remove(t, s.dir, disk.StateDir)
	noError(t, withCp.imitateForFile(filepath.Join(earlier.dir, logName), filepath.Join(s.dir, logName)))
	unconfirmed := copyDir(t, s.dir)
	if got := s.start(); len(got.Jobs) != 2 {
		t.Errorf("%+v", got)
	}
	remove(t, unconfirmed, watermarkName)
	checkRefused(t, testConfig(t, unconfirmed), "the files are of two times")
	mustNeedTrust(t, unconfirmed, "00001")
}

// The tool reads raft.db first, and the rest when the snapshots that go with it are gone. The state is torn. A copy that
// lacks its snapshots, and is put over later files, looks the same.
func TestSlowCopyWithOnlyLaterSnapshots(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.do("put", "purge", "put")
	early := s.copyTo(t.TempDir())
	s.do("put", "purge")
	backup := s.copyTo(t.TempDir())
	s.kill()
	for _, name := range []string{logName, watermarkName} {
		noError(t, withCp.imitateForFile(filepath.Join(early.dir, name), filepath.Join(backup.dir, name)))
	}
	s.dir = backup.dir
	remove(t, s.mustFind("state/gen-*/MANIFEST", 1)[0])
	mustNeedTrust(t, s.dir, "00002")
}

// A snapshot of an older release has no stamp, so a clock that was set back makes it look like a stray.
func TestOnlySnapshotSeemsOlderThanItsEntry(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.do("put", "purge")
	s.stop()
	for _, folder := range snapshotDirs(t, s.dir) {
		name := filepath.Base(folder)
		earlier := name[:strings.LastIndex(name, "-")] + "-" + name[len(name)-5:]
		alter(t, filepath.Join(folder, "meta.json"), func(b []byte) []byte { return []byte(strings.ReplaceAll(string(b), name, earlier)) })
		remove(t, folder, "entry")
		noError(t, os.Rename(folder, filepath.Join(filepath.Dir(folder), earlier)))
	}
	remove(t, s.dir, disk.StateDir)
	mustNeedTrust(t, s.dir, "00000")
}

// mustNeedTrust checks that a start cannot tell, and that its advice leads to a job.
func mustNeedTrust(t *testing.T, dir, job string) {
	t.Helper()
	cfg := testConfig(t, dir)
	if n, err := OpenNode(cfg); err == nil {
		t.Fatal("it starts", n.Close())
	} else if !errors.Is(err, store.ErrCorrupt) || !strings.Contains(err.Error(), "the files are of two times") {
		t.Fatal(err)
	}
	cfg.TrustView = true
	if !hasJob(t, mustOpen(t, cfg), job) {
		t.Error("TrustView does not go on from the snapshot")
	}
}
