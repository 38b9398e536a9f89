package chronos

import (
	"bytes"
	"errors"
	"strings"
	"testing"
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
