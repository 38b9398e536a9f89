package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
)

const (
	signalPaid     = "paid"
	paymentTimeout = 15 * time.Minute // from when the customer's earlier orders are done
)

// paymentRef is the payload of settle. An order has one payment.
type paymentRef struct {
	Order int64 `json:"order"`
}

// postPaid is the webhook of the payment provider, which may call it twice. It leaves the signal to a job, so that it succeeds
// while no worker is up, and so that the outbox repeats a signal that a restore has lost.
func (p *shop) postPaid(w http.ResponseWriter, r *http.Request) error {
	id, err := pathID(r)
	if err != nil {
		return err
	}
	ctx := r.Context()
	err = inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		var buyer customerRef
		if err := tx.QueryRowContext(ctx, `SELECT customer FROM orders WHERE id = $1`, id).Scan(&buyer.Customer); err != nil {
			return err
		}
		return enqueue(ctx, tx, jobSettle, buyer.group(), paymentRef{id})
	})
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// settle passes a payment to the order that waits for it, or refunds it. Either the signal wins or the timeout, so no order
// is both shipped and refunded.
func (p *shop) settle(ctx context.Context, _ chronos.Execution, ref paymentRef) error {
	refusal := p.orders.Signal(ctx, orderKey(ref.Order), signalPaid, nil)
	if refusal != nil && !errors.Is(refusal, chronos.ErrConflict) && !errors.Is(refusal, chronos.ErrNotFound) {
		return refusal
	}
	var status, email string
	err := p.db.QueryRowContext(ctx, `SELECT o.status, c.email FROM orders o JOIN customers c ON c.id = o.customer WHERE o.id = $1`, ref.Order).Scan(&status, &email)
	switch {
	case err != nil:
		return unlessGone(err)
	case status == "expired":
		// The signal has got ErrConflict, unless a restore has made the order wait a second time.
		return p.refund(ctx, ref.Order, email)
	case status == "placed":
		// After a refusal, a retry will know more: the order is still in the outbox, is about to expire, or needs a redrive.
		return refusal
	}
	return nil
}

// refund only tells the customer. A real shop first calls its payment provider, with the same idempotency key.
func (p *shop) refund(ctx context.Context, order int64, email string) error {
	m := message{To: email, Subject: fmt.Sprintf("Order %d is refunded", order), Text: "Your payment came too late."}
	return p.mail.send(ctx, fmt.Sprint("refund/", order), m)
}
