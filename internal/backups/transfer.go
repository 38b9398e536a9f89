package backups

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/store"
)

// A Store is the user's code, and may hang, for example on a network volume. So each call runs in a goroutine
// that can be left behind, and reaches the scheduler's state only through a pipe.

const (
	// stallLimit is how long a call of a store may make no progress.
	stallLimit = 2 * time.Minute
	// cleanUpLimit is how long a store has to return after its context has ended.
	cleanUpLimit = 250 * time.Millisecond

	bufferSize = 256 << 10
)

var errStalled = fmt.Errorf("the store has made no progress for %v", stallLimit)

// call runs fn, and waits until it returns, stalls, or ctx ends. fn calls progress to postpone the stall.
func call(ctx context.Context, fn func(ctx context.Context, progress func()) error) error {
	return callWithin(ctx, stallLimit, errStalled, fn)
}

// callWithin runs fn, and waits until it returns or ctx ends. It fails with stalled if fn reports no progress for limit.
func callWithin(ctx context.Context, limit time.Duration, stalled error, fn func(ctx context.Context, progress func()) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(limit, func() { cancel(stalled) })
	defer stall.Stop()
	done := make(chan error, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- fmt.Errorf("the store has panicked: %v", p)
			}
		}()
		done <- fn(ctx, func() { stall.Reset(limit) })
	}()
	select {
	case err := <-done:
		if err != nil {
			return storeError{cmp.Or(context.Cause(ctx), err)}
		}
		return nil
	case <-ctx.Done():
	}
	select {
	case <-done: //nolint:errcheck,nolintlint // the cause of the cancellation is the error to report; only newer linters object
	case <-time.After(cleanUpLimit):
	}
	return storeError{context.Cause(ctx)}
}

// progressReader reports each read.
type progressReader struct {
	r        io.Reader
	progress func()
}

func (p progressReader) Read(b []byte) (int, error) {
	defer p.progress()
	return p.r.Read(b)
}

// putEmpty stores an empty file, such as a lock or an undo.
func putEmpty(ctx context.Context, s backup.Store, name string) error {
	if err := call(ctx, func(ctx context.Context, _ func()) error { return s.Put(ctx, name, strings.NewReader("")) }); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	return nil
}

// put streams what write writes to a file.
func put(ctx context.Context, s backup.Store, name string, write func(io.Writer) error) error {
	r, w := io.Pipe()
	stored := make(chan error, 1)
	go func() {
		err := call(ctx, func(ctx context.Context, progress func()) error {
			return s.Put(ctx, name, progressReader{r, progress})
		})
		r.CloseWithError(cmp.Or(err, errors.New("the store has not read the backup to its end")))
		stored <- err
	}()
	err := write(w)
	w.CloseWithError(err)
	if err = cmp.Or(<-stored, err); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	return nil
}

// Read streams a file to read. If the store fails, Read returns that error and not the one of read, to which
// a transfer that is cut off looks like a damaged backup. See IsDamage.
func Read(ctx context.Context, s backup.Store, name string, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r, w := io.Pipe()
	fetched := make(chan error, 1)
	go func() {
		err := call(ctx, func(ctx context.Context, progress func()) error {
			file, err := s.Open(ctx, name)
			if err != nil {
				return err
			}
			defer file.Close()
			_, err = io.CopyBuffer(w, progressReader{file, progress}, make([]byte, bufferSize))
			return err
		})
		fetched <- err // before read can notice it
		w.CloseWithError(err)
	}()
	err := read(r)
	readEnded := errors.New("nobody reads the backup any more")
	cancel(readEnded)
	r.CloseWithError(readEnded)
	if storeErr := <-fetched; err != nil && storeErr != nil && !errors.Is(storeErr, readEnded) {
		err = storeErr
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	return nil
}

// IsDamage reports whether an error of Read says that the file is damaged, and not that the store failed.
func IsDamage(err error) bool {
	return errors.Is(err, store.ErrCorrupt) || errors.Is(err, backup.ErrDamaged)
}

// verify reads a file back, and checks that it is whole and has the state that its name says.
func verify(ctx context.Context, s backup.Store, f File, throttle func()) error {
	return Read(ctx, s, f.Name, func(r io.Reader) error {
		_, applied, err := store.VerifyBackup(bufio.NewReaderSize(progressReader{r, throttle}, bufferSize))
		if err == nil && applied.GetIndex() != f.index {
			return fmt.Errorf("%w: it has the state after log entry %d", backup.ErrDamaged, applied.GetIndex())
		}
		return err
	})
}

// remove deletes a file.
func remove(ctx context.Context, s backup.Store, name string) error {
	if err := call(ctx, func(ctx context.Context, _ func()) error { return s.Delete(ctx, name) }); err != nil {
		return fmt.Errorf("removing %s: %w", name, err)
	}
	return nil
}
