package chronos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/declare"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// OwnerLabel is the label that records which owner has declared a job. Declare sets it, and
// reads show it. It does not count against the 32 labels of a job.
const OwnerLabel = declare.OwnerLabel

// Declare makes the given list the complete set of an owner's jobs. Services call it at every
// start. It adds new jobs and changes those that differ. It removes jobs that the same owner
// declared earlier and that are no longer in the list. Other owners' jobs stay as they are.
//
//	declared, err := s.Declare(ctx, "billing", []chronos.Job{
//		{ID: "invoices", Handler: "invoices", Schedule: chronos.Cron("0 6 * * *")},
//	})
//
// The owner is the name of the program, or of a part of it. Keep it the same in all releases. A
// job without an owner, because it was Put, becomes this owner's. A job of another owner is an
// *OwnerError.
//
// A job that is no longer declared starts nothing new. Its running and waiting executions end
// as usual, including retries. Then it is removed, and its history stays as Retention says.
// Until then [JobState].Retiring is set, and Trigger and Backfill return ErrConflict. If the
// job is declared again before it is removed, it continues.
//
// Declare checks all jobs first. If any is not valid, it changes nothing and returns a
// *DeclareError that names them. An empty list is not valid unless DeclareOptions.AllowEmpty is
// set.
//
// Declare waits for a leader until ctx ends, so that a program may start during an election.
// After any other error, some jobs may have been declared; call it again, as the next start
// does.
func (s *Scheduler) Declare(ctx context.Context, owner string, jobs []Job) (Declared, error) {
	return s.DeclareWith(ctx, owner, jobs, DeclareOptions{})
}

// DeclareOptions are the options of DeclareWith. The zero value is that of Declare.
type DeclareOptions struct {
	// AllowEmpty lets an empty list remove all jobs that the owner has declared. Without it, an
	// empty list is an error, because it may be a mistake.
	AllowEmpty bool
	// Revision is a number that grows with the releases of the program, such as its build
	// number. While another live node of the cluster has declared a higher one for this owner,
	// the call changes nothing. So an old process that restarts during a deployment does not
	// bring the old jobs back.
	//
	// When no such node has been up for a minute, the highest remaining revision counts. So you
	// can go back to an older release. Do not change labels, payloads and webhooks of the jobs
	// after the call. Default: the newest call counts.
	Revision uint64
	// Adopt reports whether an existing job that has another owner, or none, becomes this
	// owner's. Default: only a job without an owner does.
	Adopt func(existing Job) bool
	// Remove reports whether an existing job that the owner no longer declares is removed.
	// Default: it is.
	Remove func(existing Job) bool
}

// Declared is the result of Declare. It lists jobs by their IDs.
type Declared struct {
	Added, Changed []string // in the order in which they were given
	Removed        []string // sorted; jobs with unfinished executions are removed later
	Unchanged      int
	// HigherRevision is set if the call was ignored because another live node has declared this
	// higher revision (DeclareOptions.Revision).
	HigherRevision uint64
}

// String summarizes the result: "1 added, 0 changed, 2 removed, 12 unchanged".
func (d Declared) String() string {
	if d.HigherRevision > 0 {
		return fmt.Sprintf("ignored: another node has declared revision %d", d.HigherRevision)
	}
	return fmt.Sprintf("%d added, %d changed, %d removed, %d unchanged", len(d.Added), len(d.Changed), len(d.Removed), d.Unchanged)
}

// problemsShown is how many jobs the text of an error names. The error's fields list all of
// them.
const problemsShown = 20

// DeclareError lists the jobs that Declare could not declare, and why. Changed reports whether
// other jobs were declared. If a job is not valid, nothing was changed.
type DeclareError struct {
	Jobs    []JobError
	Changed bool // other jobs were declared; none was removed
}

// JobError is the error of one job in a list.
type JobError struct {
	Index int    // in the list
	Job   string // its ID
	Err   error
}

