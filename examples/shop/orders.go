package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/chronos-go/chronos"
)

// orderRef is the payload of fulfill and confirm.
type orderRef struct {
	Order int64 `json:"order"`
}

// orderKey is the key of an order's item of fulfill, by which its payment finds it.
func orderKey(order int64) string { return fmt.Sprint("order/", order) }

// newOrder is the body of POST /customers/{id}/orders.
type newOrder struct {
	Product  string `json:"product"`
	Quantity int64  `json:"quantity"`
}

func (p *shop) postOrder(w http.ResponseWriter, r *http.Request) error {
	id, err := pathID(r)
	if err != nil {
		return err
	}
	o, err := readJSON[newOrder](r)
	if err != nil {
		return err
	}
	if o.Quantity < 1 {
		return fmt.Errorf("%w: quantity is less than 1", errInvalid)
	}

	ctx, buyer := r.Context(), customerRef{id}
	var ref orderRef
	err = inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		// With the customer's row locked, their orders enter the outbox in the order of their IDs.
		if err := noteAction(ctx, tx, buyer); err != nil {
			return err
		}
		err := tx.QueryRowContext(ctx, `
			INSERT INTO orders (customer, product, quantity)
			SELECT c.id, p.id, $3 FROM customers c JOIN products p ON p.tenant = c.tenant WHERE c.id = $1 AND p.name = $2
			RETURNING id`, id, o.Product, o.Quantity).Scan(&ref.Order)
		if err != nil {
			return err
		}
		return enqueueWithKey(ctx, tx, jobFulfill, buyer.group(), orderKey(ref.Order), ref) // the items of a group run in order
	})
	if err != nil {
		return err
	}
	writeJSON(w, http.StatusCreated, created{ref.Order})
	return nil
}

// fulfill waits for the payment of an order, and takes the order through its steps. The wait holds no goroutine, and a
// payment that comes before it is kept. A retry or a redrive continues at the step that has failed.
func (p *shop) fulfill(ctx context.Context, _ chronos.Execution, ref orderRef) error {
	_, err := chronos.Await[struct{}](ctx, signalPaid, paymentTimeout)
	if errors.Is(err, chronos.ErrNoSignal) {
		return p.expire(ctx, ref.Order)
	}
	if err != nil {
		return err
	}
	steps := []struct {
		name string
		do   func(context.Context, int64) error
	}{{"reserve", p.reserve}, {"ship", p.ship}}
	for _, step := range steps {
		_, err := chronos.Step(ctx, step.name, func(ctx context.Context) (struct{}, error) {
			return struct{}{}, unlessGone(step.do(ctx, ref.Order))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// expire gives up an order that was not paid in time. After a restore, the order may have been shipped meanwhile.
func (p *shop) expire(ctx context.Context, order int64) error {
	_, err := p.db.ExecContext(ctx, `UPDATE orders SET status = 'expired' WHERE id = $1 AND status = 'placed'`, order)
	return err
}

// reserve takes the goods from the stock. If the process dies before Chronos saves the step, reserve runs
// again. It then finds no order with the status "placed", and takes nothing.
func (p *shop) reserve(ctx context.Context, order int64) error {
	return inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		var product, quantity, left int64
		err := tx.QueryRowContext(ctx, `UPDATE orders SET status = 'reserved' WHERE id = $1 AND status = 'placed' RETURNING product, quantity`, order).Scan(&product, &quantity)
		if err != nil {
			return err
		}
		err = tx.QueryRowContext(ctx, `UPDATE products SET stock = stock - $1 WHERE id = $2 AND stock >= $1 RETURNING stock`, quantity, product).Scan(&left)
		if errors.Is(err, sql.ErrNoRows) {
			// A retry would not help. A person has to restock the product, and then redrive the order.
			return chronos.Permanent(fmt.Errorf("order %d wants %d of product %d, which is out of stock", order, quantity, product))
		}
		if err == nil {
			slog.InfoContext(ctx, "shop: reserved", "order", order, "product", product, "left", left)
		}
		return err
	})
}

func (p *shop) ship(ctx context.Context, order int64) error {
	return inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		var buyer customerRef
		err := tx.QueryRowContext(ctx, `UPDATE orders SET status = 'shipped' WHERE id = $1 AND status = 'reserved' RETURNING customer`, order).Scan(&buyer.Customer)
		if err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, `INSERT INTO shipments (order_id) VALUES ($1)`, order); err != nil {
			return err
		}
		return enqueue(ctx, tx, jobConfirm, buyer.group(), orderRef{order})
	})
}

// confirm tells the customer that an order has shipped. It is a job of its own, so that a failing mail server
// delays no shipment.
func (p *shop) confirm(ctx context.Context, _ chronos.Execution, ref orderRef) error {
	m := message{Subject: fmt.Sprintf("Order %d has shipped", ref.Order), Text: "It is on its way."}
	err := p.db.QueryRowContext(ctx, `SELECT c.email FROM orders o JOIN customers c ON c.id = o.customer WHERE o.id = $1`, ref.Order).Scan(&m.To)
	if err != nil {
		return unlessGone(err)
	}
	return p.mail.send(ctx, fmt.Sprint("order/", ref.Order), m)
}
