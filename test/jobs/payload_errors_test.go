package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

type birthday struct{ Born time.Time }

// A writeOnlyBirthday is stored in a form that it cannot read.
type writeOnlyBirthday birthday

func (writeOnlyBirthday) MarshalJSON() ([]byte, error) { return []byte(`{"Born":"secret"}`), nil }

type unwritable struct{ Born json.Number }

// Reading an error needs no right to payloads.
func TestErrorsQuoteNoPayload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := rig.New(t, chronos.Options{InMemory: true})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		ctx, stop := context.WithCancel(t.Context())
		read := func(context.Context, chronos.Execution, birthday) error { return nil }
		chronos.Define(s, chronos.Job{ID: "define"}, read)
		next := chronos.Queue(s, "next", func(context.Context, unwritable) error { return nil })
		handlers := map[string]chronos.Handler{
			"json":    chronos.JSON(read),
			"enqueue": func(ctx context.Context, _ chronos.Execution) error { return next.Enqueue(ctx, unwritable{"secret"}) },
			"encode-step": func(ctx context.Context, _ chronos.Execution) error {
				_, err := chronos.Step(ctx, "a", func(context.Context) (unwritable, error) { return unwritable{"secret"}, nil })
				return err
			},
			"decode-step": func(ctx context.Context, _ chronos.Execution) error {
				_, err := chronos.Step(ctx, "a", func(context.Context) (b writeOnlyBirthday, _ error) { return b, nil })
				return err
			},
		}
		for id, h := range handlers {
			_, err := s.Put(ctx, chronos.Job{ID: id, Handler: id})
			if err := errors.Join(err, s.Handle(id, h)); err != nil {
				t.Fatal(err)
			}
		}
		done := make(chan error)
		go func() { done <- s.Run(ctx) }()
		time.Sleep(time.Second)
		for _, id := range []string{"define", "json", "enqueue", "encode-step", "decode-step"} {
			x, err := s.Trigger(ctx, id, chronos.TriggerRequest{Payload: []byte(`{"Born":"secret"}`)})
			if err == nil {
				x, err = s.Wait(ctx, x.ID)
			}
			if err != nil || strings.Contains(x.Error, "secret") || !strings.Contains(x.Error, "field Born of type") {
				t.Errorf("%s: %q, %v", id, x.Error, err)
			}
		}
		stop()
		<-done
	})
}