func (e *DeclareError) Error() string {
	var b strings.Builder
	if othersWereDeclared := e.Changed; othersWereDeclared { // Declare stopped before it removed unlisted jobs
		fmt.Fprintf(&b, "chronos: %s could not be declared, so none was removed:", countJobs(e.Jobs))
	} else {
		fmt.Fprintf(&b, "chronos: %s cannot be declared, so nothing was changed:", countJobs(e.Jobs))
	}
	for i, job := range e.Jobs {
		if i == problemsShown {
			fmt.Fprintf(&b, "\n\tand %d more", len(e.Jobs)-i)
			break
		}
		fmt.Fprintf(&b, "\n\tjob %d (%q): %v", job.Index, job.Job, job.Err)
	}
	return b.String()
}

func countJobs[T any](jobs []T) string {
	if len(jobs) == 1 {
		return "1 job"
	}
	return fmt.Sprintf("%d jobs", len(jobs))
}

// Unwrap returns the errors of the jobs, for errors.Is and errors.As.
func (e *DeclareError) Unwrap() []error {
	out := make([]error, len(e.Jobs))
	for i := range e.Jobs {
		out[i] = e.Jobs[i].Err
	}
	return out
}

// OwnerError lists the jobs of a Declare that belong to other owners. Nothing was changed. It
// matches ErrConflict.
type OwnerError struct {
	Owner string     // the owner that called Declare
	Jobs  []OwnedJob // in the order in which they were given
}

// OwnedJob is a job and its owner.
type OwnedJob struct{ Job, Owner string }

// String names the job and its owner.
func (j OwnedJob) String() string {
	if j.Owner == "" {
		return fmt.Sprintf("job %q has no owner", j.Job)
	}
	return fmt.Sprintf("job %q belongs to %q", j.Job, j.Owner)
}

func (e *OwnerError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "chronos: conflict: %s of the list of %q cannot be taken over, so nothing was changed; choose other IDs, or set DeclareOptions.Adopt:", countJobs(e.Jobs), e.Owner)
	for i, job := range e.Jobs {
		if i == problemsShown {
			fmt.Fprintf(&b, "\n\tand %d more", len(e.Jobs)-i)
			break
		}
		fmt.Fprintf(&b, "\n\t%s", job)
	}
	return b.String()
}

// Is makes errors.Is(err, ErrConflict) true.
func (e *OwnerError) Is(target error) bool { return target == ErrConflict }

// DeclareWith is Declare with options.
func (s *Scheduler) DeclareWith(ctx context.Context, owner string, jobs []Job, o DeclareOptions) (Declared, error) {
	if err := s.begin(ctx); err != nil {
		return Declared{}, err
	}
	if s.options.Cluster == nil {
		o.Revision = 0 // there is no other node to compare with
	}
	if mayBePostponed := o.Revision > 0; mayBePostponed {
		// While another node has declared a higher Revision, the list is kept for later. By then
		// the caller may have reused its slice.
		jobs = slices.Clone(jobs)
	}
	list, err := s.buildList(ctx, owner, jobs, o)
	if err != nil {
		return Declared{}, err
	}
	if err := s.requireJobLevels(ctx, jobs); err != nil {
		return Declared{}, err
	}
	list.BuildPut = func(ctx context.Context, i int, old planner.StoredJob) (*raftfsm.Command, error) {
		return s.putOwned(ctx, &jobs[i], owner, old)
	}
	s.setAdoptAndRemove(list, o)
	setErrorConstructors(list)
	out, err := s.declarer.Declare(ctx, *list)
	return Declared(out), err
}

