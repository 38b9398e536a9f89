// Package notable owns the audit log: it decides which changes are notable, and writes their records. It must not know
// queues, budgets, sessions or feature levels. It writes no other record, and reads only one: that of a job which is
// being deleted. Like the state machine, it uses no clock, randomness, logging or map order.
//
// Notable changes are what a person looks through after trouble has begun. They get their records in four ways:
//
//   - Each command of a bulk action names that action, and counts in its record.
//   - A call for one job, group or execution joins a series of such calls by the same actor, or begins a series.
//   - A node that starts a release joins the deployment of that release, or begins a deployment.
//   - A node that has recovered its cluster from a lost majority says so.
//
// Each kind has a limit of its own, so that a program which pauses groups all day pushes out no deployment.
package notable

import "github.com/chronos-go/chronos/store"

// Writer writes the audit log. Its fields are all that it knows of the log entry that is being applied. They can
// change with each command, so make a new Writer for each call.
type Writer struct {
	Tx      *store.Tx
	Unsaved *Unsaved // the same for all commands of the entry
	Index   uint64   // of the entry
	Now     int64    // the proposer's clock, in Unix nanoseconds

	CountsSingleCalls bool // calls for one job, group or execution are notable
	HasLastWord       bool // the newest record about a thing says what was last done to it
	Restoring         bool // a backup is being restored
}

// Unsaved holds what a log entry has counted in memory, until [Writer.SaveBulkAction] writes it. An entry begins with
// the zero value.
type Unsaved struct {
	bulkAction *store.Notable // the bulk action that was counted last
}
