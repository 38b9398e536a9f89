package chronos

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/store"
)

// TestRestoreAfterAnotherNodesJobs: if another node puts jobs while a backup is read, Restore says how
// to start again.
func TestRestoreAfterAnotherNodesJobs(t *testing.T) {
	s, err := New(Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var saved bytes.Buffer
	if err := s.Backup(t.Context(), &saved); err != nil {
		t.Fatal(err)
	}
	putFirst := readerFunc(func(p []byte) (int, error) {
		if _, err := s.Put(t.Context(), Job{ID: "a", Handler: "a"}); err != nil {
			return 0, err
		}
		return saved.Read(p)
	})
	if err := s.Restore(t.Context(), putFirst); !errors.Is(err, ErrConflict) || !strings.Contains(err.Error(), "start again, with new directories") {
		t.Errorf("loading a backup next to a job: %v", err)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// TestRestoreBringsItsIndex: the query index is complete when Restore returns, after a few log entries.
func TestRestoreBringsItsIndex(t *testing.T) {
	t.Parallel()
	open := func() *Scheduler {
		s, err := New(Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	jobs := make([]Job, 2_500)
	for i := range jobs {
		jobs[i] = Job{ID: fmt.Sprint("job-", i), Handler: "h"}
	}
	var saved bytes.Buffer
	old, s := open(), open()
	_, err := old.PutAll(t.Context(), jobs)
	if err := errors.Join(err, old.Backup(t.Context(), &saved), s.Sync(t.Context())); err != nil {
		t.Fatal(err)
	}
	var index *store.QueryIndex
	before := s.Status().AppliedIndex
	err = errors.Join(s.Restore(t.Context(), &saved), s.node.Store().Verify(t.Context()), s.viewStore(func(r *store.Reader) (err error) {
		index, err = r.QueryIndex()
		return err
	}))
	entries := s.Status().AppliedIndex - before
	if err != nil || !index.GetComplete() || index.GetJobs() != uint64(len(jobs)) || entries > 8 {
		t.Errorf("after %d entries the index is %v: %v", entries, index, err)
	}
}
