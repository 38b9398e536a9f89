package backup_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

func ExampleDir() {
	volume, err := os.MkdirTemp("", "backups") // in a program, one that outlives the machine
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(volume)
	// Create the subdirectory once, by hand: its absence then reveals a volume that is not mounted.
	dir := filepath.Join(volume, "chronos")
	if err := os.Mkdir(dir, 0o700); err != nil {
		panic(err)
	}
	s, err := chronos.New(chronos.Options{InMemory: true, Backups: &chronos.Backups{Store: backup.Dir(dir)}})
	if err != nil {
		panic(err)
	}
	if _, err := s.Put(context.Background(), chronos.Job{ID: "report", Handler: "report"}); err != nil {
		panic(err)
	}
	if err := s.Close(); err != nil { // writes a last backup
		panic(err)
	}
	fmt.Println("there is a backup:", !s.Status().Backup.Newest.IsZero())
	// Output: there is a backup: true
}
