package outbox_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/outbox"
)

// These examples need a driver, which this module does not have. The module examples/outbox runs the same calls.

type Mail struct{ To, Subject string }

var (
	db  *sql.DB            // from sql.Open
	s   *chronos.Scheduler // from chronos.New
	box *outbox.Outbox     // from outbox.New
)

func ExampleNew() {
	start := func(ctx context.Context) error {
		box, err := outbox.New(ctx, db, outbox.Options{Dialect: outbox.PostgreSQL})
		if err != nil {
			return err
		}
		go box.Run(ctx, s) // in each process that has a scheduler
		return s.Run(ctx)
	}
	fmt.Println(start(context.Background()))
}

func ExampleFor() {
	signUp := func(ctx context.Context, id string, m Mail) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, `INSERT INTO customers (id) VALUES ($1)`, id); err != nil {
			return err
		}
		mail := outbox.For[Mail](box, "mail") // the job of chronos.Define; it needs no scheduler here
		if err := mail.Trigger(ctx, tx, m, chronos.TriggerRequest{Group: "customer/" + id}); err != nil {
			return err
		}
		return tx.Commit()
	}
	fmt.Println(signUp(context.Background(), "4711", Mail{To: "ada@example.com", Subject: "Welcome"}))
}

func ExampleTypedJob_Enqueue() {
	signUp := func(ctx context.Context, id string, m Mail) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, `INSERT INTO customers (id) VALUES ($1)`, id); err != nil {
			return err
		}
		mail := outbox.For[Mail](box, "mail") // the job of chronos.Queue(s, "mail", sendMail)
		if err := mail.Enqueue(ctx, tx, m); err != nil {
			return err
		}
		return tx.Commit()
	}
	fmt.Println(signUp(context.Background(), "4711", Mail{To: "ada@example.com", Subject: "Welcome"}))
}

// The transaction that removes a customer enqueues the erasure, which also deletes their waiting rows.
func ExampleOutbox_Trigger() {
	erase := chronos.Job{ID: "erase", Retry: chronos.Retry{MaxAttempts: 20}}
	chronos.Define(s, erase, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
		_, err := s.Erase(ctx, x.Group)
		return err
	})

	remove := func(ctx context.Context, id string) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, `DELETE FROM customers WHERE id = $1`, id); err != nil {
			return err
		}
		if err := box.Trigger(ctx, tx, "erase", chronos.TriggerRequest{Group: "customer/" + id}); err != nil {
			return err
		}
		return tx.Commit()
	}
	fmt.Println(remove(context.Background(), "4711"))
}

// A paid order needs no reminder.
func ExampleTypedJob_Cancel() {
	pay := func(ctx context.Context, id string) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, `UPDATE orders SET paid = true WHERE id = $1`, id); err != nil {
			return err
		}
		remind := outbox.For[Mail](box, "remind")
		if err := remind.Cancel(ctx, tx, "order/"+id); err != nil {
			return err
		}
		return tx.Commit()
	}
	fmt.Println(pay(context.Background(), "17"))
}

// The workflow of an order learns of its payment if that commits.
func ExampleTypedJob_Signal() {
	type Order struct{ Article string }
	type Payment struct{ Cents int }
	pay := func(ctx context.Context, id string, payment Payment) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, `INSERT INTO payments (order_id, cents) VALUES ($1, $2)`, id, payment.Cents); err != nil {
			return err
		}
		// The job's handler calls chronos.Await[Payment](ctx, "paid", 15*time.Minute).
		orders := outbox.For[Order](box, "orders")
		if err := orders.Signal(ctx, tx, "order/"+id, "paid", payment); err != nil {
			return err
		}
		return tx.Commit()
	}
	fmt.Println(pay(context.Background(), "17", Payment{Cents: 1999}))
}

func ExampleOutbox_Backlog() {
	check := func(ctx context.Context) error {
		backlog, err := box.Backlog(ctx)
		if err == nil && backlog.Age > 5*time.Minute {
			err = fmt.Errorf("%d rows wait in the outbox, the oldest for %v", backlog.Rows, backlog.Age)
		}
		return err
	}
	fmt.Println(check(context.Background()))
}

func ExampleOptions_Schema() {
	schema, err := outbox.Options{Dialect: outbox.PostgreSQL, Table: "shop.outbox"}.Schema()
	if err != nil {
		fmt.Println(err)
		return
	}
	for line := range strings.Lines(schema) {
		if strings.HasPrefix(line, "CREATE") {
			fmt.Print(line)
		}
	}
	// Output:
	// CREATE TABLE IF NOT EXISTS "shop"."outbox" (
	// CREATE INDEX IF NOT EXISTS outbox_state ON "shop"."outbox" (version, held, id);
	// CREATE INDEX IF NOT EXISTS outbox_group ON "shop"."outbox" (item_group, job, id);
}
