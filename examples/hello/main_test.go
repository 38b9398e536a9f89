package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// TestShow runs the example twice on one directory, five minutes of virtual time apart.
func TestShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		watchLog(t)
		dir := t.TempDir()
		first := watched(t, dir)
		contains(t, first,
			"The directory is new.",
			"greet   says hello",
			"shaky   failed (no luck), and is retried at ",
			"shaky   works this time, at attempt 2",
			"slow    is due, but still running: skipped",
			"The history, newest first",
			"succeeded  2 attempts; the first failed",
			"skipped    overlap",
		)

		time.Sleep(5 * time.Minute)
		second := watched(t, dir)
		contains(t, second,
			"executions from earlier starts",
			"The last record is 5m",
			"slow    was due at ",
			"slow    missed 149 due times, ", // the last one of them runs
			"missed     149 due times until ",
			"(catch_up)",
		)
		if strings.Contains(second, "The directory is new.") {
			t.Error("the second start found a new directory")
		}
	})
}

func TestShowEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		watchLog(t)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(3*time.Second, cancel)
		var out bytes.Buffer
		began := time.Now()
		if err := show(ctx, &out, t.TempDir(), time.Hour); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("it took %v to stop", took)
		}
		contains(t, out.String(), "The history, newest first")
	})
}

// This is the control of watchLog. The tour's jobs cause no warning, so a misplaced directory has to.
func TestWatchLogSeesWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := watchLog(t)
		dir := t.TempDir()
		watched(t, dir)
		watched(t, filepath.Join(dir, "chronos"))
		contains(t, log(), "level=WARN")
	})
}

// watchLog returns a function that reads the tour's log. The test fails if that log warns of a likely mistake.
func watchLog(t *testing.T) (read func() string) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	read = func() string {
		log, err := os.ReadFile(file.Name())
		if err != nil {
			t.Error(err)
		}
		return string(log)
	}
	stderr := os.Stderr
	os.Stderr = file
	t.Cleanup(func() {
		os.Stderr = stderr
		file.Close()
		for _, line := range troubles.TrapsIn(read()) {
			t.Error(line)
		}
	})
	return read
}

func watched(t *testing.T, dir string) string {
	t.Helper()
	var out bytes.Buffer
	// It ends between two due times: at one, it is chance whether another execution starts.
	if err := show(t.Context(), &out, dir, 9500*time.Millisecond); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func contains(t *testing.T, out string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(out, w) {
			t.Errorf("output lacks %q", w)
		}
	}
	if t.Failed() {
		t.Log(out)
	}
}
