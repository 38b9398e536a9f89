package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// The first mail waits an hour for its retry, and the second does not wait for it.
func ExampleDefine_parallel() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	send := func(_ context.Context, _ chronos.Execution, to string) error {
		if to == "full@example.com" {
			return chronos.RetryAfter(time.Hour, errors.New("mailbox is full"))
		}
		fmt.Println("sent to", to)
		return nil
	}

	mail := chronos.Define(s, chronos.Job{ID: "mail", Parallel: 20, Retry: chronos.Retry{MaxAttempts: 10}}, send)
	stored, err := mail.TriggerAll(ctx, []string{"full@example.com", "shop@example.com"}, nil)
	runUntilEnded(s, err, stored[1:]...)
	// Output: sent to shop@example.com
}

func ExampleScheduler_RetryNow() {
	ctx := context.Background()
	s := openWith(chronos.Job{ID: "mail", Handler: "mail", Retry: chronos.Retry{MaxAttempts: 10}}, func(_ context.Context, x chronos.Execution) error {
		if x.Attempt == 1 {
			return chronos.RetryAfter(time.Hour, errors.New("the provider is down"))
		}
		return nil
	})
	defer s.Close()
	go s.Run(ctx)

	x, err := s.Trigger(ctx, "mail", chronos.TriggerRequest{})
	for ; err == nil && x.Stage != chronos.StageRetrying; time.Sleep(time.Millisecond) {
		x, err = s.Execution(ctx, x.ID)
	}
	// The outage is over.
	n, err := s.RetryNow(ctx, chronos.Query{Job: "mail"})
	if err != nil {
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID)
	fmt.Println(n, x.Status, x.Attempt, err)
	// Output: 1 succeeded 2 <nil>
}

func ExampleScheduler_PauseGroup() {
	ctx := context.Background()
	s := openWith(chronos.Job{ID: "sync", Handler: "sync"}, printPayload)
	defer s.Close()

	if err := s.PauseGroup(ctx, "sync", "tenant-7", "its server is moving"); err != nil {
		panic(err)
	}
	stored, err := s.TriggerAll(ctx, "sync", []chronos.TriggerRequest{{Group: "tenant-7", Payload: []byte("first")}, {Group: "tenant-8", Payload: []byte("second")}})
	runUntilEnded(s, err, stored[1:]...)
	// Output: tenant-8: second
}

func ExampleScheduler_ResumeGroup() {
	ctx := context.Background()
	s := openWith(chronos.Job{ID: "sync", Handler: "sync"}, printPayload)
	defer s.Close()

	if err := s.PauseGroup(ctx, "sync", "tenant-7", "its server is moving"); err != nil {
		panic(err)
	}
	x, err := s.Trigger(ctx, "sync", chronos.TriggerRequest{Group: "tenant-7", Payload: []byte("contacts")})
	fmt.Println(x.Waiting, err)
	runUntilEnded(s, s.ResumeGroup(ctx, "sync", "tenant-7"), x)
	// Output:
	// paused <nil>
	// tenant-7: contacts
}

// The withdrawal waits until the deposit is repaired.
func ExampleScheduler_PausedGroups() {
	ctx := context.Background()
	s := openWith(chronos.Job{ID: "book", Handler: "book", PauseGroupOnFailure: true}, func(ctx context.Context, x chronos.Execution) error {
		if string(x.Payload) == "deposit 50" && x.Attempt == 1 {
			return errors.New("the bank is down")
		}
		return printPayload(ctx, x)
	})
	defer s.Close()
	go s.Run(ctx)

	stored, err := s.TriggerAll(ctx, "book", []chronos.TriggerRequest{
		{Group: "account-1", Payload: []byte("deposit 50")},
		{Group: "account-1", Payload: []byte("withdraw 20")},
	})
	if err != nil {
		panic(err)
	}
	if _, err := s.Wait(ctx, stored[0].ID); err != nil {
		panic(err)
	}
	for paused, err := range s.PausedGroups(ctx, "book") {
		if err != nil {
			panic(err)
		}
		fmt.Println(paused.Group, "is paused by", paused.PausedBy)
		if _, err := s.Redrive(ctx, paused.Failed); err != nil {
			panic(err)
		}
	}
	if _, err := s.Wait(ctx, stored[1].ID); err != nil {
		panic(err)
	}
	// Output:
	// account-1 is paused by chronos
	// account-1: deposit 50
	// account-1: withdraw 20
}

func ExampleScheduler_CancelGroup() {
	ctx := context.Background()
	s := openWith(chronos.Job{ID: "remind", Handler: "remind"}, printPayload)
	defer s.Close()

	tomorrow := time.Now().AddDate(0, 0, 1)
	if _, err := s.TriggerAll(ctx, "remind", []chronos.TriggerRequest{{Group: "order-7", At: tomorrow}, {Group: "order-8", At: tomorrow}}); err != nil {
		panic(err)
	}
	fmt.Println(s.CancelGroup(ctx, "remind", "order-7"))
	_, err := s.CancelGroup(ctx, "remind", "")
	fmt.Println(errors.Is(err, chronos.ErrInvalid))
	// Output:
	// 1 <nil>
	// true
}

func ExampleTypedJob_Cancel() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	remind := chronos.Define(s, chronos.Job{ID: "remind"}, func(context.Context, chronos.Execution, string) error { return nil })
	if _, err := remind.Trigger(ctx, "see you soon", chronos.TriggerRequest{Group: "order-7", At: time.Now().AddDate(0, 0, 1)}); err != nil {
		panic(err)
	}
	fmt.Println(remind.Cancel(ctx, "order-7"))
	// Output: 1 <nil>
}
