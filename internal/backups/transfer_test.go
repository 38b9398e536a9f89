package backups

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/backup"
)

// rudeStore's Put does what a test says, without regard to its context.
type rudeStore struct {
	backup.Store
	put func()
}

func (s rudeStore) Put(context.Context, string, io.Reader) error {
	s.put()
	return nil
}

// TestRudeStore: a store that hangs, panics or does not read fails the backup, and nothing else.
func TestRudeStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		for name, rude := range map[string]func(){"hangs": func() { <-release }, "panics": func() { panic("boom") }, "does not read": func() {}} {
			err := put(t.Context(), rudeStore{put: rude}, "name", func(w io.Writer) error {
				_, err := w.Write([]byte("content"))
				return err
			})
			if err == nil || errors.Is(err, errStalled) != (name == "hangs") {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// slowStore has an endless file, which it reads in pieces with a pause before each but the first.
type slowStore struct {
	backup.Store
	ctx    context.Context
	pause  time.Duration
	reads  int
	closed bool
}

func (s *slowStore) Open(ctx context.Context, _ string) (io.ReadCloser, error) {
	s.ctx = ctx
	return s, nil
}

func (s *slowStore) Read([]byte) (int, error) {
	if s.reads++; s.reads == 1 || s.pause == 0 {
		return 1, nil
	}
	select {
	case <-time.After(s.pause):
		return 1, nil
	case <-s.ctx.Done():
		return 0, s.ctx.Err()
	}
}

func (s *slowStore) Close() error {
	s.closed = true
	return nil
}

// A transfer may take any time while it makes progress. When its reader gives up, it ends at once, and with
// the error of the reader.
func TestSlowTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for pause, want := range map[time.Duration]error{0: errBoom, stallLimit - time.Second: errBoom, stallLimit + time.Second: errStalled} {
			s := &slowStore{pause: pause}
			var gaveUp time.Time
			err := Read(t.Context(), s, "name", func(r io.Reader) error {
				_, _ = io.ReadFull(r, make([]byte, 5))
				gaveUp = time.Now()
				return errBoom
			})
			if !errors.Is(err, want) || !s.closed || time.Since(gaveUp) > 0 {
				t.Errorf("with pauses of %v: %v, %v after the reader; closed: %t", pause, err, time.Since(gaveUp), s.closed)
			}
		}
	})
}
