//go:build campaign

package memory

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// workflowsLimit is what the manual promises. It includes the program's own list of payloads.
const workflowsLimit = 256

// It also prints the time for each child, which must not grow with their number.
func TestChildrenOfOneParent(t *testing.T) {
	for _, children := range []int{10_000, 100_000} {
		t.Run(fmt.Sprint(scaled(children)), func(t *testing.T) {
			withinMemory(t, workflowsLimit, t.TempDir, func(dir string) {
				s := open(t, chronos.Options{Dir: dir})
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				var ended chronos.Children
				rows := chronos.Queue(s, "rows", func(context.Context, string) error { return nil })
				files := chronos.Queue(s, "files", func(ctx context.Context, n int) (err error) {
					payloads := make([]string, n)
					for i := range payloads {
						payloads[i] = fmt.Sprintf("%0100d", i)
					}
					if ended, err = rows.AwaitAll(ctx, "rows", payloads, nil); err == nil {
						stop()
					}
					return err
				})
				began := time.Now()
				check(t, files.Enqueue(ctx, scaled(children)))
				check(t, s.Run(ctx))
				if ended.Succeeded != scaled(children) {
					t.Errorf("the children have ended as %+v", ended)
				}
				fmt.Printf("%v for each child, ", time.Since(began)/time.Duration(scaled(children)))
			})
		})
	}
}

func TestWaitingWorkflows(t *testing.T) {
	withinMemory(t, workflowsLimit, t.TempDir, func(dir string) { waitAndSignal(t, dir) })
}

// It needs the right to make a control group.
func TestSmallContainerWorkflows(t *testing.T) {
	inContainer(t, workflowsLimit, func(dir string) { waitAndSignal(t, dir) })
}

// waitAndSignal lets all orders wait at once, also through a restart, and then sends their signals.
func waitAndSignal(t *testing.T, dir string) {
	const callers = 100
	count := int64(scaled(100_000))
	keyOf := func(n int64) string { return fmt.Sprint("order/", n) }
	// run runs the orders until each has had one attempt.
	run := func(send func(*chronos.TypedJob[int64], int64) error) {
		s := open(t, chronos.Options{Dir: dir})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var sent, attempts atomic.Int64
		orders := chronos.Queue(s, "orders", func(ctx context.Context, _ int64) error {
			_, err := chronos.Await[string](ctx, "paid", 24*time.Hour)
			if attempts.Add(1) == count {
				stop()
			}
			return err
		})
		for range callers {
			go func() {
				for n := sent.Add(1); n <= count; n = sent.Add(1) {
					if err := send(orders, n); err != nil {
						t.Error(err)
						stop()
						return
					}
				}
			}()
		}
		check(t, s.Run(ctx))
		check(t, s.Close())
	}
	run(func(orders *chronos.TypedJob[int64], n int64) error {
		_, err := orders.Trigger(t.Context(), n, chronos.TriggerRequest{Key: keyOf(n)})
		return err
	})
	run(func(orders *chronos.TypedJob[int64], n int64) error {
		return orders.Signal(t.Context(), keyOf(n), "paid", fmt.Sprintf("%0100d", n))
	})
	succeeded, err := open(t, chronos.Options{Dir: dir}).CountExecutions(t.Context(), chronos.Query{Stage: chronos.StageSucceeded})
	if err != nil || int64(succeeded) != count {
		t.Errorf("%d orders have succeeded: %v", succeeded, err)
	}
}
