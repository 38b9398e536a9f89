package duties

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
)

func inPlace() error { return nil }

func shortRunsIn(dir string) (count int) {
	Open(dir, inPlace).Edit(func(n *Notes) { count = n.ShortRuns })
	return count
}

func TestNotesSurviveUnlessDamaged(t *testing.T) {
	dir := t.TempDir()
	b := Open(dir, inPlace)
	b.Edit(func(n *Notes) { n.ShortRuns = 77777 })
	Open(dir, func() error { return os.ErrNotExist }).Edit(func(n *Notes) { n.ShortRuns = 1 })
	if got := shortRunsIn(dir); got != 77777 {
		t.Errorf("got %d", got)
	}
	for _, damaged := range [][]byte{bytes.Replace(b.saved, []byte("77777"), []byte("77776"), 1), b.saved[:3], bytes.Repeat(b.saved, 2)} {
		if err := os.WriteFile(b.path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		Open(dir, inPlace).Edit(func(n *Notes) { n.ShortRuns++ })
		if got := shortRunsIn(dir); got != 1 {
			t.Errorf("after damage: %d", got)
		}
	}
}

func TestEveryFourthTryIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		waits := func() (tries []int) {
			for i := range 9 {
				if Open(dir, inPlace).Begin(Files, time.Hour) {
					tries = append(tries, i)
				}
			}
			return tries
		}
		first := waits()
		Open(dir, inPlace).Done(Files)
		atRest := waits()
		time.Sleep(time.Hour)
		if got := fmt.Sprint(first, atRest, waits()); got != "[3 7] [] [3 7]" {
			t.Error(got)
		}
	})
}

func TestWaitsGrowUntilTheDutyIsDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		var log strings.Builder
		var waits []time.Duration
		await := func(deadline time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			began := time.Now()
			Open(dir, inPlace).Await(ctx, Files, nil, slog.New(slog.NewTextHandler(&log, nil)))
			waits = append(waits, time.Since(began))
		}
		await(2 * time.Second)
		for range 7 {
			await(time.Hour)
		}
		Open(dir, inPlace).Done(Files)
		await(time.Hour)
		if got := fmt.Sprint(waits); got != "[1s 30s 1m0s 2m0s 4m0s 8m0s 16m0s 16m0s 30s]" || strings.Count(log.String(), "duty=files") != len(waits) {
			t.Errorf("the waits are %s, and the log is:\n%s", got, &log)
		}
	})
}

// FuzzNotes: whatever the file has, the next process reads what this one notes.
func FuzzNotes(f *testing.F) {
	f.Add([]byte(`{"ShortRuns": 3, "Duties": [{"Begun": 9, "InVain": -1}], "Absent": {"7": 1}}`), true)
	f.Add([]byte(`{"Absent": null, "Room": []}`), true)
	f.Add([]byte(`{"Defined": {"Early": [3, 1, 1], "Late": [2]}}`), true)
	f.Add(bytes.Repeat([]byte(" "), blockSize), false)
	f.Fuzz(func(t *testing.T, content []byte, hasChecksum bool) {
		if hasChecksum {
			content = frame(content)
		}
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, disk.NotesName), content, 0o600); err != nil {
			t.Fatal(err)
		}
		b := Open(dir, inPlace)
		b.Begin(Files, time.Hour)
		b.BeginRun([]string{"early"})
		b.NoteDeclared([]string{"early"}, []string{"late"})
		b.Edit(func(n *Notes) { n.ShortRuns = 7 })
		if next := Open(dir, inPlace); !next.HadJob("early") || !next.HadJob("late") {
			t.Errorf("the next process has %v", next.notes.Defined)
		}
		if got := shortRunsIn(dir); got != 7 {
			t.Errorf("got %d", got)
		}
	})
}
