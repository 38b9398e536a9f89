package chronos_test

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// A service declares all of its jobs at every start. The next release has no job "cleanup"
// any more, and another schedule for "invoices".
func ExampleScheduler_Declare() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // a service has a Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()

	jobs := []chronos.Job{
		{ID: "invoices", Handler: "invoices", Schedule: chronos.Cron("0 6 * * *")},
		{ID: "cleanup", Handler: "cleanup", Schedule: chronos.Every(24 * time.Hour)},
	}
	declared, err := s.Declare(ctx, "billing", jobs)
	if err != nil {
		panic(err)
	}
	fmt.Println(declared)

	jobs = []chronos.Job{{ID: "invoices", Handler: "invoices", Schedule: chronos.Cron("30 6 * * *")}}
	declared, err = s.Declare(ctx, "billing", jobs)
	if err != nil {
		panic(err)
	}
	fmt.Println(declared)
	// Output:
	// 2 added, 0 changed, 0 removed, 0 unchanged
	// 0 added, 1 changed, 1 removed, 0 unchanged
}

// build is the number of the program's build, set by its linker.
var build uint64 = 1842

// In a cluster, nodes of two releases run side by side during a deployment. With a
// revision, the newer release's jobs stay when a node of the older one restarts.
func ExampleScheduler_DeclareWith() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // a node has Options.Cluster
	if err != nil {
		panic(err)
	}
	defer s.Close()

	jobs := []chronos.Job{{ID: "invoices", Handler: "invoices", Schedule: chronos.Cron("0 6 * * *")}}
	declared, err := s.DeclareWith(ctx, "billing", jobs, chronos.DeclareOptions{Revision: build})
	if err != nil {
		panic(err)
	}
	fmt.Println(declared)
	// Output: 1 added, 0 changed, 0 removed, 0 unchanged
}
