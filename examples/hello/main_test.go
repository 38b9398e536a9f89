package main

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestShow runs the example twice on one directory, five minutes of virtual time apart.
func TestShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
