package chronos_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// declareJobs is called at every start, with a backup only at the first start of a new directory.
func declareJobs(ctx context.Context, s *chronos.Scheduler, path string, jobs []chronos.Job) error {
	if path != "" { // a flag that you set once
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		if err := s.Restore(ctx, f); err != nil {
			return err
		}
	}
	_, err := s.Declare(ctx, "billing", jobs)
	return err
}

// A backup of a working scheduler is loaded into a new one. Nothing that has run before runs again.
func ExampleScheduler_Restore() {
	ctx := context.Background()
	jobs := []chronos.Job{{ID: "invoice", Handler: "invoice"}}
	old, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	if err := declareJobs(ctx, old, "", jobs); err != nil {
		panic(err)
	}
	first, err := old.Trigger(ctx, "invoice", chronos.TriggerRequest{Key: "2026-11"})
	if err != nil {
		panic(err)
	}

	dir, err := os.MkdirTemp("", "backup")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "jobs.backup")
	if err := errors.Join(writeBackup(ctx, old, path), old.Close()); err != nil {
		panic(err)
	}

	s, err := chronos.New(chronos.Options{InMemory: true}) // in a program, with a new directory
	if err != nil {
		panic(err)
	}
	defer s.Close()
	if err := declareJobs(ctx, s, path, jobs); err != nil {
		panic(err)
	}

	again, err := s.Trigger(ctx, "invoice", chronos.TriggerRequest{Key: "2026-11"})
	if err != nil {
		panic(err)
	}
	fmt.Println("the same execution:", again.ID == first.ID)
	fmt.Printf("%s (%s)\n", again.Status, again.Reason)
	// Output:
	// the same execution: true
	// lost (restore)
}

// writeBackup replaces the file at path when the new backup is complete.
func writeBackup(ctx context.Context, s *chronos.Scheduler, path string) error {
	f, err := os.OpenFile(path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(s.Backup(ctx, f), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// A file takes the place of the backup before it only when it is complete and on disk.
func ExampleScheduler_Backup() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	dir, err := os.MkdirTemp("", "backup")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "jobs.backup")
	if err := writeBackup(ctx, s, path); err != nil {
		panic(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		panic(err)
	}
	private := info.Mode().Perm() == 0o600 || runtime.GOOS == "windows" // which has no modes
	fmt.Println(private, info.Size() > 0)
	// Output: true true
}

// A machine is lost with its directory. The next one starts with the same options, and has the queued work.
func ExampleBackups() {
	ctx := context.Background()
	volume, err := os.MkdirTemp("", "backups") // in a program, one that outlives the machine
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(volume)
	// Create the subdirectory once, by hand: its absence then reveals a volume that is not mounted.
	if err := os.Mkdir(filepath.Join(volume, "chronos"), 0o700); err != nil {
		panic(err)
	}
	for _, machine := range []string{"first", "second"} {
		dir, err := os.MkdirTemp("", machine)
		if err != nil {
			panic(err)
		}
		s, err := chronos.New(chronos.Options{Dir: dir, Backups: &chronos.Backups{
			Store:   backup.Dir(filepath.Join(volume, "chronos")),
			Restore: &chronos.RestoreOptions{CarryOn: true},
		}})
		if err != nil {
			panic(err)
		}
		if _, err := s.Declare(ctx, "shop", []chronos.Job{{ID: "mail", Handler: "mail"}}); err != nil {
			panic(err)
		}
		x, err := s.Trigger(ctx, "mail", chronos.TriggerRequest{Key: "order-7", Note: "from the " + machine})
		if err != nil {
			panic(err)
		}
		fmt.Println(x.Status, x.Note)
		if err := errors.Join(s.Close(), os.RemoveAll(dir)); err != nil { // Close writes a last backup
			panic(err)
		}
	}
	// Output:
	// pending from the first
	// pending from the first
}

// Work that was queued in the backup stays queued.
func ExampleScheduler_RestoreWith() {
	ctx := context.Background()
	old, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	if _, err := old.Put(ctx, chronos.Job{ID: "mail", Handler: "mail"}); err != nil {
		panic(err)
	}
	queued, err := old.Trigger(ctx, "mail", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	var file bytes.Buffer
	if err := errors.Join(old.Backup(ctx, &file), old.Close()); err != nil {
		panic(err)
	}

	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	if err := s.RestoreWith(ctx, &file, chronos.RestoreOptions{CarryOn: true}); err != nil {
		panic(err)
	}
	x, err := s.Execution(ctx, queued.ID)
	if err != nil {
		panic(err)
	}
	fmt.Println(x.Status)
	// Output: pending
}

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
		Store: backup.Dir(filepath.Join(volume, "chronos")), Restore: &chronos.RestoreOptions{CarryOn: true},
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
