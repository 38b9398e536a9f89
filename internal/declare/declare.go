// Package declare makes the jobs of an owner those that a program lists: it adds and changes
// jobs, and retires those that are no longer in the list. In a cluster it keeps an older
// release of the program from bringing its jobs back.
package declare

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// OwnerLabel is the label of a job that names its owner.
const OwnerLabel = "chronos.owner"

// OwnerOf returns the owner of a job, "" if it has none.
func OwnerOf(def *store.Definition) string {
	for _, l := range def.GetLabels() {
		if l.Key == OwnerLabel {
			return l.Value
		}
	}
	return ""
}

// Config is what a Declarer needs from its scheduler.
type Config struct {
	Node        string
	Incarnation func() uint64
	Logger      *slog.Logger
	Now         func() time.Time
	View        func(func(*store.Reader) error) error
	Propose     func(context.Context, []*raftfsm.Command) ([]*raftfsm.Result, error)
	ResultError func(*raftfsm.Result) error // returns the error for a result, nil for success
	Commits     *commit.Committer
	DueTimes    *planner.DueTimes
	// Sync returns when this node has applied what was acknowledged before.
	Sync func(context.Context) error
	// Retry repeats a call while there is no leader.
	Retry func(context.Context, func() error) error
	Lock  func(ctx context.Context, name string) (*Lock, error)
	// Delete removes a job that is still at a version. It reports false if another node was
	// faster.
	Delete func(job string, version uint64) (bool, error)
	// Go runs a function that the scheduler waits for when it closes.
	Go      func(func())
	Stopped func() <-chan struct{}
}

// Lock is a lock of the cluster that this node has until Context ends.
type Lock struct {
	Context context.Context
	Unlock  func(context.Context) error
}

// Declarer declares jobs on one node.
type Declarer struct {
	Config
	revisions revisions
	retiring  retiring
}

// New returns a Declarer.
func New(cfg Config) *Declarer { return &Declarer{Config: cfg} }

// List is what an owner declares.
type List struct {
	Owner string
	Jobs  []string       // their IDs
	Index map[string]int // of Jobs
	Actor string
	// Revision is the revision of the program, 0 if it has none.
	Revision uint64

	// BuildPut returns the command that gives a job its definition, nil if the job already has it.
	BuildPut func(ctx context.Context, i int, old planner.StoredJob) (*raftfsm.Command, error)
	// ShouldAdopt decides whether a job of another owner, or of none, becomes this one's; exists is
	// false if it was deleted meanwhile. Nil: only a job without an owner does.
	ShouldAdopt func(ctx context.Context, job string) (adopt, exists bool, err error)
	// ShouldRemove decides whether a job that is no longer declared is removed, and at which
	// version. Nil: it is.
	ShouldRemove func(ctx context.Context, job string) (remove bool, version uint64, err error)

	// These return the errors for jobs that belong to other owners, for a job that another owner has
	// taken meanwhile, and for jobs that could not be put.
	ForeignJobsError func([]Owned) error
	JobTakenError    func(Owned) error
	FailedJobsError  func([]Failure) error
}

// Owned is a job and its owner.
type Owned struct{ Job, Owner string }

// Failure is why a job could not be put.
type Failure struct {
	Index int
	Job   string
	Err   error
}

// Result is what a declaration has done. chronos.Declared has the same fields, and explains
// them.
type Result struct {
	Added, Changed []string
	Removed        []string
	Unchanged      int
	HigherRevision uint64
}

// Declare adds, changes and removes jobs until the stored jobs of the list's owner match the list. A list
// may have a revision, the release number of the program. It is then ignored while a live node has a
// higher one, so that an old release cannot undo an upgrade.
func (d *Declarer) Declare(ctx context.Context, list List) (Result, error) {
	call := d.newDeclaration(list)
	d.revisions.forgetOwner(list.Owner) // the owner's previous list must not be repeated any more
	if list.Revision > 0 {
		return d.declareRevision(ctx, call)
	}
	err := d.Retry(ctx, func() error { return call.apply(ctx) })
	return call.result(err), err
}

// declaration is one call of Declare.
type declaration struct {
	*Declarer
	List
	outcomes []jobOutcome    // of Jobs
	adopted  map[string]bool // as ShouldAdopt has decided
	obsolete []obsolete      // jobs that are no longer declared, by ID
	removed  map[string]bool // of these, whether it is done
}

func (d *Declarer) newDeclaration(list List) *declaration {
	return &declaration{Declarer: d, List: list, outcomes: make([]jobOutcome, len(list.Jobs))}
}

// jobOutcome is what a declaration has done to one job.
type jobOutcome struct {
	change change // by the first look: a later one may see what this call did
	done   bool
	err    error
}

type change uint8

const (
	notNoted change = iota
	unchanged
	added
	changed
)

// obsolete is a job that the owner has declared earlier, at the version that was read.
type obsolete struct {
	id      string
	version uint64
}

// apply makes the stored jobs of an owner those that are declared. After an error it may be called
// again: what was done stays.
func (d *declaration) apply(ctx context.Context) error {
	if err := d.Sync(ctx); err != nil {
		return err
	}
	if err := d.findChanges(ctx); err != nil {
		return err
	}
	if err := d.putJobs(ctx); err != nil {
		return err
	}
	return d.retireObsolete(ctx)
}

// result lists the jobs that a Declare call has added, changed and removed. If the call has failed with
// applyErr, it lists only the changes that are known to be committed.
func (d *declaration) result(applyErr error) (out Result) {
	for i, outcome := range d.outcomes {
		switch id := d.Jobs[i]; {
		case outcome.err != nil || !outcome.done && applyErr != nil: // failed, or not reached
		case outcome.change == added:
			out.Added = append(out.Added, id)
		case outcome.change == changed:
			out.Changed = append(out.Changed, id)
		default:
			out.Unchanged++
		}
	}
	for id, committed := range d.removed {
		if committed || applyErr == nil {
			out.Removed = append(out.Removed, id)
		}
	}
	slices.Sort(out.Removed)
	return out
}
