// Package steps owns the steps, sleeps and waits of one attempt: their names, results and stored errors, and what they make of the
// attempt's end. It must not know jobs, other executions, or how a checkpoint reaches the log, and it asks the scheduler
// only for what Node and Attempt list. The comments of chronos.Step and chronos.Sleep have the rules that users see.
//
// All steps of an execution are in its checkpoint: list.go keeps them in memory, and save.go writes them.
//
// A step can fail with an error of this package, so the names of its error types are stored (package storederr). Do not
// rename them.
package steps

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/chronos-go/chronos/store"
)

// Node is all that a Runner may ask of its node. Many attempts share one Node, so that an attempt allocates nothing for
// it. Each ctx is Attempt.Context, which tells the node which attempt asks.
type Node struct {
	// Now returns the time on the scheduler's clock.
	Now func() time.Time
	// Save returns when data is on disk in the execution's checkpoint, unless one with a higher number is there. With offset
	// 0, data replaces the checkpoint. Otherwise it is appended to one of that size, or Save returns ErrConflict.
	Save func(ctx context.Context, number uint64, offset int, data []byte) error
	// SleepUntil returns the error with which the attempt lets its execution sleep.
	SleepUntil func(ctx context.Context, sleep *store.Step) error
	// NoteKept notes the steps that have given the handler their errors from before the redrive.
	NoteKept func(ctx context.Context, names []string)
	// NoteLate notes that a step is stored whose function has returned nil after the attempt's context had ended.
	NoteLate func(ctx context.Context, name string)

	// Invalid makes a *chronos.FieldError.
	Invalid func(field, format string, args ...any) error
	// CheckText returns such an error for a text that is too long, or not fit to be shown.
	CheckText func(field, text string, limit int) error
	// Undecodable marks an error about stored data that this node cannot read.
	Undecodable func(error) error
	// MayDecline reports whether an error has that mark, and the attempt may go to another node for it.
	MayDecline func(ctx context.Context, err error) bool
}

// Attempt is all that a Runner knows of its attempt.
type Attempt struct {
	Context    context.Context // as the handler gets it
	Number     int32
	Checkpoint *store.Checkpoint // of an earlier attempt, nil if there is none
	Redrive    store.LastRedrive
	WokenFrom  int64 // the end of the sleep from which the attempt continues, 0 if there is none
}

// Runner runs the steps and sleeps of one attempt. Set Node and Attempt before the handler begins. When it has returned,
// call EndWith, and then Result. The handler may use the Runner from several goroutines.
type Runner struct {
	Node    *Node
	Attempt Attempt

	mu           sync.Mutex
	saved        *store.Steps         // nil until the attempt begins a step. It keeps those that this release does not call
	size         int                  // of saved, when it is encoded
	changes      []*store.StepChange  // of saved, since the last save has begun
	open, newest *save                // the save that will have these changes, if any; and the last of all
	saves        uint64               // how many have begun
	stored       int                  // the size of the checkpoint after the last save; 0 if the next must replace it
	byName       map[string]*stepCall // the saved steps, and those that run
	failed       []*stepError         // the stored errors that the handler has got
	failing      []*failingStep       // the steps whose newest calls have failed, by their first failures
	failingNamed map[string]*failingStep
	lastResult   int      // how many steps and sleeps had begun when the newest step that has given a result began
	kept         []string // the names of those that are from before the last redrive
	inVain       []bool   // for each step and sleep that the attempt has begun, whether it has failed for good
	checkpointed bool     // the attempt has called Checkpoint
	stop         error    // why the attempt runs no further step, and does not succeed
}

// now returns the time as a step stores it.
func (r *Runner) now() int64 { return r.Node.Now().UnixNano() }

// stopWith keeps the attempt from running further steps, unless err is nil. It returns the first such error.
func (r *Runner) stopWith(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop = cmp.Or(r.stop, err)
	return r.stop
}
