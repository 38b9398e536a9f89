package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// withBackups returns a volume with the backups of a service, and an empty directory. The service has had a job
// "report", until somebody deleted it at the time mistake.
func withBackups() (volume, dir string, mistake time.Time) {
	must := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	volume, err := os.MkdirTemp("", "backups")
	must(err)
	must(os.Mkdir(filepath.Join(volume, "chronos"), 0o700))
	production := chronos.Options{InMemory: true, Backups: &chronos.Backups{
		Store: backup.Dir(filepath.Join(volume, "chronos")), Restore: &chronos.RestoreOptions{CarryOn: true}, KeepDays: 7,
	}}
	s, err := chronos.New(production)
	must(err)
	_, err = s.PutAll(ctx, []chronos.Job{{ID: "report", Handler: "report"}, {ID: "mail", Handler: "mail"}})
	must(errors.Join(err, s.Close()))

	s, err = chronos.New(production)
	must(err)
	mistake = time.Now()
	must(errors.Join(s.Delete(ctx, "report"), s.Close()))
	return volume, filepath.Join(volume, "empty"), mistake
}

// Somebody has deleted a job. The service is stopped, and starts again with the state from before that.
func ExampleBackups_goBack() {
	volume, dir, mistake := withBackups()
	defer os.RemoveAll(volume)
	s, err := chronos.New(chronos.Options{Dir: dir, Backups: &chronos.Backups{
		Store:         backup.Dir(filepath.Join(volume, "chronos")),
		Restore:       &chronos.RestoreOptions{CarryOn: true},
		KeepDays:      7,
		RestoreBefore: mistake,
	}})
	if err != nil {
		panic(err)
	}
	job, err := s.Get(context.Background(), "report")
	fmt.Println(job.ID, s.Status().Restored.Backup.Before(mistake), errors.Join(err, s.Close()))
	// Output: report true <nil>
}

// A copy of production runs nothing until somebody resumes a job, and leaves the store alone.
func ExampleBackups_staging() {
	volume, dir, _ := withBackups()
	defer os.RemoveAll(volume)
	s, err := chronos.New(chronos.Options{Dir: dir, Backups: &chronos.Backups{
		Store:    backup.Dir(filepath.Join(volume, "chronos")),
		Restore:  &chronos.RestoreOptions{CarryOn: true, Hold: true},
		ReadOnly: true,
	}})
	if err != nil {
		panic(err)
	}
	resumed, err := s.ResumeAll(context.Background(), nil)
	fmt.Println(resumed, errors.Join(err, s.Close()))
	// Output: 1 <nil>
}
