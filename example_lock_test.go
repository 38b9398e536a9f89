package chronos_test

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos"
)

// Work that one process of the cluster does at a time, until it loses the lock.
func ExampleScheduler_Lock() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	ctx := context.Background()
	lock, err := s.Lock(ctx, "billing/leader") // waits until it is free
	if err != nil {
		panic(err)
	}
	fmt.Println("leading", lock.Name(), lock.Context().Err())
	_, err = s.TryLock(ctx, "billing/leader")
	fmt.Println(err)
	if err := lock.Unlock(ctx); err != nil {
		panic(err)
	} // the work must end when lock.Context() does
	fmt.Println(lock.Context().Err())
	// Output:
	// leading billing/leader <nil>
	// chronos: conflict: lock "billing/leader" is held by node "local"
	// context canceled
}
