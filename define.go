package chronos

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/commit/roster"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Func runs a function on a schedule. Call it at every start, before Run, which stores the job and reports a mistake in
// this call.
//
//	s.Func("report", chronos.Cron("0 9 * * MON-FRI"), sendReport)
//
// A failure is not retried, and a due time is skipped while the previous run is unfinished. After an outage, the last missed
// due time runs late. For other policies, use [Define], of which Func is the short form.
func (s *Scheduler) Func(id string, schedule Schedule, fn func(context.Context) error) {
	d := &definedJob{job: Job{ID: id, Schedule: schedule}, place: placeOfCall(), payload: &bridge.PayloadType{}}
	if fn == nil {
		d.mistake = invalid("fn", "is nil")
	}
	s.define(d, func(ctx context.Context, _ Execution) error { return fn(ctx) })
}

// Queue runs a function for each item that you enqueue: ten at a time in each process, with retries for about four hours.
// Call it at every start, before Run.
//
//	mail := chronos.Queue(s, "mail", sendMail) // func(context.Context, Mail) error
//	err = mail.Enqueue(ctx, m)
//
// A retry or a crash calls fn again for the same item, so make its effects safe to repeat. The context of fn ends after
// 30 minutes.
//
// Queue is short for the following call of [Define], whose rules apply. Write that call if you need other settings, or
// the [Execution] in your function. The change alters nothing that is stored, so waiting items stay.
//
//	mail := chronos.Define(s, chronos.Job{
//		ID: "mail", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20}, Timeout: 30 * time.Minute,
//	}, func(ctx context.Context, _ chronos.Execution, m Mail) error { return sendMail(ctx, m) })
func Queue[T any](s *Scheduler, id string, fn func(ctx context.Context, payload T) error) *TypedJob[T] {
	job := Job{ID: id, Parallel: queueParallel, Retry: Retry{MaxAttempts: usualAttempts}, Timeout: queueTimeout}
	if fn == nil {
		return defineAt[T](placeOfCall(), s, job, nil)
	}
	return defineAt(placeOfCall(), s, job, func(ctx context.Context, _ Execution, payload T) error { return fn(ctx, payload) })
}

const (
	queueParallel = 10
	queueTimeout  = 30 * time.Minute
)

// Define registers a job with its options and its function, whose typed payload is stored as JSON. Call it at every start,
// before Run. For a job without a payload, T is struct{}. [Scheduler.Func] and [Queue] are its short forms.
//
//	remind := chronos.Define(s, chronos.Job{ID: "remind", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20}}, sendReminder)
//	_, err := remind.Trigger(ctx, order, chronos.TriggerRequest{Group: "order/" + order.ID, At: tomorrow})
//
// Without Job.Retry, a failure is not retried. Without Job.Parallel, items that have no Group run one after the other.
// No item is skipped, unless you choose that: see Job.TriggerOverlap. For a schedule for each customer, use [TypedJob.Schedule].
//
// Run stores the jobs of all calls, and removes those that have left your code. If any call has a mistake, Run starts nothing,
// and returns all mistakes, each with the file and line of its call. A new job does not exist before Run or its first item,
// so until then, Get and Pause return [ErrNotFound].
//
// # Rare cases
//
// The function is the job's handler, under the name Job.Handler or else Job.ID. The jobs belong to Options.Owner, and there may
// be up to 5,000 calls.
//
// A job exists as long as a live node has it in its code, with the definition of the newest such node (Options.Revision). A
// payload that one node cannot decode goes to the others, and uses no attempt; it fails if none can.
//
// A job that returns to the code, as after a rollback, is the same job, with its keys, requested pauses and history.
// Job.Schedule skips the due times at which a program without the job was running, and the log warns of them. Job.Misfire
// applies to the others, and to all if the job's node was only down, and has kept its directory. A program without any call of
// Define, Func or Queue removes no job, so its last one catches up.
//
// A call after Run has begun declares its job at once. A mistake in such a call stops no other job: Chronos logs the
// mistake, NodeStatus.Trouble shows it, and Run returns it at its end. The job has the label "chronos.late", and the
// next Run waits a minute for the same call before it removes the job.
func Define[T any](s *Scheduler, job Job, fn func(ctx context.Context, x Execution, payload T) error) *TypedJob[T] {
	return defineAt(placeOfCall(), s, job, fn)
}

