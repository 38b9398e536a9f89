package agestore_test

import (
	"context"
	"fmt"
	"os"

	"filippo.io/age"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/backup/agestore"
)

func ExampleNew() {
	volume, err := os.MkdirTemp("", "backups")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(volume)
	key, err := age.GenerateHybridIdentity() // in a program, read the file of age-keygen from your secret store
	if err != nil {
		panic(err)
	}
	encrypted, err := agestore.New(backup.Dir(volume), agestore.Config{Identities: key.String()})
	if err != nil {
		panic(err)
	}
	for range 2 { // the second scheduler has the job from the backup of the first
		s, err := chronos.New(chronos.Options{InMemory: true, Backups: &chronos.Backups{Store: encrypted, Restore: &chronos.RestoreOptions{}}})
		if err != nil {
			panic(err)
		}
		_, err = s.Get(context.Background(), "report")
		fmt.Println("has the job:", err == nil)
		if _, err := s.Put(context.Background(), chronos.Job{ID: "report", Handler: "report"}); err != nil {
			panic(err)
		}
		if err := s.Close(); err != nil {
			panic(err)
		}
	}
	// Output:
	// has the job: false
	// has the job: true
}
