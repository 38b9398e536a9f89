package autobackup

import (
	"context"
	"io"
	"sync"

	"github.com/chronos-go/chronos/backup"
)

// A watchedStore notes whether a store has answered any call. That tells a slow store from one whose calls hang, as
// behind a network that drops all packets.
type watchedStore struct {
	store    backup.Store
	once     sync.Once
	answered chan struct{} // closed at the first answer
}

func watch(store backup.Store) *watchedStore {
	return &watchedStore{store: store, answered: make(chan struct{})}
}

// noteReturn notes that a call has returned. An error is an answer, too, unless the caller has given up.
func (w *watchedStore) noteReturn(ctx context.Context) {
	if ctx.Err() == nil {
		w.once.Do(func() { close(w.answered) })
	}
}

func (w *watchedStore) Put(ctx context.Context, name string, r io.Reader) error {
	defer w.noteReturn(ctx)
	return w.store.Put(ctx, name, r)
}

func (w *watchedStore) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	defer w.noteReturn(ctx)
	return w.store.Open(ctx, name)
}

func (w *watchedStore) List(ctx context.Context) ([]string, error) {
	defer w.noteReturn(ctx)
	return w.store.List(ctx)
}

func (w *watchedStore) Delete(ctx context.Context, name string) error {
	defer w.noteReturn(ctx)
	return w.store.Delete(ctx, name)
}
