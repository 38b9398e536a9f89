package operation

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

var (
	restoreRecords = flag.Int("restore-records", 0, "executions in the backups of TestRestoreCost and TestBackupLateness; 0 skips them")
	restorePerJob  = flag.Int("restore-per-job", 1_000, "executions of each job in these backups")
)

// TestRestoreCost measures a Restore on disk, and a Backup of the result. It asserts no time.
func TestRestoreCost(t *testing.T) {
	file := historyFile(t)
	s, err := chronos.New(chronos.Options{Dir: t.TempDir(), Logger: rig.Quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	measure(t, "Restore", func() error { return s.Restore(t.Context(), file) })
	measure(t, "Backup", func() error { return s.Backup(t.Context(), io.Discard) })
}

// historyFile returns a backup of the size that the flags ask for, or skips the test.
func historyFile(t *testing.T) io.Reader {
	if *restoreRecords == 0 {
		t.Skip("make restore-cost and make backup-lateness run it")
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	if err := writeHistory(t, file, *restoreRecords); err != nil {
		t.Fatal(err)
	}
	return io.NewSectionReader(file, 0, 1<<62)
}

// writeHistory writes the backup of jobs that have only successful executions.
func writeHistory(t *testing.T, w io.Writer, records int) error {
	st, err := store.Open(store.Options{Dir: t.TempDir(), NoSync: true})
	if err != nil {
		return err
	}
	defer st.Close()
	perJob := *restorePerJob
	began := time.Now().Add(-time.Hour).UnixNano()
	for n := range records / perJob {
		tx, id := st.Begin(), fmt.Sprintf("customer-%06d", n)
		tx.Applied().Level, tx.Applied().Sequence = raftfsm.Level, uint64(records)
		due := began
		for i := range perJob {
			due += int64(time.Second)
			token := uint64(n*perJob + i)
			attempt := &store.Attempt{Number: 1, Node: "local", Token: token, Started: due + 1000, Ended: due + 9000, Status: store.Status_STATUS_SUCCEEDED, Version: 1}
			err = errors.Join(err, tx.PutExecution(id, store.ScheduledKey(due, 1), &store.Execution{
				Generation: 1, Version: 1, Due: due, CreatedAt: due, ReadyAt: due, EndedAt: attempt.Ended, FirstStart: attempt.Started,
				Status: attempt.Status, Node: "local", Token: token, Attempts: 1, History: []*store.Attempt{attempt},
			}))
		}
		job := &store.Job{Generation: 1, Version: 1, Definition: &store.Definition{Handler: "h"}}
		if err := errors.Join(err, tx.PutJob(id, job), tx.PutSchedule(id, &store.Schedule{Generation: 1, LastDue: due, Rows: uint64(perJob)}), tx.Commit()); err != nil {
			return err
		}
	}
	content := st.Snapshot()
	defer content.Release()
	out := bufio.NewWriter(w)
	return errors.Join(content.WriteBackup(out, &store.Backup{}), out.Flush())
}

// measure logs what a call takes.
func measure(t *testing.T, what string, call func() error) {
	processorTime := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	debug.FreeOSMemory()
	const resetPeak = "5"
	if err := os.WriteFile("/proc/self/clear_refs", []byte(resetPeak), 0); err != nil {
		t.Logf("the peak of memory includes the preparation: %v", err)
	}
	began, used := time.Now(), processorTime()
	if err := call(); err != nil {
		t.Fatal(err)
	}
	status, _ := os.ReadFile("/proc/self/status")
	t.Logf("%s: %.2f s, %.2f s of processor time; %s", what, time.Since(began).Seconds(), (processorTime() - used).Seconds(),
		regexp.MustCompile(`(?:VmHWM|RssAnon|RssFile):\s*\d+ kB`).FindAll(status, -1))
}
