// Package testhook lets tests that drive schedulers through the public API set what that API
// deliberately does not offer: snapshots every few entries, a failing disk, a wrong clock.
//
// There is one way in: an unexported field of chronos.Options, which [Of] reaches. What a test sets
// there concerns only the schedulers that are opened with these options.
package testhook

import (
	"reflect"
	"time"

	"github.com/chronos-go/chronos/internal/lockstep"
	"github.com/chronos-go/chronos/raftfsm"
)

// Hooks is what a test changes about one scheduler. The zero value changes nothing.
type Hooks struct {
	// ShareOnFakeClock sets planner.Config.SharesEntries under testing/synctest, too.
	ShareOnFakeClock bool
	// Raft adjusts the configuration of the node, just before it is opened.
	Raft func(*raftfsm.Config)
	// WithNode gets a function that returns the node, once New has opened it.
	WithNode func(node func() *raftfsm.Node)
	// Clock replaces the wall clock.
	Clock *Clock
	// Process makes the scheduler a simulated process.
	Process *Process
	// Order makes the scheduler do the same in each run of a test. It needs a bubble.
	Order *lockstep.Order
	// Declared is called when Run has declared the jobs of Func and Define, or found none.
	Declared func()
	// NeedsNextLevel returns the name of a field for which each call that writes needs the feature level after
	// raftfsm.Level, or "". It keeps the way to the next level tested while no real field needs one.
	NeedsNextLevel func() string
}

// Of returns the hooks in a chronos.Options, for the caller to set. It cannot name that type,
// because package chronos imports this one, and it panics if it gets another.
func Of[Options any](options *Options) *Hooks {
	field := reflect.ValueOf(options).Elem().FieldByName("hooks")
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*Hooks)
}

// A Process is one of several schedulers in a test. It runs on a simulated clock, which moves by
// itself and is never stepped, and what it writes need not outlive the test. So it leaves out what
// a simulated year would be spent with: fsync, compaction, and looking at the clock every second.
type Process struct {
	kill func()
}

// OnKill is for the scheduler: what ends all handlers, and begins no other.
func (p *Process) OnKill(kill func()) { p.kill = kill }

// Kill lets no handler begin any more, and ends the contexts of those that run. It
// returns when they have returned, or are stuck. The rest of a dead process is cut
// off by the test.
func (p *Process) Kill() { p.kill() }

// ReduceBackgroundWork adjusts a node to a steady clock.
func ReduceBackgroundWork(c *raftfsm.Config) {
	c.NoCompaction = true
	c.NoSync = true
	c.SingleTimeout = 24 * time.Hour
}
