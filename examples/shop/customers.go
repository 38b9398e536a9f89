package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/mail"
	"time"

	"github.com/chronos-go/chronos"
)

// customerRef is the payload of the jobs that are about a customer.
type customerRef struct {
	Customer int64 `json:"customer"`
}

// group returns the group of the customer's items. All jobs use the same name, so that one call of Erase finds
// all items.
func (c customerRef) group() string { return fmt.Sprint("customer/", c.Customer) }

type customer struct {
	email, zone         string
	acted, unsubscribed bool
}

func (p *shop) customer(ctx context.Context, id int64) (c customer, err error) {
	err = p.db.QueryRowContext(ctx, `SELECT email, zone, acted_at IS NOT NULL, EXISTS (SELECT 1 FROM unsubscribed WHERE customer = id)
		FROM customers WHERE id = $1`, id).Scan(&c.email, &c.zone, &c.acted, &c.unsubscribed)
	return c, err
}

// newCustomer is the body of POST /customers.
type newCustomer struct {
	Tenant string `json:"tenant"`
	Email  string `json:"email"`
	Zone   string `json:"zone"`
}

func (p *shop) postCustomer(w http.ResponseWriter, r *http.Request) error {
	c, err := readJSON[newCustomer](r)
	if err != nil {
		return err
	}
	if err := checkTenant(c.Tenant); err != nil {
		return err
	}
	address, err := mail.ParseAddress(c.Email)
	if err != nil {
		return fmt.Errorf("%w: email is no address", errInvalid)
	}
	if _, err := time.LoadLocation(c.Zone); err != nil || digestSchedule(p.digestAt, c.Zone).Err() != nil {
		return fmt.Errorf("%w: zone is no name such as Europe/Berlin", errInvalid)
	}

	ctx := r.Context()
	var ref customerRef
	err = inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		err := tx.QueryRowContext(ctx, `INSERT INTO customers (tenant, email, zone) VALUES ($1, $2, $3) RETURNING id`, c.Tenant, address.Address, c.Zone).Scan(&ref.Customer)
		if err != nil {
			return err
		}
		return errors.Join(enqueue(ctx, tx, jobSignup, ref.group(), ref), enqueue(ctx, tx, jobDrip, ref.group(), ref))
	})
	if err != nil {
		return err
	}
	writeJSON(w, http.StatusCreated, created{ref.Customer})
	return nil
}

// signup books the customer's digest, and sends the welcome mail.
func (p *shop) signup(ctx context.Context, x chronos.Execution, ref customerRef) error {
	c, err := p.customer(ctx, ref.Customer)
	if err != nil {
		return unlessGone(err)
	}
	if err := p.bookDigest(ctx, x, ref); err != nil {
		return err
	}
	return p.mail.send(ctx, fmt.Sprint("welcome/", ref.Customer), message{To: c.email, Subject: "Welcome", Text: "Your account is ready."})
}

func (p *shop) deleteCustomer(w http.ResponseWriter, r *http.Request) error {
	id, err := pathID(r)
	if err != nil {
		return err
	}
	ctx, ref := r.Context(), customerRef{id}
	err = inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		if err := tx.QueryRowContext(ctx, `DELETE FROM customers WHERE id = $1 RETURNING id`, id).Scan(&id); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, `DELETE FROM outbox WHERE item_group = $1`, ref.group()); err != nil {
			return err
		}
		return enqueue(ctx, tx, jobErase, "", ref) // in the customer's group, the item would erase itself
	})
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// erase makes Chronos forget a customer: their schedule, the work that waits, and the history with its errors and logs.
// If a restore brings the data back, the outbox repeats the erasure.
func (p *shop) erase(ctx context.Context, _ chronos.Execution, ref customerRef) error {
	_, err := p.scheduler.Erase(ctx, ref.group())
	return err
}
