package store

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOpenTwice(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	jobs(t, s, 0, 1)
	synctest.Test(t, func(t *testing.T) {
		if _, err := Open(Options{Dir: dir}); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), "this process") {
			t.Fatal(err)
		}
	})
	jobs(t, s, 1, 1)
	closeStore(t, s)
	if s = open(t, Options{Dir: dir}); s.Unclean() || s.Applied().Records != 2 {
		t.Fatal("the second Open has disturbed the first")
	}
}

// TestDay: a store that is open for a day costs next to nothing.
func TestDay(t *testing.T) {
	for _, memory := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir := fastDir(t)
			s, err := Open(Options{Dir: dir, InMemory: memory, NoCompaction: true})
			if err != nil {
				t.Fatal(err)
			}
			for range 24 {
				time.Sleep(time.Hour)
				jobs(t, s, 0, 10)
			}
			closeStore(t, s)
		})
	}
}
