package operation

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// withRealFiles gives a test's nodes the files and reserves that users get.
func withRealFiles(t *testing.T) {
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.NoSync = false
		c.Guard = store.GuardOptions{}
	})
}

// othersContent is also a description of a snapshot, as far as JSON goes.
const othersContent = `{"Index": 1000000, "Term": 1000}`

func writeOthers(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(othersContent), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

func wantOthers(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		if text, err := os.ReadFile(filepath.Join(dir, name)); string(text) != othersContent {
			t.Errorf("%s: %q, %v", name, text, err)
		}
	}
}

// failOnLog fails a test with each line that it is given.
type failOnLog struct{ t *testing.T }

func (w failOnLog) Write(line []byte) (int, error) {
	w.t.Errorf("%s", line)
	return len(line), nil
}

func noWarnings(t *testing.T) *slog.Logger {
	return slog.New(slog.NewTextHandler(failOnLog{t}, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func TestFilesOfTheProgramStay(t *testing.T) {
	t.Parallel()
	withRealFiles(t)
	dir := t.TempDir()
	names := []string{
		"app.db", "probe.0", "reserve/tables.csv", "restore/state/customers.sql", "snapshots/door/meta.json", "snapshots/upload.tmp", "snapshots/2026-12-31/1.jpg",
		"snapshots/31-12-2026.tmp/1.jpg", "state/ui.json", "state/gen-1/model", "quarantine/0.eml", "quarantine/1.eml", "quarantine/2.eml",
	}
	writeOthers(t, dir, names...)
	before, _ := os.Stat(filepath.Join(dir, "snapshots"))
	rig.InMemory(t, chronos.Options{Dir: dir, Logger: noWarnings(t)}, func(r *rig.Node) {
		for i := range 3 { // the third snapshot replaces the first
			r.MustPut(chronos.Job{ID: fmt.Sprint(i)})
			time.Sleep(time.Hour)
		}
		r.Opts.Logger = rig.Quiet
		for range 3 { // and so does the third quarantine
			r.Stop()
			r.Must(os.Remove(filepath.Join(dir, "state", "CURRENT")))
			r.Open()
		}
		r.MustGet("2")
	})
	wantOthers(t, dir, names...)
	if after, _ := os.Stat(filepath.Join(dir, "snapshots")); after.Mode() != before.Mode() {
		t.Errorf("the program's folder has the mode %v", after.Mode())
	}
	snapshots, _, _ := disk.List(dir, "snapshots")
	if len(snapshots) != 2 || len(disk.Quarantines(dir)) != 2 {
		t.Fatal(snapshots, disk.Quarantines(dir))
	}
	if info, _ := os.Stat(filepath.Join(dir, "snapshots", snapshots[0])); info.Mode().Perm() != 0o700 && runtime.GOOS != "windows" {
		t.Errorf("a snapshot has the mode %v", info.Mode())
	}
}

func TestTakenNameIsRefused(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"reserve", "starts", "level.json"} {
		dir := t.TempDir()
		writeOthers(t, dir, name)
		for range 2 {
			if _, err := rig.New(t, chronos.Options{Dir: dir}); !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), `"`+name+`"`) {
				t.Fatalf("%s: %v", name, err)
			}
		}
		wantOthers(t, dir, name)
	}
}

func TestDirectoryInTheParentIsFound(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		data := r.Opts.Dir
		r.MustPut(chronos.Job{})
		hasJob := func(name string) bool {
			r.Opts.Dir = filepath.Join(data, name)
			r.StopFor(0)
			_, err := r.Get(r.Ctx, "job")
			return err == nil
		}
		if !hasJob("chronos") || hasJob("other") {
			t.Error("only the name chronos stands for the parent")
		}
		r.Stop()
		r.Must(os.Rename(filepath.Join(data, "other"), filepath.Join(data, "chronos")))
		if hasJob("chronos") {
			t.Error("the parent hides a directory that is in use")
		}
	})
}

