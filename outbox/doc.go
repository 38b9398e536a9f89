// Package outbox enqueues in a transaction of your own database: the item exists if the transaction commits, and only
// then. It works with PostgreSQL, MySQL, MariaDB and SQLite, through database/sql.
//
//	box, err := outbox.New(ctx, db, outbox.Options{Dialect: outbox.PostgreSQL})
//	go box.Run(ctx, s) // in each process that has a scheduler
//
//	mail := outbox.For[Mail](box, "mail") // needs no scheduler
//	err = mail.Enqueue(ctx, tx, m)
//
// Enqueue writes a row into a table, and [TypedJob.Trigger] does so with options. Run is the relay: it turns each committed
// row into one item, and deletes the row. So a web tier can enqueue while all workers are down.
// In a transaction, [TypedJob.Cancel] cancels a group, and [TypedJob.Signal] signals a workflow. [Outbox.Backlog] tells a health
// check what waits.
//
// The [manual] says what happens if a row cannot become an item, and where "exactly one" ends.
//
// [manual]: https://github.com/chronos-go/chronos/blob/main/docs/outbox.md
package outbox