// setAdoptAndRemove passes on the caller's functions that decide which jobs are taken over and which
// are removed. They take a Job, and the declarer has only its ID. ShouldRemove also returns the version that
// was judged, so that a job which is edited meanwhile is not removed on that answer.
func (s *Scheduler) setAdoptAndRemove(list *declare.List, o DeclareOptions) {
	if o.Adopt != nil {
		list.ShouldAdopt = func(ctx context.Context, id string) (adopt, exists bool, err error) {
			job, err := s.Get(ctx, id)
			if errors.Is(err, ErrNotFound) {
				return false, false, nil
			}
			return err == nil && o.Adopt(job), true, err
		}
	}
	if o.Remove != nil {
		list.ShouldRemove = func(ctx context.Context, id string) (remove bool, version uint64, err error) {
			job, err := s.Get(ctx, id)
			if errors.Is(err, ErrNotFound) {
				return false, 0, nil
			}
			return err == nil && o.Remove(job), job.Version, err
		}
	}
}

// setErrorConstructors gives the declarer the functions that make this package's errors.
func setErrorConstructors(list *declare.List) {
	list.ForeignJobsError = ownerErrorFor(list.Owner) // jobs belong to other owners
	list.JobTakenError = jobTakenError                // another owner has put a job during the call
	list.FailedJobsError = failedJobsError            // jobs could not be put
}

// buildList validates the arguments of a Declare, and returns them as a list for the declarer.
func (s *Scheduler) buildList(ctx context.Context, owner string, jobs []Job, o DeclareOptions) (*declare.List, error) {
	if owner == "" {
		return nil, invalid("owner", "is required: the name of the program or the file that declares the jobs; it stays the same over releases")
	}
	if err := checkText("owner", owner, maxLabelValue); err != nil {
		return nil, err
	}
	actor, err := actorOf(ctx)
	if err != nil {
		return nil, err
	}
	if len(jobs) == 0 && !o.AllowEmpty {
		return nil, invalid("jobs", "is empty, which would remove all jobs of owner %q; set DeclareOptions.AllowEmpty if you mean that", owner)
	}
	if slices.ContainsFunc(jobs, func(j Job) bool { return j.Webhook != nil && j.Webhook.refersToStoredSecrets() }) {
		// Catch up, because another node may have stored the secrets a moment ago.
		if err := s.retryWhileLeaderless(ctx, func() error { return s.syncInCluster(ctx) }); err != nil {
			return nil, err
		}
	}
	list := &declare.List{Owner: owner, Actor: actor, Revision: o.Revision}
	if err := s.fillList(list, jobs); err != nil {
		return nil, err
	}
	return list, nil
}

// fillList validates jobs and enters their IDs in list. Its error names all jobs that are not valid.
func (s *Scheduler) fillList(list *declare.List, jobs []Job) error {
	list.Jobs, list.Index = make([]string, len(jobs)), make(map[string]int, len(jobs))
	var bad []JobError
	others := byID(jobs)
	for i := range jobs {
		list.Jobs[i] = jobs[i].ID
		err := s.indexAndValidate(list, i, &jobs[i])
		if err == nil {
			err = s.checkFollowCycle(&jobs[i], others)
		}
		if err != nil {
			bad = append(bad, JobError{i, jobs[i].ID, err})
		}
	}
	if len(bad) > 0 {
		return &DeclareError{Jobs: bad}
	}
	return nil
}

// indexAndValidate notes in list.Index that job has position i, and validates the job.
func (s *Scheduler) indexAndValidate(list *declare.List, i int, job *Job) error {
	if err := checkID("Job.ID", job.ID); err != nil {
		return err
	}
	if first, twice := list.Index[job.ID]; twice {
		return invalid("Job.ID", "%q is that of job %d, too", job.ID, first)
	}
	list.Index[job.ID] = i
	if owner, set := job.Labels[OwnerLabel]; set && owner != list.Owner {
		return invalid("Job.Labels["+OwnerLabel+"]", "is %q, and the owner is %q; leave it out: Declare sets it", owner, list.Owner)
	}
	return s.validate(job)
}