// litter adds to each folder what a Mac, a NAS and a sync client leave there.
func litter(t *testing.T, dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			litter(t, filepath.Join(dir, e.Name()))
		}
		writeOthers(t, dir, "._"+e.Name(), "@eaDir/"+e.Name()+"@SynoResource", "Copy of "+e.Name())
	}
	writeOthers(t, dir, ".DS_Store", "Thumbs.db")
}

func TestLitterIsIgnored(t *testing.T) {
	t.Parallel()
	withRealFiles(t)
	rig.OnDisk(t, chronos.Options{Logger: noWarnings(t)}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		time.Sleep(90 * time.Second)
		killed := t.TempDir()
		r.Must(errors.Join(sparse.CopyDir(r.Opts.Dir, killed), os.Remove(filepath.Join(killed, disk.RunningName))))
		r.Stop()
		for _, dir := range []string{r.Opts.Dir, killed} {
			litter(t, dir)
			r.Opts.Dir = dir
			r.Open()
			r.StopFor(time.Second)
			r.MustGet("job")
			r.Stop()
			wantOthers(t, dir, "state/gen-000001/.DS_Store", "state/gen-000001/._MANIFEST")
		}
	})
}

func tornCopyFinding(r *rig.Node) (f chronos.Finding) {
	all, err := r.Findings(r.Ctx)
	r.Must(err)
	if i := slices.IndexFunc(all, func(f chronos.Finding) bool { return f.Code == "torn-copy" }); i >= 0 {
		f = all[i]
	}
	return f
}

// If a copy has neither log nor state, it is at most an hour old, although the program restarts more often than that.
func TestCopyWithOnlySnapshots(t *testing.T) {
	t.Parallel()
	withRealFiles(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		time.Sleep(10*time.Minute + 30*time.Second)
		if r.Status().SnapshotIndex != 0 {
			t.Error("a snapshot without jobs would let a copy start empty")
		}
		for i := range 6 { // 00:10:30, 00:35:30, and so on
			r.MustPut(chronos.Job{ID: fmt.Sprint(i)})
			time.Sleep(25*time.Minute - time.Second)
			r.StopFor(time.Second)
		}
		synctest.Wait()
		dir := t.TempDir()
		r.Must(errors.Join(sparse.CopyDir(r.Opts.Dir, dir), os.Truncate(filepath.Join(dir, "raft.db"), 100), os.Remove(filepath.Join(dir, "state", "CURRENT"))))
		r.Opts.Dir = dir
		r.StopFor(0)
		r.MustGet("4")
		if f := tornCopyFinding(r); !strings.Contains(f.Text, "2000-01-01 02:0") || f.Severity != chronos.SeverityWarning {
			t.Errorf("%+v", f)
		}
		repaired := r.Crash()
		r.Must(os.RemoveAll(filepath.Join(repaired.Opts.Dir, "quarantine")))
		if f := tornCopyFinding(repaired); f.Code != "" {
			t.Errorf("without the torn files: %+v", f)
		}
		repaired.Stop()
		for _, lasts := range []bool{true, false} {
			r.StopFor(13 * time.Hour)
			if f := tornCopyFinding(r); (f.Code != "") != lasts {
				t.Errorf("at %v: %+v", time.Now(), f)
			}
		}
	})
}

// Unpacking a backup over the directory undoes a mistake, although hours have passed.
func TestBackupUnpackedInPlace(t *testing.T) {
	t.Parallel()
	withRealFiles(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.Stop()
		backup := t.TempDir()
		r.Must(sparse.CopyDir(r.Opts.Dir, backup))
		r.Open()
		r.MustPut(chronos.Job{ID: "mistake"})
		time.Sleep(2 * time.Hour)
		r.Stop()
		r.Must(sparse.CopyDir(backup, r.Opts.Dir))
		r.Open()
		r.MustGet("job")
		if _, err := r.Get(r.Ctx, "mistake"); !errors.Is(err, chronos.ErrNotFound) || !strings.Contains(r.Status().Recovered, "quarantine/") {
			t.Errorf("%v; recovered: %q", err, r.Status().Recovered)
		}
	})
}
