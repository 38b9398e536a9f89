//go:build unix

package operation

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/raftfsm"
)

// filesIn describes all files and directories below dir, so that any write shows.
func filesIn(dir string) string {
	var b strings.Builder
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if info, err := os.Stat(path); err == nil {
			fmt.Fprintln(&b, path, info.Size(), info.ModTime())
		}
		return nil
	})
	return b.String()
}

// A scheduler whose files are taken away stops, also if it is idle. It leaves alone what has their paths.
func TestDisplacedDirectory(t *testing.T) {
	remove := func(name string) func(string) error {
		return func(dir string) error { return os.RemoveAll(filepath.Join(dir, name)) }
	}
	for name, displace := range map[string]func(dir string) error{
		"removed":       remove(""),
		"without log":   remove("raft.db"),
		"without lock":  remove("chronos.lock"),
		"without state": remove("state/gen-000001"),
		"overwritten":   func(dir string) error { return os.WriteFile(filepath.Join(dir, "state/LOCK"), nil, 0o600) },
		"replaced": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o700), sparse.CopyDir(dir+".old", dir))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rig.AdjustRaft(t, func(c *raftfsm.Config) { c.NoCompaction = false })
			dir := filepath.Join(t.TempDir(), "data")
			rig.InMemory(t, chronos.Options{Dir: dir}, func(r *rig.Node) {
				r.MustPut(chronos.Job{})
				r.Start()
				if name != "replaced" { // that one has work in memory, which a normal Close would write
					time.Sleep(15 * time.Second)
					idle := filesIn(dir)
					if time.Sleep(5 * time.Second); filesIn(dir) != idle {
						t.Error("the watch writes to an idle disk")
					}
				}
				r.Must(displace(dir))
				before := filesIn(dir)
				time.Sleep(1100 * time.Millisecond)
				rig.WantError(t, r.Status().Err, chronos.ErrStopped)
				_, put := r.Put(r.Ctx, chronos.Job{ID: "late", Handler: "h"})
				r.MustGet("job")
				for _, err := range []error{put, r.EndRun(), r.Close()} {
					if !errors.Is(err, chronos.ErrStopped) || errors.Is(err, chronos.ErrCorrupt) || !strings.Contains(err.Error(), "removed or replaced") {
						t.Errorf("a call returns %v", err)
					}
				}
				if name == "removed" || name == "replaced" {
					if after := filesIn(dir); after != before {
						t.Errorf("the path had\n%s\nand has\n%s", before, after)
					}
				}
				r.Opts.Dir = dir + ".old"
				if r.Open(); name == "replaced" { // the directory that was moved has lost nothing
					r.MustGet("job")
				}
			})
		})
	}
}

// A scheduler that has stopped itself may have a wrong state, and writes no last backup.
func TestCloseOfAStoppedSchedulerReportsWhatIsUnsaved(t *testing.T) {
	rig.AdjustRaft(t, func(c *raftfsm.Config) { c.NoCompaction = false }) // or nothing watches the files
	atSite(t, func(s *site) {
		dir := filepath.Join(s.t.TempDir(), "chronos")
		live := s.start(func(o *chronos.Options) { o.InMemory, o.Dir = false, dir })
		s.backedUp(live)
		s.book(live)
		s.must(os.Rename(dir, dir+".moved"))
		time.Sleep(3 * time.Second)
		if err := live.Close(); !errors.Is(err, chronos.ErrStopped) || !strings.Contains(err.Error(), "the last backup has failed") {
			s.t.Errorf("Close: %v", err)
		}
		live = s.start()
		s.wantBooked(live, 1)
		s.wantComplete(live, false)
	})
}
