package chronosclient_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/chronosclient"
)

type Payment struct{ Cents int }

func refund(Payment) error { return nil }

// paid is what the webhook of a payment provider calls. The provider repeats its request after an error.
func paid(ctx context.Context, orders *chronosclient.TypedJob[Order], payment Payment) error {
	err := orders.Signal(ctx, "order/17", "paid", payment) // the handler calls chronos.Await[Payment](ctx, "paid", timeout)
	if errors.Is(err, chronosclient.ErrConflict) {
		return refund(payment) // the order has stopped waiting
	}
	return err // ErrNotFound: there is no such item, perhaps not yet
}

func ExampleTypedJob_Signal() {
	c, stop := connect()
	defer stop()

	orders := chronosclient.For[Order](c, "orders")
	fmt.Println(paid(context.Background(), orders, Payment{Cents: 1999}))
	// Output: <nil>
}

func ExampleClient_Signal() {
	c, stop := connect()
	defer stop()

	err := c.Signal(context.Background(), "orders:1", "approved", []byte(`{"by": "ann"}`))
	fmt.Println(err)
	// Output: <nil>
}