// defineAt is Define for a call at place, a file and line.
func defineAt[T any](place string, s *Scheduler, job Job, fn func(context.Context, Execution, T) error) *TypedJob[T] {
	d := newTypedJob[T](place, job)
	if job.Batch != (Batch{}) {
		d.mistake = invalid("Job.Batch", "is for BatchQueue; the function of Define takes one item")
	}
	if fn == nil {
		d.mistake = invalid("fn", "is nil")
	}
	s.define(d, decoding(fn))
	return &TypedJob[T]{s, d}
}

// newTypedJob checks a job whose payload is a T.
func newTypedJob[T any](place string, job Job) *definedJob {
	if job.Overlap == "" && job.TriggerOverlap == "" {
		job.TriggerOverlap = OverlapQueue
	}
	// The caller may reuse its slices and maps before Run.
	job.Payload = bytes.Clone(job.Payload)
	job.Labels = maps.Clone(job.Labels)
	job.Placement.Labels = maps.Clone(job.Placement.Labels)
	job.Follow.Labels = maps.Clone(job.Follow.Labels)
	d := &definedJob{job: job, place: place, payload: payloadTypeOf(typedjson.Decode[T])}
	if err := typedjson.CheckType(reflect.TypeFor[T]()); err != nil {
		d.mistake = invalid("payload", "%v", err)
	}
	if _, err := typedjson.Decode[T](job.Payload); err != nil && d.mistake == nil {
		d.mistake = invalid("Job.Payload", "%v", err)
	}
	return d
}

// decoding returns the handler that calls fn with the decoded payload.
func decoding[T any](fn func(context.Context, Execution, T) error) Handler {
	return func(ctx context.Context, x Execution) error {
		payload, err := typedjson.Decode[T](x.Payload)
		if err != nil {
			return Permanent(&undecodableError{error: fmt.Errorf("payload of %s %w", x.Job, err), atOnce: true})
		}
		return fn(ctx, x, payload)
	}
}

// TypedJob enqueues and schedules work for a job whose payload is a T. [Queue], [BatchQueue] and [Define] return it. Its methods are safe
// for concurrent use, and work before Run: they create the job if it is missing. Only Run updates the definition of an
// existing job.
type TypedJob[T any] struct {
	s       *Scheduler
	defined *definedJob
}

// Enqueue adds one item with the payload, to run as soon as it can, and returns when the item is on disk. It is
// [TypedJob.Trigger] without options. Use that to delay an item, to avoid duplicates, or to get the item's ID.
//
// If the job refuses the item at once, as a busy one with a TriggerOverlap of [OverlapSkip] does, the error matches [ErrConflict], and the history
// shows the item as not run. A job of [Queue] refuses none.
func (j *TypedJob[T]) Enqueue(ctx context.Context, payload T) error {
	x, err := j.Trigger(ctx, payload, TriggerRequest{})
	if err != nil {
		return err
	}
	if x.Status == StatusSkipped || x.Status == StatusDropped {
		return fmt.Errorf("%w: job %q is busy, and has %s the item; to let items wait, set Job.TriggerOverlap to OverlapQueue", ErrConflict, x.Job, x.Status)
	}
	return nil
}

// Trigger adds one item with the payload and with options, such as a time or a key. It returns the item when that is on disk.
// Leave req.Payload nil. See [Scheduler.Trigger].
func (j *TypedJob[T]) Trigger(ctx context.Context, payload T, req TriggerRequest) (x Execution, err error) {
	if err := encodePayload(&req, payload); err != nil {
		return Execution{}, err
	}
	err = j.s.triggerDefined(ctx, j.defined, func() (_ bool, err error) {
		x, err = j.s.Trigger(ctx, j.defined.job.ID, req)
		return err == nil, err
	})
	return x, err
}

