package disk

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestLockHelper is the other process of TestLockDir.
func TestLockHelper(t *testing.T) {
	dir := os.Getenv("CHRONOS_LOCK_DIR")
	if dir == "" {
		t.Skip("runs within TestLockDir")
	}
	if _, err := LockDir(dir); err != nil {
		t.Fatal(err)
	}
	fmt.Println("locked")
	time.Sleep(time.Minute)
}

func TestLockDir(t *testing.T) {
	dir := t.TempDir()
	cmd := exec.Command(os.Args[0], "-test.run=^TestLockHelper$", "-test.v")
	cmd.Env = append(os.Environ(), "CHRONOS_LOCK_DIR="+dir)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	for lines := bufio.NewScanner(out); lines.Scan() && lines.Text() != "locked"; {
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := LockDir(dir)
		if waited := time.Since(began); waited != lockWait {
			t.Errorf("waited %v", waited)
		}
		for _, part := range []string{fmt.Sprintf("%q", dir), fmt.Sprintf("process %d on host", cmd.Process.Pid), "stop that one"} {
			if !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), part) {
				t.Errorf("%q does not say %q", err, part)
			}
		}
	})
	// A lock does not outlive its process, and a start waits for the end of it.
	time.AfterFunc(100*time.Millisecond, func() { _ = cmd.Process.Kill() })
	lock, err := LockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	lock.Unlock()
	lock.Unlock()
}

// The limit includes the time that a busy machine takes between two tries.
func TestWaitEndsByTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		held, err := LockDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer held.Unlock()
		if err := held.f.Truncate(0); err != nil { // so that it looks like another process
			t.Fatal(err)
		}
		began := time.Now()
		_, err = lockWithin(nil, held.Path(), dir, time.Minute, func(string) { time.Sleep(48 * time.Second) })
		if took := time.Since(began); !errors.Is(err, ErrLocked) || took != time.Minute {
			t.Errorf("after %v: %v", took, err)
		}
	})
}
