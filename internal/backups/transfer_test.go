package backups

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"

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
