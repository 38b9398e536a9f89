package lives

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"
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
	for i := range 3 * absentMax {
		b.StaysAbsent(fmt.Sprint(i))
	}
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

func TestAwaitLeavesTimeForTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for deadline, want := range map[time.Duration]time.Duration{time.Hour: patience, 2 * time.Second: time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			began := time.Now()
			Await(ctx, nil)
			cancel()
			if got := time.Since(began); got != want {
				t.Errorf("waited %v of %v", got, deadline)
			}
		}
	})
}
