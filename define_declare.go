package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/roster"
	"github.com/chronos-go/chronos/store"
)

// Func and Define register a handler and add a job to one list. This file passes that list to Declare: when Run
// starts, after each later call, and when a job is triggered before Run. Only Run knows that the list is
// complete, and that this process runs them, so only its declarations change and remove jobs.

const (
	defaultOwner = "program"

	// lateLabel marks a job that was defined after Run had begun. At the next start it is missing from the list
	// for a moment. Removing it then would lose its pause, its missed due times and the keys of its triggers.
	lateLabel = "chronos.late"
	// lateGrace is how long after its start Run waits for such jobs.
	lateGrace = time.Minute
	// lateWait is how long a late call waits until its job is declared. Run goes on trying.
	lateWait = 10 * time.Second
	// redeclarePause is the time between two such tries.
	redeclarePause = 5 * time.Second

	// maxDefined is how many calls a program may make. The names of all its handlers are in one record.
	maxDefined = 5_000
)

// A definedJob is one call of Func or Define.
type definedJob struct {
	job     Job
	place   string       // file and line of the call
	mistake error        // in the call itself; fixed once the job is in the list
	entry   roster.Entry // of a call without a mistake

	refusal  error // why the stored state does not allow the job; definitions.mu guards it
	declared atomic.Bool
}

// err returns what is wrong with the call, and where it is.
func (d *definedJob) err() error {
	if err := cmp.Or(d.mistake, d.refusal); err != nil {
		return fmt.Errorf("%s: job %.128q: %w", d.place, d.job.ID, err)
	}
	return nil
}

// definitions are the calls of Func and Define.
type definitions struct {
	declaring chan struct{} // has a value while the list is being declared, so that an older list never comes last
	added     chan struct{} // wakes Run after a late call
	runSince  uint64        // roster.List.Since; declaring guards it
	keeping   sync.Once     // starts keepRoster

	mu          sync.Mutex
	all         []*definedJob
	byID        map[string]*definedJob
	ownerIsUsed bool          // the program has called Declare with Options.Owner
	caughtUp    chan struct{} // closed when Run has dealt with the calls so far; nil unless Run runs
	rosters     *roster.Reader
}

func newDefinitions() *definitions {
	return &definitions{declaring: make(chan struct{}, 1), added: make(chan struct{}, 1), byID: map[string]*definedJob{}}
}

// define adds a job to the list, and registers its handler. While Run runs, it waits until the job is declared.
func (s *Scheduler) define(d *definedJob, h Handler) {
	caughtUp := s.addDefined(d, h)
	if caughtUp == nil {
		return
	}
	select {
	case <-caughtUp:
	case <-time.After(lateWait):
	}
}

// addDefined checks a call and adds it to the list. If it has woken Run, it returns a channel on which to wait.
func (s *Scheduler) addDefined(d *definedJob, h Handler) <-chan struct{} {
	l, job := s.defined, &d.job
	job.Handler = cmp.Or(job.Handler, job.ID)
	d.mistake = cmp.Or(d.mistake, s.checkJob(job))
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) >= maxDefined {
		d.mistake = invalid("Job.ID", "is beyond the %d jobs that Func and Define take; for a job for each customer, Put jobs that share one Handler", maxDefined)
		if len(l.all) > maxDefined { // one report is enough
			return nil
		}
	}
	switch first := l.byID[job.ID]; {
	case first != nil:
		d.mistake = cmp.Or(d.mistake, invalid("Job.ID", "is already defined at %s", first.place))
	case l.ownerIsUsed:
		d.mistake = cmp.Or(d.mistake, sharedOwner("Options.Owner", s.options.Owner))
		fallthrough
	default:
		l.byID[job.ID] = d
	}
	if d.mistake == nil {
		d.mistake = s.register(job.Handler, job.ID, h)
	}
	if l.caughtUp != nil {
		if job.Labels == nil {
			job.Labels = map[string]string{}
		}
		job.Labels[lateLabel] = "true"
	}
	if d.mistake == nil {
		d.entry, d.mistake = s.entryOf(job)
	}
	l.all = append(l.all, d)
	if l.caughtUp == nil {
		return nil
	}
	select {
	case l.added <- struct{}{}:
	default:
	}
	return l.caughtUp
}

