package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chronos-go/chronos"
)

// holdCopy keeps a copy of a directory open until its input ends.
func holdCopy(dir string) error {
	a, err := (&command{dir: dir, errOut: os.Stderr}).openCopy(context.Background())
	if err != nil {
		return err
	}
	defer a.close()
	fmt.Println("open")
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// startCopy runs holdCopy in a process of its own, and returns a function that kills it.
func startCopy(t *testing.T, dir string) (kill func()) {
	t.Helper()
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), "CHRONOS_TEST_COPY="+dir)
	if _, err := child.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	lines, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	if line, _ := bufio.NewReader(lines).ReadString('\n'); line != "open\n" {
		t.Fatalf("the command says %q", line)
	}
	return func() {
		if err := child.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = child.Wait() // it was killed
	}
}

// The next command removes the copy of one that was killed. It leaves a copy that is in use, and a
// directory that only has a similar name.
func TestCopyOfKilledCommand(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("TMP", temporary) // for Windows
	dir := filepath.Join(temporary, copyPrefix+"of-a-user")
	s, err := chronos.New(chronos.Options{Dir: dir, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	leftAfterReading := func(dir string) []string {
		newTerminal(t).want(exitDone, "jobs", "--dir", dir)
		left, err := filepath.Glob(filepath.Join(temporary, "*"))
		if err != nil {
			t.Fatal(err)
		}
		return left
	}
	kill := startCopy(t, dir)
	both := leftAfterReading(dir)
	kill()
	if len(both) != 2 {
		t.Fatalf("while the copy is in use: %v", both)
	}
	if left := leftAfterReading(filepath.Join(both[0], copyName)); !slices.Equal(left, both) {
		t.Errorf("after reading the copy itself: %v", left)
	}
	if left := leftAfterReading(dir); !slices.Equal(left, []string{dir}) {
		t.Errorf("after the kill: %v", left)
	}
}
