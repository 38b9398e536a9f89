package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
)

// Note is a push notification.
type Note struct{ Device, Text string }

func definePush(s *chronos.Scheduler, sendAll func(context.Context, []Note) ([]error, error)) *chronos.TypedJob[Note] {
	job := chronos.Job{ID: "push", Concurrency: chronos.Concurrency{Key: "provider", Rate: 10}} // ten calls a minute
	push := chronos.BatchQueue(s, job, func(ctx context.Context, items []*chronos.Item[Note]) error {
		var notes []Note
		for _, item := range items {
			notes = append(notes, item.Payload)
		}
		refusals, err := sendAll(ctx, notes) // for each note, nil or an error
		if err != nil {
			return err // fails all items
		}
		for i, refusal := range refusals {
			items[i].Fail(refusal) // fails only this one
		}
		return nil
	})
	return push
}

func ExampleBatchQueue() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	push := definePush(s, func(_ context.Context, notes []Note) ([]error, error) {
		fmt.Println("one request with", len(notes), "notes")
		stop() // so that the example ends without a signal
		return nil, nil
	})
	if _, err := push.TriggerAll(ctx, make([]Note, 100), nil); err != nil {
		panic(err)
	}
	if err := s.Run(ctx); err != nil {
		panic(err)
	}
	// Output: one request with 100 notes
}

func ExampleItem_Fail() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()

	job := chronos.Job{ID: "push", Batch: chronos.Batch{Size: 2}}
	push := chronos.BatchQueue(s, job, func(_ context.Context, items []*chronos.Item[Note]) error {
		for _, item := range items {
			if item.Payload.Device == "" {
				item.Fail(chronos.Permanent(errors.New("no such device")))
			}
		}
		return nil
	})
	notes, err := push.TriggerAll(ctx, []Note{{Device: "phone"}, {}}, nil)
	if err != nil {
		panic(err)
	}
	go s.Run(ctx)
	for _, note := range notes {
		x, err := s.Wait(ctx, note.ID)
		fmt.Println(x.Status, err)
	}
	// Output:
	// succeeded <nil>
	// failed <nil>
}

func enqueueDigests(ctx context.Context, s *chronos.Scheduler, sendDigest func(context.Context, []*chronos.Item[Note]) error, note Note, id string) error {
	job := chronos.Job{ID: "digest", Batch: chronos.Batch{Size: 50, Wait: time.Hour, ByGroup: true}}
	digest := chronos.BatchQueue(s, job, sendDigest)
	_, err := digest.Trigger(ctx, note, chronos.TriggerRequest{Group: "customer/" + id})
	return err
}