// putOwned returns the command that puts a job with its owner's label. It returns nil if the
// stored job is the same.
func (s *Scheduler) putOwned(ctx context.Context, job *Job, owner string, old planner.StoredJob) (*raftfsm.Command, error) {
	def, err := job.definitionReplacing(old.Job.GetDefinition())
	if err != nil {
		return nil, err
	}
	def.Labels = withOwner(def.Labels, owner)
	if old.Job != nil && proto.Equal(old.Job.Definition, def) {
		return nil, nil
	}
	return s.putCommand(ctx, job, def, old)
}

// withOwner inserts the owner's label and keeps the labels sorted.
func withOwner(labels []*store.Label, owner string) []*store.Label {
	at, found := slices.BinarySearchFunc(labels, OwnerLabel, func(l *store.Label, key string) int { return strings.Compare(l.Key, key) })
	if found {
		return labels
	}
	return slices.Insert(labels, at, &store.Label{Key: OwnerLabel, Value: owner})
}

// ownerErrorFor returns the function that makes the error for jobs of other owners.
func ownerErrorFor(owner string) func([]declare.Owned) error {
	return func(jobs []declare.Owned) error {
		out := &OwnerError{Owner: owner}
		for _, job := range jobs {
			out.Jobs = append(out.Jobs, OwnedJob(job))
		}
		return out
	}
}

// failedJobsError is the error of a Declare that has begun to put jobs, and could not put these.
func failedJobsError(jobs []declare.Failure) error {
	out := &DeclareError{Changed: true}
	for _, job := range jobs {
		out.Jobs = append(out.Jobs, JobError(job))
	}
	return out
}

// jobTakenError is the error for a job that another owner has taken during a Declare.
func jobTakenError(job declare.Owned) error {
	return fmt.Errorf("%w: somebody else has put the job meanwhile: %s", ErrConflict, OwnedJob(job))
}

// declarerConfig connects the declarer, which applies a list of jobs, with the scheduler.
func (s *Scheduler) declarerConfig() declare.Config {
	return declare.Config{
		Node: s.options.Node, Incarnation: func() uint64 { return s.agent.Incarnation() }, Logger: s.log, Now: s.now,
		View: s.view, Propose: s.proposeAll, ResultError: resultError, Commits: &s.commits, DueTimes: &s.dueTimes,
		Sync: s.syncInCluster, Retry: s.retryWhileLeaderless,
		Lock: func(ctx context.Context, name string) (*declare.Lock, error) {
			l, err := s.Lock(ctx, name)
			if err != nil {
				return nil, err
			}
			return &declare.Lock{Context: l.Context(), Unlock: l.Unlock}, nil
		},
		Delete:  s.deleteAtVersion,
		Go:      s.locks.Background.Go, // Close waits for these goroutines
		Stopped: func() <-chan struct{} { return s.node.Stopped() },
	}
}

// deleteAtVersion deletes a job for the declarer, and reports whether it did. It is not an error if
// another node has deleted or changed the job first.
func (s *Scheduler) deleteAtVersion(job string, version uint64) (bool, error) {
	err := s.delete(WithActor(context.Background(), "chronos"), job, DeleteOptions{Version: version})
	if errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) {
		return false, nil
	}
	return err == nil, err
}

// refuseRetired refuses to run a job that is no longer declared and only waits for its
// executions to end.
func (s *Scheduler) refuseRetired(id string) error {
	var job *store.Job
	err := s.node.Store().View(func(r *store.Reader) error {
		st, err := r.Schedule(id)
		if err != nil || !st.GetExhausted() { // with due times left it is not retired: skip the job's large record
			return err
		}
		job, err = r.Job(id)
		return err
	})
	if err != nil || !raftfsm.Retired(job.GetDefinition()) {
		return translate(err)
	}
	return fmt.Errorf("%w: job %q is no longer declared by %q, and is removed when its executions have ended; declare it again to run it", ErrConflict, id, declare.OwnerOf(job.Definition))
}
