package backups

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/backup"
)

func TestRetry(t *testing.T) {
	for name, c := range map[string]struct {
		err   error
		limit time.Duration
		tries int
	}{
		"the store fails":       {storeError{errBoom}, time.Minute, 7},
		"the start is given up": {storeError{errBoom}, time.Second, 2},
		"a file is damaged":     {storeError{backup.ErrDamaged}, time.Minute, 1},
		"a file is missing":     {storeError{fs.ErrNotExist}, time.Minute, 1},
		"the disk is full":      {errBoom, time.Minute, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.limit)
			defer cancel()
			tries := 0
			err := Retry(ctx, slog.New(slog.DiscardHandler), func() error {
				tries++
				return c.err
			})
			if !errors.Is(err, c.err) || tries != c.tries {
				t.Errorf("%s: %v after %d tries, want %d", name, err, tries, c.tries)
			}
		})
	}
}
