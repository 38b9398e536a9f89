package chronos_test

import (
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// A program that starts on a full disk frees space before it opens its scheduler.
func Example_fullDisk() {
	options := chronos.Options{InMemory: true}
	deleteOldExports := func() {}
	s, err := chronos.New(options)
	if errors.Is(err, chronos.ErrDiskFull) {
		deleteOldExports()
		s, err = chronos.New(options)
	}
	if err != nil {
		panic(err)
	}
	defer s.Close()
	fmt.Println(s.Status().DiskFull)
	// Output: false
}

// A job that deletes files also starts when the disk is full.
func Example_runOnFullDisk() {
	cleanup := chronos.Job{
		ID: "delete-old-exports", Handler: "delete-old-exports",
		Schedule: chronos.Every(time.Hour), RunOnFullDisk: true,
	}
	fmt.Println(cleanup.ID, cleanup.RunOnFullDisk)
	// Output: delete-old-exports true
}
