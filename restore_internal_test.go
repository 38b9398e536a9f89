package chronos

import (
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
	if _, err := s.Put(t.Context(), Job{ID: "a", Handler: "a"}); err != nil {
		t.Fatal(err)
	}
	scratch, err := s.openScratch()
	if err != nil {
		t.Fatal(err)
	}
	defer scratch.Close()
	if err := s.load(t.Context(), scratch, 1); !errors.Is(err, ErrConflict) || !strings.Contains(err.Error(), "new directories") {
		t.Errorf("loading a backup next to a job: %v", err)
	} else {
		t.Log(err)
	}
}