// entryOf returns a job as a roster has it.
func (s *Scheduler) entryOf(job *Job) (roster.Entry, error) {
	def, err := job.definitionReplacing(nil)
	if err != nil {
		return roster.Entry{}, err
	}
	def.Labels = withOwner(def.Labels, s.options.Owner)
	return roster.NewEntry(job.ID, def), nil
}

func sharedOwner(field, owner string) error {
	return invalid(field, "%q is the owner of both a Declare and the jobs of Func and Define, which would remove each other; choose another for one of them", owner)
}

// checkOwnerIsFree refuses a Declare that would remove the jobs of Func and Define.
func (s *Scheduler) checkOwnerIsFree(owner string) error {
	if owner != s.options.Owner {
		return nil
	}
	l := s.defined
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) > 0 && !l.ownerIsUsed {
		return sharedOwner("owner", owner)
	}
	l.ownerIsUsed = true
	return nil
}

// split returns the calls that have no mistake, and the others.
func (l *definitions) split() (good, bad []*definedJob) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.all {
		if d.mistake != nil || d.refusal != nil {
			bad = append(bad, d)
		} else {
			good = append(good, d)
		}
	}
	return good, bad
}

func jobsOf(calls []*definedJob) (jobs []Job) {
	for _, d := range calls {
		jobs = append(jobs, d.job)
	}
	return jobs
}

// errorOf joins the mistakes of some calls.
func (l *definitions) errorOf(calls ...*definedJob) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	problems := make([]error, len(calls))
	for i, d := range calls {
		problems[i] = d.err()
	}
	return errors.Join(problems...)
}

// mistakes joins the mistakes of all calls.
func (l *definitions) mistakes() error {
	_, bad := l.split()
	return l.errorOf(bad...)
}

// count returns the number of calls.
func (l *definitions) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.all)
}

// has reports whether a call names a job. One with a mistake counts, so that a typo removes nothing.
func (l *definitions) has(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byID[id] != nil
}

// refuse notes why the stored state does not allow a job.
func (l *definitions) refuse(d *definedJob, why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d.refusal = why
}

// checkDefined finds the calls whose jobs Declare would refuse. Declare itself stops at the first kind of mistake.
func (s *Scheduler) checkDefined(ctx context.Context) error {
	good, _ := s.defined.split()
	jobs := jobsOf(good)
	_, highest := commit.HighestNeed(s.node.Level(), len(jobs), func(i int) commit.Need { return jobs[i].needs() })
	if err := s.commits.AwaitMembers(ctx, highest); err != nil && !errs.IsRefusal(err) {
		return err
	}
	problems := make([]error, len(jobs))
	_, bad := s.checkList(jobs, s.options.Owner)
	for _, j := range bad {
		problems[j.Index] = j.Err
	}
	for i, d := range good {
		switch err := cmp.Or(problems[i], s.commits.CheckMembers(jobs[i].needs()), s.checkOwnerOf(d.job.ID)); {
		case errs.IsRefusal(err):
			s.defined.refuse(d, err)
		case err != nil:
			return err
		}
	}
	return nil
}

// checkOwnerOf refuses a job that has another owner than Options.Owner.
func (s *Scheduler) checkOwnerOf(id string) error {
	old, err := s.readJob(id)
	if owner := ownerOf(old.Job.GetDefinition()); owner != "" && owner != s.options.Owner {
		return fmt.Errorf("%w: it belongs to %q; choose another ID, or make that name Options.Owner", ErrConflict, owner)
	}
	return err
}

