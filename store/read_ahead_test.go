package store

import (
	"errors"
	"testing"
)

// TestReadAheadEndsAtAnError: an error on either side ends both, and the reading has ended when the call returns.
func TestReadAheadEndsAtAnError(t *testing.T) {
	broken := errors.New("broken")
	for _, readingFails := range []bool{false, true} {
		ended, taken := false, 0
		err := readAhead(2, func(fn func([]byte) error) (err error) {
			defer func() { ended = true }()
			for n := 0; err == nil; n++ {
				if err = fn(nil); readingFails && n == 2 {
					return broken
				}
			}
			return err
		}, func([]byte) error {
			if taken++; readingFails {
				return nil
			}
			return broken
		})
		if !errors.Is(err, broken) || !ended || !readingFails && taken != 1 {
			t.Errorf("reading fails: %t; it has ended: %t; %d blocks were taken: %v", readingFails, ended, taken, err)
		}
	}
}

// A damaged backup must not end the program, and the caller cannot recover from a panic in another goroutine.
func TestReadAheadTakesAPanicForDamage(t *testing.T) {
	if err := readAhead(1, func(func([]byte) error) error { panic("damaged") }, nil); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v", err)
	}
}
