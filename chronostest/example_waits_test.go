package chronostest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// One order gets its payment in time, and the other does not.
func ExampleKit_AdvanceToEnd_signal() {
	inTest(func(t *testing.T) {
		var orders *chronos.TypedJob[int]
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) {
			orders = chronos.Define(s, chronos.Job{ID: "order"}, func(ctx context.Context, x chronos.Execution, order int) error {
				method, err := chronos.Await[string](ctx, "paid", 15*time.Minute)
				if errors.Is(err, chronos.ErrNoSignal) {
					fmt.Println(order, "is given up after", time.Since(x.Due))
					return nil
				}
				if err != nil {
					return err
				}
				fmt.Println(order, "is paid by", method, "after", time.Since(x.Due))
				return nil
			})
		}})

		if _, err := orders.Trigger(t.Context(), 17, chronos.TriggerRequest{Key: "order/17"}); err != nil {
			t.Fatal(err)
		}
		k.Advance(14 * time.Minute)
		k.AssertLedger("order", "2000-01-01T00:00:00Z trigger pending(signal)")
		if err := orders.Signal(t.Context(), "order/17", "paid", "card"); err != nil {
			t.Fatal(err)
		}
		k.AdvanceToEnd("order")

		late := k.RunNow("order", []byte("18"))
		err := k.Scheduler().Signal(t.Context(), late.ID, "paid", []byte(`"card"`))
		fmt.Println("refund:", errors.Is(err, chronos.ErrConflict))
	})
	// Output:
	// 17 is paid by card after 14m0s
	// 18 is given up after 15m0s
	// refund: true
}

// The parent wakes when its slowest child has ended.
func ExampleKit_RunNow_children() {
	inTest(func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) {
			rows := chronos.Define(s, chronos.Job{ID: "row", Parallel: 3}, func(ctx context.Context, _ chronos.Execution, minutes int) error {
				if minutes == 0 {
					return errors.New("the row is empty")
				}
				return work(ctx, time.Duration(minutes)*time.Minute)
			})
			chronos.Define(s, chronos.Job{ID: "file"}, func(ctx context.Context, x chronos.Execution, minutes []int) error {
				ended, err := rows.AwaitAll(ctx, "rows", minutes, nil)
				if err != nil {
					return err
				}
				fmt.Printf("%+v after %v\n", ended, time.Since(x.Due))
				return nil
			})
		}})
		k.RunNow("file", []byte("[5, 0, 20]"))
	})
	// Output: {Succeeded:2 Failed:1} after 20m0s
}
