package docs_test

import (
	"context"
	"errors"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// openOneMachine opens a scheduler as the first checklist of docs/deploying.md does.
func openOneMachine(ctx context.Context, dir string, store backup.Store) (*chronos.Scheduler, error) {
	var probes chronos.Probes
	s, err := chronos.NewContext(ctx, chronos.Options{
		Dir:     dir,
		Probes:  &probes,
		Backups: &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{CarryOn: true}, KeepDays: 7},
	})
	return s, err
}

func TestChecklistSurvivesALostDisk(t *testing.T) {
	store := backup.Dir(t.TempDir())
	old, err := openOneMachine(t.Context(), t.TempDir(), store)
	if err != nil {
		t.Fatal(err)
	}
	_, err = old.Put(t.Context(), chronos.Job{ID: "report", Handler: "report"})
	if err := errors.Join(err, old.Close()); err != nil {
		t.Fatal(err)
	}

	s, err := openOneMachine(t.Context(), t.TempDir(), store)
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Get(t.Context(), "report")
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
}