// TriggerAll enqueues an item for each payload, in order. It calls request for the options of each item, such as its
// Group; request may be nil. [Scheduler.TriggerAll] says what is stored after an error.
func (j *TypedJob[T]) TriggerAll(ctx context.Context, payloads []T, request func(T) TriggerRequest) (stored []Execution, err error) {
	requests := make([]TriggerRequest, len(payloads))
	for i, payload := range payloads {
		if request != nil {
			requests[i] = request(payload)
		}
		if err := encodePayload(&requests[i], payload); err != nil {
			return nil, fmt.Errorf("trigger %d: %w", i, err)
		}
	}
	err = j.s.triggerDefined(ctx, j.defined, func() (_ bool, err error) {
		stored, err = j.s.TriggerAll(ctx, j.defined.job.ID, requests)
		return len(stored) > 0, err
	})
	return stored, err
}

// Cancel cancels the unfinished executions of one group of this job, and returns their number. See
// [Scheduler.CancelGroup].
func (j *TypedJob[T]) Cancel(ctx context.Context, group string) (n int, err error) {
	if err := checkGroup(group); err != nil {
		return 0, err
	}
	err = j.s.triggerDefined(ctx, j.defined, func() (_ bool, err error) {
		n, err = j.s.CancelGroup(ctx, j.defined.job.ID, group)
		return n > 0, err
	})
	return n, err
}

// placeOfCall returns the file and line from which its caller was called.
func placeOfCall() string {
	_, file, line, _ := runtime.Caller(2)
	return fmt.Sprintf("%s:%d", cmp.Or(file, "???"), line)
}

// encodePayload gives a request its payload.
func encodePayload[T any](req *TriggerRequest, payload T) (err error) {
	if req.Payload != nil {
		return invalid("TriggerRequest.Payload", "must be nil: the typed payload takes its place")
	}
	req.Payload, err = marshalPayload(payload)
	return err
}

func marshalPayload[T any](payload T) ([]byte, error) {
	data, err := typedjson.Encode(&payload)
	// Smaller payloads keep their escapes, because other bytes would count as an edit of a schedule.
	if err == nil && len(data) > maxPayload {
		data, err = typedjson.EncodeUnescaped(&payload)
	}
	if err != nil {
		return nil, invalid("payload", "%v", err)
	}
	return data, nil
}

// Func and Define register a handler and add a job to one list. That list is declared when Run starts, after
// each later call, and when a job is triggered before Run. Only Run changes and removes jobs, because only then
// is the list complete, and this process known to run the jobs.

const (
	defaultOwner = "program"

	// lateLabel marks a job that was defined after Run had begun. At the next start it is missing from the list
	// for a moment. Removing it then would lose its pause, its missed due times and the keys of its triggers.
	lateLabel = "chronos.late"

	// maxDefined is how many calls a program may make. The names of all its handlers are in one record.
	maxDefined = 5_000
)

// A definedJob is one call of Func or Define.
type definedJob struct {
	job     Job
	place   string       // file and line of the call
	mistake error        // in the call itself; fixed once the job is in the list
	entry   roster.Entry // of a call without a mistake

	payload    *bridge.PayloadType // nil for the job of AfterFailure
	takesCalls bool                // its handler takes many items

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
	added chan struct{} // wakes Run after a late call

	mu          sync.Mutex
	all         []*definedJob
	byID        map[string]*definedJob
	ownerIsUsed bool          // the program has called Declare with Options.Owner
	caughtUp    chan struct{} // closed when Run has dealt with the calls so far; nil unless Run runs
}

func newDefinitions() *definitions {
	return &definitions{added: make(chan struct{}, 1), byID: map[string]*definedJob{}}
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
	l := s.defined
	job := &d.job
	job.Handler = cmp.Or(job.Handler, job.ID)
	d.mistake = cmp.Or(d.mistake, s.checkJob(job))
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) >= maxDefined {
		d.mistake = invalid("Job.ID", "is beyond the %d jobs that Func and Define take; for a schedule for each customer, call Schedule on one job", maxDefined)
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
		d.mistake = s.register(job.Handler, job.ID, h, d.takesCalls)
	}
	if d.mistake == nil {
		bridge.Of(s).SetPayloadType(job.Handler, d.payload)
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

// isOfCode reports whether a definition comes from this program's Func or Define.
func (s *Scheduler) isOfCode(def *store.Definition) bool {
	if ownerOf(def) != s.options.Owner {
		return false
	}
	s.defined.mu.Lock()
	defer s.defined.mu.Unlock()
	return !s.defined.ownerIsUsed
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

// calls returns all calls so far.
func (l *definitions) calls() []*definedJob {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.all)
}

// count returns the number of calls.
func (l *definitions) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.all)
}

