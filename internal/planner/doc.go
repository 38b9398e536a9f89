// Package planner decides, on the leader, which jobs are due. It reads the due index, asks the
// schedule for the next due time, and proposes Fire commands. The state machine decides what they
// change. The planner has no state of its own to lose: it may stop at any moment, and the next one
// finds the same index.
//
// # Look-ahead
//
// Fires are committed shortly before they are due. So at the due time only a timer stands between
// schedule and handler. For a busy job this is not possible, because it may still become free. Such
// a job is put aside until it is free, or until its due time.
//
// # Crowds
//
// What is due within the next seconds is read once, and waits in the lineup. Each pass plans a small part
// of it: the highest priority first, and among equals the jobs that are due again soonest. What exceeds
// the capacity of the nodes is not fired ahead, but at its due time; see surplus.go.
//
// # Misfires
//
// A start that an outage has delayed by more than a second is a misfire, and the job's misfire policy
// decides whether it runs late. One that only waited for its turn runs. However many due times an outage has
// missed, they are recorded in steps of limited size. Between the steps, other jobs are planned.
//
// # Holds
//
// After an outage, timers may wait for the rows of an outbox, but never so long that work is lost; see hold.go.
//
// # Schedules of groups
//
// While a job has many unfinished runs of its groups, passes are short. Otherwise the planner would outrun the
// results, and each run would have to go through a queue.
package planner
