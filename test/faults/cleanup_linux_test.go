package faults

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// cleanupRuns is how often a job runs on the full disk that frees nothing: two days of one
// that is due every minute.
const cleanupRuns = 2880

// TestCleanupOnFullDisk fills a real volume to the last block. A job that is for that case
// goes on, also one that frees nothing, and what it did is known after a kill. When it
// deletes files, everything goes on.
func TestCleanupOnFullDisk(t *testing.T) {
	if dir := os.Getenv("CHRONOS_CLEANUP_DIR"); dir != "" {
		cleanupChild(t, dir)
		return
	}
	testlong.SkipUnlessAsked(t)
	need(t)
	vol, err := mountVolume(newImage(t, memory(t), 320<<20), filepath.Join(t.TempDir(), "mnt"))
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { _ = vol.unmount() })
	rng, fill := random(t), filler{filepath.Join(vol.dir, "filler")}
	c := startCleanup(t, vol.dir)
	c.says(t, "other")
	if err := errors.Join(fill.fill(rng), fill.hold(2*time.Second, rng)); err != nil {
		t.Fatal(err)
	}
	c.order(t, "trigger")
	if said := c.says(t, "triggered"); said != fmt.Sprintf("triggered %d <nil>", cleanupRuns) {
		t.Errorf("on the full disk: %s", said)
	}
	c.order(t, "look")
	if said := c.says(t, "looked"); said != "looked disk full: true, others: 0" {
		t.Error(said)
	}
	c.kill()
	for range 2 { // it starts and stops with less free space than the log of a memtable takes
		if err := errors.Join(fill.fill(rng), fill.leave(12<<20)); err != nil {
			t.Fatal(err)
		}
		c = startCleanup(t, vol.dir)
		c.says(t, "timed")
		c.order(t, "stop")
		if err := c.cmd.Wait(); err != nil {
			t.Fatal(err)
		}
	}

	if err := os.Remove(fill.path); err != nil {
		t.Fatal(err)
	}
	c = startCleanup(t, vol.dir)
	c.order(t, "count")
	if said := c.says(t, "counted"); said != fmt.Sprintf("counted %d", cleanupRuns) {
		t.Errorf("after a kill on the full disk: %s", said)
	}
	if err := fill.fill(rng); err != nil {
		t.Fatal(err)
	}
	c.order(t, "delete")
	c.says(t, "deleted")
	for range 3 {
		c.says(t, "other")
	}
	c.order(t, "stop")
	if err := c.cmd.Wait(); err != nil {
		t.Error(err)
	}
}

// leave shortens the filler until an ordinary user has so many free bytes.
func (f filler) leave(bytes uint64) error {
	for {
		var volume syscall.Statfs_t
		info, err := os.Stat(f.path)
		if err := errors.Join(err, syscall.Statfs(f.path, &volume)); err != nil || volume.Bavail*uint64(volume.Frsize) >= bytes {
			return err
		}
		if err := os.Truncate(f.path, info.Size()-1<<20); err != nil {
			return err
		}
	}
}

type cleanupProcess struct {
	cmd   *exec.Cmd
	in    io.Writer
	lines chan string
}

func startCleanup(t *testing.T, dir string) *cleanupProcess {
	t.Helper()
	c := &cleanupProcess{cmd: exec.Command(os.Args[0], "-test.run=^TestCleanupOnFullDisk$"), lines: make(chan string, 1000)}
	c.cmd.Env = append(os.Environ(), "CHRONOS_CLEANUP_DIR="+dir)
	c.cmd.Stderr = os.Stderr
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if c.in, err = c.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.cmd.Process.Kill() })
	go func() {
		defer close(c.lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			c.lines <- s.Text()
		}
	}()
	return c
}

func (c *cleanupProcess) order(t *testing.T, what string) {
	t.Helper()
	if _, err := fmt.Fprintln(c.in, what); err != nil {
		t.Fatal(err)
	}
}

// says waits for a line that begins with a word.
func (c *cleanupProcess) says(t *testing.T, word string) string {
	t.Helper()
	late := time.After(5 * time.Minute)
	for {
		select {
		case line, ok := <-c.lines:
			if !ok {
				t.Fatalf("the process has ended: %v", c.cmd.Wait())
			}
			if strings.HasPrefix(line, word) {
				return line
			}
		case <-late:
			t.Fatalf("never says %q", word)
		}
	}
}

func (c *cleanupProcess) kill() {
	_ = c.cmd.Process.Kill()
	_ = c.cmd.Wait() // killed
}

// cleanupChild runs two jobs, and does what it is told.
func cleanupChild(t *testing.T, dir string) {
	s, err := chronos.New(chronos.Options{Dir: filepath.Join(dir, "data"), Retention: chronos.Retention{Age: -1, Count: -1}})
	if err != nil {
		t.Fatal(err)
	}
	var others atomic.Int64
	var armed atomic.Bool
	handle := func(_ context.Context, x chronos.Execution) error {
		if x.Job == "other" {
			others.Add(1)
			fmt.Println("other")
		} else if armed.Swap(false) {
			fmt.Println("deleted", os.Remove(filepath.Join(dir, "filler")))
		} else if x.Job == "timed" {
			fmt.Println("timed")
		}
		return nil
	}
	if err := s.Handle("h", handle); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	for _, job := range []chronos.Job{
		{ID: "other", Handler: "h", Schedule: chronos.Every(time.Second)},
		{ID: "cleanup", Handler: "h", RunOnFullDisk: true, Overlap: chronos.OverlapAllowAll},
		{ID: "timed", Handler: "h", RunOnFullDisk: true, Schedule: chronos.Every(time.Second)},
	} {
		if _, err := s.Put(ctx, job); err != nil && !errors.Is(err, chronos.ErrDiskFull) {
			t.Fatal(err)
		}
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		switch in.Text() {
		case "trigger":
			done, err := triggerAll(ctx, s)
			fmt.Println("triggered", done, err)
		case "look":
			others.Store(0)
			time.Sleep(3 * time.Second)
			fmt.Printf("looked disk full: %v, others: %d\n", s.Status().DiskFull, others.Load())
		case "count":
			n := 0
			for x, err := range s.Executions(ctx, chronos.Query{Job: "cleanup"}) {
				if err == nil && x.Status == chronos.StatusSucceeded {
					n++
				}
			}
			fmt.Println("counted", n)
		case "delete":
			armed.Store(true)
		case "stop":
			cancel()
			if err := errors.Join(<-ended, s.Close()); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
}

// triggerAll runs the job so often, and waits for each execution to end.
func triggerAll(ctx context.Context, s *chronos.Scheduler) (done int64, first error) {
	var n atomic.Int64
	var wg sync.WaitGroup
	errs := make(chan error, 32)
	for range cap(errs) {
		wg.Go(func() {
			for range cleanupRuns / cap(errs) {
				x, err := s.Trigger(ctx, "cleanup", chronos.TriggerRequest{})
				if err == nil {
					_, err = s.Wait(ctx, x.ID)
				}
				if err != nil {
					errs <- err
					return
				}
				n.Add(1)
			}
		})
	}
	wg.Wait()
	select {
	case first = <-errs:
	default:
	}
	return n.Load(), first
}