// has reports whether a call names a job. A call with a mistake counts, so that the mistake does not remove the
// job.
func (l *definitions) has(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byID[id] != nil
}

// hasNoFields reports whether a call names a job whose payload can say nothing.
func (l *definitions) hasNoFields(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.byID[id]
	return d != nil && d.payload != nil && (d.payload.Type == nil || typedjson.HasNoFields(d.payload.Type))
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
	problems := make([]error, len(jobs))
	_, bad := s.checkList(jobs, s.options.Owner)
	for _, j := range bad {
		problems[j.Index] = j.Err
	}
	for i, d := range good {
		switch err := cmp.Or(problems[i], s.checkOwnerOf(d.job.ID)); {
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
	// puts reports whether to put the job of a call. stored is nil if the job does not exist. A nil function puts
	// no job.
	puts func(d *definedJob, stored *store.Job, all roster.All) bool
	// removes reports whether to remove a stored job that no node has in its code. A nil function removes no job.
	removes func(stored Job, all roster.All) bool
	// unless, if it is set, reports whether to skip this pass, because another pass has done its work meanwhile.
	unless func() bool
}

// declareDefined declares the jobs that have no mistake. It returns the rosters by which it has decided, nil if there
// was nothing to declare.
func (s *Scheduler) declareDefined(ctx context.Context, pass definePass) (*roster.All, error) {
	l := s.defined
	select {
	case s.rollout.declaring <- struct{}{}:
		defer func() { <-s.rollout.declaring }()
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
		all, err = s.rollout.publishRoster(ctx, pass.beginsRun)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.rollout.keepRoster()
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
	return &all, s.agent.AnnounceCalls() // a job may just have raised the feature level
}

// removerOf returns DeclareOptions.Remove for a pass. It reads the rosters when it is first asked, because the search
// among all jobs takes long enough for another node to start.
func (s *Scheduler) removerOf(pass definePass) func(Job) bool {
	rosters := sync.OnceValues(s.rollout.readRosters)
	return func(stored Job) bool {
		all, err := rosters()
		inCode := s.defined.has(stored.ID) || all.Keep(roster.NewEntry(stored.ID, nil), stored.Handler)
		return err == nil && !inCode && pass.removes(stored, all)
	}
}

// triggerDefined makes sure that the job of d is stored, and calls trigger. If another node has removed the
// job, and trigger reports that it has stored nothing, triggerDefined creates the job and tries once more.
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

// createDefined creates the job of d if it is missing, and all other missing jobs that were never declared. It
// edits no job, because another process may be running a different release. It returns the mistake of d.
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

// entries returns the roster of the calls so far.
func (l *definitions) entries() (entries []roster.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, d := range l.byID {
		if d.mistake != nil || d.refusal != nil {
			entries = append(entries, roster.NewEntry(id, nil))
		} else {
			entries = append(entries, d.entry)
		}
	}
	return entries
}

// read returns the stored job of a call, nil if there is none. removed reports whether a declaration has
// removed or retired the job. Another node does so if it cannot read rosters, or while this node is cut off.
func (d *definedJob) read(r *store.Reader) (stored *store.Job, removed bool, err error) {
	if stored, err = r.Job(d.job.ID); err != nil || !stored.GetDeleted() {
		return stored, raftfsm.Retired(stored.GetDefinition()), err
	}
	last, err := r.Version(d.job.ID, stored.Version-1) // the deletion is a version, too
	return nil, raftfsm.Retired(last.GetDefinition()), err
}

// wasRemoved reports whether a declaration has removed or retired the job of a call.
func (s *Scheduler) wasRemoved(d *definedJob) (removed bool) {
	err := s.view(func(r *store.Reader) (err error) {
		_, removed, err = d.read(r)
		return err
	})
	return removed && err == nil
}

// isMissing reports whether there is no job, or one that only waits for its removal.
func isMissing(stored *store.Job) bool { return stored == nil || raftfsm.Retired(stored.Definition) }
