// Package tally owns the counts and indexes that lists read: the table of kinds, what each kind has done, the steps
// that build the query index, and the index of failures. It must not know when and where anything runs, nor commands,
// budgets or feature levels. It writes no execution, and of a job only the kind. Like the state machine, it uses no
// clock, randomness, logging or map order.
//
// A job has a kind of work: its handler, or its webhook's host. The job's record has the number of that kind, and an
// execution copies the number whenever it enters a state. From these numbers the store derives the counts of each
// kind, and [Observations] records what each kind has done. The table of kinds has a maximum size, which also bounds
// these records.
//
// A state of formats 1 to 5 gets the indexes and kinds that it lacks in steps. The state machine decides when a step
// is made, and gives it a [Limit].
//
// Times and durations are in nanoseconds.
package tally