// A definePass says which changes one declaration of the list makes.
type definePass struct {
	beginsRun bool
	// puts reports whether a call replaces its stored job, which is nil if there is none. If it is nil, none does.
	puts func(d *definedJob, stored *store.Job, all roster.All) bool
	// removes decides about a stored job of the owner that no node has in its code. If it is nil, all stay.
	removes func(stored Job, all roster.All) bool
	// unless reports whether another declaration has made this one needless, while it waited for its turn.
	unless func() bool
}

// declareDefined declares the jobs that have no mistake. It returns the rosters by which it has decided, nil if there
// was nothing to declare.
func (s *Scheduler) declareDefined(ctx context.Context, pass definePass) (*roster.All, error) {
	l := s.defined
	select {
	case l.declaring <- struct{}{}:
		defer func() { <-l.declaring }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if pass.unless != nil && pass.unless() {
		return nil, nil
	}
	if err := s.checkDefined(ctx); err != nil {
		return nil, err
	}
	good, _ := l.split()
	if len(good) == 0 {
		return nil, nil
	}
	var all roster.All
	err := commit.RetryWhileLeaderless(ctx, func() (err error) {
		all, err = s.publishRoster(ctx, pass.beginsRun)
		return err
	})
	if err != nil {
		return nil, err
	}
	if s.options.Cluster != nil {
		l.keeping.Do(func() { s.background.Go(s.keepRoster) })
	}
	d, err := s.checkDeclaration(ctx, s.options.Owner, jobsOf(good), DeclareOptions{Revision: s.options.Revision, Remove: s.removerOf(pass)})
	if err != nil {
		return nil, err
	}
	d.removesNothing = pass.removes == nil
	d.skips = func(i int, stored *store.Job) bool { return pass.puts == nil || !pass.puts(good[i], stored, all) }
	if _, err := d.applyAndReport(ctx); err != nil {
		return nil, err
	}
	for _, d := range good {
		d.declared.Store(true)
	}
	return &all, nil
}

// removerOf returns DeclareOptions.Remove for a pass. It reads the rosters when it is first asked, because the search
// among all jobs takes long enough for another node to start.
func (s *Scheduler) removerOf(pass definePass) func(Job) bool {
	rosters := sync.OnceValues(s.readRosters)
	return func(stored Job) bool {
		all, err := rosters()
		inCode := s.defined.has(stored.ID) || all.Keep(roster.NewEntry(stored.ID, nil), stored.Handler)
		return err == nil && !inCode && pass.removes(stored, all)
	}
}

// triggerDefined calls trigger when the job of a call is stored, or returns the mistake of that call. trigger reports
// whether it has stored anything.
func (s *Scheduler) triggerDefined(ctx context.Context, d *definedJob, trigger func() (stored bool, err error)) error {
	if !d.declared.Load() {
		if err := s.createDefined(ctx, d, d.declared.Load); err != nil {
			return err
		}
	}
	stored, err := trigger()
	if stored || !errs.IsRefusal(err) || !s.wasRemoved(d) {
		return err
	}
	if err := s.createDefined(ctx, d, func() bool { return !s.wasRemoved(d) }); err != nil {
		return err
	}
	_, err = trigger()
	return err
}

// createDefined creates the job of d, and those of new calls, if they are missing. It changes none, because another
// process may be the one that runs them. It returns the mistake of d.
func (s *Scheduler) createDefined(ctx context.Context, d *definedJob, needless func() bool) error {
	if err := cmp.Or(s.begin(ctx), s.defined.errorOf(d)); err != nil {
		return err
	}
	_, err := s.declareDefined(WithActor(ctx, ""), definePass{ // whoever triggers is not the author of the jobs
		unless: needless,
		puts: func(other *definedJob, stored *store.Job, _ roster.All) bool {
			return isMissing(stored) && (other == d || !other.declared.Load())
		},
	})
	return cmp.Or(err, s.defined.errorOf(d))
}
