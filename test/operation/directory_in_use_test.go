package operation

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// TestOldProcess is the process that is replaced in TestNewProcessWaitsForTheOldOne.
func TestOldProcess(t *testing.T) {
	dir := os.Getenv("CHRONOS_OLD_DIR")
	if dir == "" {
		t.Skip("runs within TestNewProcessWaitsForTheOldOne")
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() { // the end of the input stands for SIGTERM, which Windows cannot send
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	s, err := rig.New(t, chronos.Options{Dir: dir, Logger: rig.Quiet})
	if err != nil {
		t.Fatal(err)
	}
	err = s.Handle("h", func(context.Context, chronos.Execution) error {
		fmt.Println("began")
		<-ctx.Done() // the signal comes in the middle of it
		time.Sleep(testlong.Size(1500*time.Millisecond, 4*time.Second))
		fmt.Println("ended")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "job", Handler: "h"}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Trigger(ctx, "job", chronos.TriggerRequest{Key: "once"}); err != nil {
		t.Fatal(err)
	}
	if err := s.Run(ctx); err != nil {
		t.Error(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// A deployment starts the new process before the old one has drained: New waits, says so
// once, and finds the job that ran meanwhile done.
func TestNewProcessWaitsForTheOldOne(t *testing.T) {
	dir := t.TempDir()
	old := exec.Command(os.Args[0], "-test.run=^TestOldProcess$", "-test.v")
	old.Env = append(os.Environ(), "CHRONOS_OLD_DIR="+dir)
	in, err := old.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := old.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := old.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = old.Process.Kill(); _ = old.Wait() }()
	lines := bufio.NewScanner(out)
	for lines.Scan() && lines.Text() != "began" {
	}
	// The rest waits on the real clock, so other tests run meanwhile. Not earlier: while a process
	// starts, it shares the locks that other tests hold on their directories.
	t.Parallel()
	if _, err := rig.New(t, chronos.Options{Dir: dir, LockTimeout: -1, Logger: rig.Quiet}); err == nil || !strings.Contains(err.Error(), fmt.Sprint("process ", old.Process.Pid)) {
		t.Errorf("without waiting: %v", err)
	}
	var log bytes.Buffer
	time.AfterFunc(time.Second, func() { _ = in.Close() })
	s, err := rig.New(t, chronos.Options{Dir: dir, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatalf("%v\n%s", err, &log)
	}
	defer s.Close()
	if text := log.String(); strings.Count(text, "directory in use; waiting") != 1 || !strings.Contains(text, fmt.Sprint("process ", old.Process.Pid)) {
		t.Errorf("the log: %s", text)
	}
	n := 0
	for x, err := range s.Executions(t.Context(), chronos.Query{Job: "job"}) {
		if n++; err != nil || x.Status != chronos.StatusSucceeded || x.Attempt != 1 {
			t.Errorf("%+v, %v", x, err)
		}
	}
	if n != 1 {
		t.Errorf("%d executions", n)
	}
}

// The limit covers a drain with the default options, and follows longer ones. A second
// scheduler in the same process is a mistake, and told soon.
func TestWaitForTheDirectoryIsBounded(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		wait := func(o chronos.Options, want time.Duration, holder string) {
			begun := time.Now()
			_, err := rig.New(t, o)
			rig.WantError(r.T, err, chronos.ErrLocked)
			if waited := time.Since(begun); waited != want || err == nil || !strings.Contains(err.Error(), holder) {
				r.T.Errorf("LockTimeout %v, DrainTimeout %v: waited %v: %v", o.LockTimeout, o.DrainTimeout, waited, err)
			}
		}
		wait(r.Opts, 2*time.Second, "this process")
		r.Must(os.WriteFile(filepath.Join(r.Opts.Dir, "chronos.lock"), []byte("1\n"), 0o600)) // as an older release writes it
		for _, c := range []struct {
			lock, drain, want time.Duration
		}{{0, 0, time.Minute}, {0, 5 * time.Minute, 5*time.Minute + 30*time.Second}, {3 * time.Second, 0, 3 * time.Second}, {-1, 0, 0}} {
			o := r.Opts
			o.LockTimeout, o.DrainTimeout = c.lock, c.drain
			wait(o, c.want, "process 1;")
		}
	})
}

// A node that reaches no majority gives up after JoinTimeout, and says whom it has reached.
func TestNewWithoutAMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c", "d", "e")
		c.Change = func(o *chronos.Options) { o.Cluster.JoinTimeout = 20 * time.Second }
		c.Open(c.Names...)
		c.CloseAll()
		clear(c.Nodes)
		errs := make(chan error)
		begun := time.Now()
		for _, name := range []string{"a", "b"} {
			o := c.Options(name)
			go func() {
				s, err := rig.New(t, o)
				if err == nil {
					_ = s.Close()
				}
				errs <- err
			}()
		}
		for range 2 {
			err := <-errs
			rig.WantError(t, err, chronos.ErrNoLeader)
			if err != nil && (!strings.Contains(err.Error(), "reached") || !strings.Contains(err.Error(), `could not reach "`) || !strings.Contains(err.Error(), `"d" at addr-d`)) {
				t.Error(err)
			}
		}
		if took := time.Since(begun); took < 20*time.Second || took > 25*time.Second {
			t.Errorf("gave up after %v", took)
		}
		o := c.Options("c") // and one that is new
		o.Dir = t.TempDir()
		begun = time.Now()
		_, err := rig.New(t, o)
		rig.WantError(t, err, chronos.ErrNoLeader)
		if took := time.Since(begun); took < 20*time.Second || took > 25*time.Second {
			t.Errorf("a new one gave up after %v: %v", took, err)
		}
	})
}

// Containers mostly take their name from the host, which changes: the error says what to do.
func TestChangedHostName(t *testing.T) {
	rig.OnDisk(t, chronos.Options{Node: "web-1"}, func(r *rig.Node) {
		r.Stop()
		o := r.Opts
		o.Node = "web-2"
		_, err := rig.New(t, o)
		rig.WantError(r.T, err, chronos.ErrConflict)
		if err == nil || !strings.Contains(err.Error(), `set Options.Node to "web-1"`) {
			r.T.Error(err)
		}
		r.Open()
	})
}
