package chronos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// OwnerLabel is the label that records which owner has declared a job. Declare sets it, and
// reads show it. It does not count against the 32 labels of a job.
const OwnerLabel = "chronos.owner"

// ownerOf returns the owner of a job, "" if it has none.
func ownerOf(def *store.Definition) string {
	for _, l := range def.GetLabels() {
		if l.Key == OwnerLabel {
			return l.Value
		}
	}
	return ""
}

// Declare makes the given list the complete set of an owner's jobs. It is for jobs that come from a file or a database;
// jobs in your code need only [Define]. Call it at every start. It adds new jobs and changes those that differ. It
// removes jobs that the same owner declared earlier and that are no longer in the list. Other owners' jobs stay as they
// are.
//
//	declared, err := s.Declare(ctx, "billing", []chronos.Job{
//		{ID: "invoices", Handler: "invoices", Schedule: chronos.Cron("0 6 * * *")},
//	})
//
// The owner is the name of the program, or of a part of it. Give each list its own owner, different from
// Options.Owner, and keep it the same in all releases. A job without an owner, because it was Put, becomes this
// owner's. A job of another owner makes the call fail with an [*OwnerError].
//
// A job that the list leaves out starts nothing new. Its running and waiting executions end as usual, including
// retries. Then it is removed, and its history stays as Retention says. Until then [JobState].Retiring is set, and
// Trigger and Backfill return ErrConflict. If the job is declared again before it is removed, it continues.
//
// If no node has the handler of such a job any more, Chronos cancels its executions after a minute or two. But it
// keeps the job, and cancels nothing, if the job has any of these:
//   - delayed items, grouped items, or items under Job.Parallel;
//   - items that wait for their turn behind others;
//   - even a single item if that has a payload, and would wait behind others, as items do by default;
//   - in a job of Func or Define, an unfinished execution that has its own payload or a Key, or that no later
//     run makes up for, as under MisfireAll;
//   - executions that [Sleep], or that a pause holds.
//
// A paused job with unfinished executions stays until you resume or delete it. A job whose groups have schedules
// also stays, but those schedules do not run until the job is declared again. [NodeStatus].Trouble names such jobs.
//
// Declare checks all jobs first. If any is not valid, it changes nothing and returns a [*DeclareError] that names
// them. An empty list is not valid unless DeclareOptions.AllowEmpty is set.
//
// Declare waits for a leader until ctx ends, so that a program may start during an election.
// After any other error, some jobs may have been declared; call it again, as the next start
// does.
func (s *Scheduler) Declare(ctx context.Context, owner string, jobs []Job) (Declared, error) {
	return s.DeclareWith(ctx, owner, jobs, DeclareOptions{})
}

// DeclareOptions are the options of [Scheduler.DeclareWith]. The zero value behaves like [Scheduler.Declare].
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
	// Remove reports whether a job of the owner that the list leaves out is removed. Default: all such jobs are
	// removed.
	Remove func(existing Job) bool
}

// Declared is the result of Declare. It lists jobs by their IDs.
type Declared struct {
	Added, Changed []string // in the order in which they were given
	Removed        []string // sorted; jobs with unfinished executions or schedules of groups are removed later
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
	if e.Changed { // Declare stopped before it removed unlisted jobs
		fmt.Fprintf(&b, "chronos: %s could not be declared, so none was removed:", countJobs(e.Jobs))
	} else {
		fmt.Fprintf(&b, "chronos: %s cannot be declared, so nothing was changed:", countJobs(e.Jobs))
	}
	for i, job := range e.Jobs {
		if i == problemsShown {
			fmt.Fprintf(&b, "\n\tand %d more", len(e.Jobs)-i)
			break
		}
		fmt.Fprintf(&b, "\n\tjob %d (%.128q): %v", job.Index, job.Job, job.Err)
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

// DeclareWith is [Scheduler.Declare] with options.
func (s *Scheduler) DeclareWith(ctx context.Context, owner string, jobs []Job, o DeclareOptions) (Declared, error) {
	if err := s.checkOwnerIsFree(owner); err != nil {
		return Declared{}, err
	}
	d, err := s.checkDeclaration(ctx, owner, jobs, o)
	if err != nil {
		return Declared{}, err
	}
	s.rollout.forgetOwner(owner) // the owner's previous list must not be repeated any more
	if o.Revision > 0 && s.options.Cluster != nil {
		// While another node has declared a higher Revision, the list is kept for later. By then
		// the caller may have reused its slice.
		d.jobs = slices.Clone(jobs)
		return s.rollout.declareRevision(ctx, d)
	}
	return d.applyAndReport(ctx)
}

// checkDeclaration checks a list of jobs, and returns the declaration that applies it. Unlike DeclareWith, it
// accepts the owner of Func and Define.
func (s *Scheduler) checkDeclaration(ctx context.Context, owner string, jobs []Job, o DeclareOptions) (*declaration, error) {
	c, err := s.beginCall(ctx, checkDeclare(owner, jobs, o))
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(jobs, func(j Job) bool { return j.keepsSecrets() }) {
		// Catch up, because another node may have stored the secrets a moment ago.
		if err := commit.RetryWhileLeaderless(ctx, func() error { return s.commits.CatchUp(ctx) }); err != nil {
			return nil, err
		}
	}
	index, bad := s.checkList(jobs, owner)
	if len(bad) > 0 {
		return nil, &DeclareError{Jobs: bad}
	}
	return s.newDeclaration(c, declaredList{owner: owner, jobs: jobs, index: index, options: o}), nil
}

// applyAndReport applies the list as soon as there is a leader.
func (d *declaration) applyAndReport(ctx context.Context) (Declared, error) {
	err := commit.RetryWhileLeaderless(ctx, func() error { return d.apply(ctx) })
	return d.report(err), d.Fail(err)
}

// report returns the result of a Declare call, and logs who has changed jobs. The lines about single jobs
// do not tell: the leader writes them, which may be another node.
func (d *declaration) report(applyErr error) Declared {
	out := d.result(applyErr)
	if len(out.Added)+len(out.Changed)+len(out.Removed) == 0 {
		return out
	}
	attrs := append(d.logAttrs(), out.logAttrs()...)
	if applyErr != nil {
		attrs = append(attrs, "error", applyErr)
	}
	d.s.log.Info("chronos: declared jobs", attrs...)
	return out
}

// logAttrs returns the log fields that say who declares.
func (d *declaration) logAttrs() []any {
	attrs := []any{"owner", d.owner, "node", d.s.node.ID()}
	if d.options.Revision > 0 {
		attrs = append(attrs, "revision", d.options.Revision)
	}
	return attrs
}

func (d Declared) logAttrs() []any {
	return []any{"added", len(d.Added), "changed", len(d.Changed), "removed", len(d.Removed), "unchanged", d.Unchanged}
}

// checkDeclare refuses an owner that is not valid, and a list that is empty by mistake.
func checkDeclare(owner string, jobs []Job, o DeclareOptions) error {
	if owner == "" {
		return invalid("owner", "is required: the name of the program or the file that declares the jobs; it stays the same over releases")
	}
	if err := checkText("owner", owner, maxLabelValue); err != nil {
		return err
	}
	if len(jobs) == 0 && !o.AllowEmpty {
		return invalid("jobs", "is empty, which would remove all jobs of owner %q; set DeclareOptions.AllowEmpty if you mean that", owner)
	}
	return nil
}

// declaredList has the checked arguments of a Declare.
type declaredList struct {
	owner   string
	jobs    []Job
	index   map[string]int // of jobs, by ID
	options DeclareOptions
}

// declaration makes the stored jobs of an owner those of a list.
type declaration struct {
	declaredList
	*commit.Call
	s *Scheduler

	// Func and Define share their owner with other nodes, and so apply only a part of their list.
	removesNothing bool                                // then it need not read all stored jobs
	skips          func(i int, stored *store.Job) bool // nil: it puts all jobs that differ

	outcomes []jobOutcome    // of jobs
	adopted  map[string]bool // as DeclareOptions.Adopt has decided
	obsolete []obsolete      // jobs that are no longer declared, by ID
	removed  map[string]bool // of these, whether it is done
}

func (s *Scheduler) newDeclaration(c *commit.Call, list declaredList) *declaration {
	c.PartOf = list.notable()
	c.Source = raftfsm.FromProgram
	return &declaration{declaredList: list, s: s, Call: c, outcomes: make([]jobOutcome, len(list.jobs))}
}

// jobOutcome is what a declaration has done to one job.
type jobOutcome struct {
	effect declareEffect // by the first look: a later one may see what this call did
	done   bool
	err    error
}

type declareEffect uint8

const (
	notNoted declareEffect = iota
	jobUnchanged
	jobAdded
	jobChanged
)

// obsolete is a job that the owner has declared earlier, at the version that was read.
type obsolete struct {
	id      string
	version uint64
}

// apply makes the stored jobs of an owner those that are declared. After an error it may be called
// again: what was done stays.
func (d *declaration) apply(ctx context.Context) error {
	if err := d.s.commits.CatchUp(ctx); err != nil {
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
func (d *declaration) result(applyErr error) (out Declared) {
	for i, outcome := range d.outcomes {
		switch id := d.jobs[i].ID; {
		case outcome.err != nil || (!outcome.done && applyErr != nil): // failed, or not reached
		case outcome.effect == jobAdded:
			out.Added = append(out.Added, id)
		case outcome.effect == jobChanged:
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

// findChanges compares the stored jobs with the declared ones. It finds the jobs of this owner that
// are no longer declared, and the declared ones that belong to another owner. The latter are an
// error, unless the caller adopts them.
func (d *declaration) findChanges(ctx context.Context) error {
	d.obsolete = nil
	d.adopted = map[string]bool{}
	if d.removesNothing { // putCommand refuses the jobs of other owners, too
		return nil
	}
	var foreign []OwnedJob
	err := d.s.view(func(r *store.Reader) error {
		return r.JobHeads(func(job *store.JobHead) error {
			if job.Deleted {
				return nil
			}
			owner := job.Label(OwnerLabel)
			ownedByCaller := string(owner) == d.owner
			_, declared := d.index[string(job.ID)]
			needsConsent := len(owner) > 0 || d.options.Adopt != nil // by default, a job without an owner is taken over
			switch {
			case ownedByCaller && !declared:
				d.obsolete = append(d.obsolete, obsolete{string(job.ID), job.Version})
			case !ownedByCaller && declared && needsConsent:
				foreign = append(foreign, OwnedJob{string(job.ID), string(owner)})
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	if err := d.chooseObsolete(ctx); err != nil {
		return err
	}
	if foreign, err = d.adoptForeign(ctx, foreign); err != nil || len(foreign) == 0 {
		return err
	}
	slices.SortFunc(foreign, func(a, b OwnedJob) int { return d.index[a.Job] - d.index[b.Job] }) // in the order of the list
	return &OwnerError{Owner: d.owner, Jobs: foreign}
}

// chooseObsolete narrows d.obsolete, the stored jobs that are no longer declared, to those that
// DeclareOptions.Remove agrees to remove. Without that callback, all of them stay on the list.
func (d *declaration) chooseObsolete(ctx context.Context) error {
	if d.options.Remove == nil {
		return nil
	}
	var toRemove []obsolete
	for _, candidate := range d.obsolete {
		switch job, err := d.s.Get(ctx, candidate.id); {
		case errors.Is(err, ErrNotFound):
		case err != nil:
			return err
		case d.options.Remove(job): // an edit after this version is not removed on this answer
			toRemove = append(toRemove, obsolete{job.ID, job.Version})
		}
	}
	d.obsolete = toRemove
	return nil
}

// adoptForeign asks DeclareOptions.Adopt whether to take over each declared job that does not belong
// to this owner. It notes the accepted jobs in d.adopted, and returns the refused ones.
func (d *declaration) adoptForeign(ctx context.Context, foreign []OwnedJob) (refused []OwnedJob, err error) {
	if d.options.Adopt == nil {
		return foreign, nil
	}
	for _, owned := range foreign {
		switch job, err := d.s.Get(ctx, owned.Job); {
		case errors.Is(err, ErrNotFound): // a job that was deleted meanwhile is not a conflict
		case err != nil:
			return nil, err
		case d.options.Adopt(job):
			d.adopted[owned.Job] = true
		default:
			refused = append(refused, owned)
		}
	}
	return refused, nil
}

// mayChange reports whether the owner may change a job.
func (d *declaration) mayChange(id string, job *store.Job) bool {
	owner := ownerOf(job.GetDefinition())
	return job == nil || owner == d.owner || (owner == "" && d.options.Adopt == nil) || d.adopted[id]
}

// putJobs adds the declared jobs that do not exist, and changes those that differ. A job that fails
// does not stop the others.
func (d *declaration) putJobs(ctx context.Context) error {
	late := map[string]planner.LateRuns{} // of the jobs that return
	var returned []*raftfsm.Put
	err := d.CommitEach(ctx, commit.Changes{
		Count: len(d.jobs),
		Needs: func(i int) commit.Need { return d.jobs[i].need() },
		Job:   func(i int) string { return d.jobs[i].ID },
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			cmd, err := d.putCommand(ctx, i, old)
			if put := cmd.GetPut(); err == nil && put.GetReturnsFrom() != 0 {
				late[put.Job], err = d.s.dueTimes.LateAfterReturn(put.Job, put.Definition, timeFrom(cmd.Now))
			}
			return cmd, err
		},
		Done: func(i int, o commit.Outcome) error {
			d.outcomes[i].done = true
			d.outcomes[i].err = o.Err
			if put := o.Cmd.GetPut(); o.Res.GetChanged() && put.GetReturnsFrom() != 0 {
				returned = append(returned, put)
			}
			return nil
		},
	})
	for _, put := range returned {
		d.s.completeReturn(ctx, put, late[put.Job])
	}
	if err != nil {
		return err
	}
	var failed []JobError
	for i, step := range d.outcomes {
		if step.err != nil {
			failed = append(failed, JobError{i, d.jobs[i].ID, step.err})
		}
	}
	if len(failed) > 0 {
		return &DeclareError{Jobs: failed, Changed: true}
	}
	return nil
}

// putCommand returns the command that adds or changes the declared job i, or nil if there is nothing to
// store. It fails if another owner has the job. It also notes for the result whether the job is added,
// changed or unchanged.
func (d *declaration) putCommand(ctx context.Context, i int, stored planner.StoredJob) (*raftfsm.Command, error) {
	if d.skips != nil && d.skips(i, stored.Job) {
		return nil, nil
	}
	if !d.mayChange(d.jobs[i].ID, stored.Job) {
		taken := OwnedJob{Job: d.jobs[i].ID, Owner: ownerOf(stored.Job.Definition)}
		return nil, fmt.Errorf("%w: somebody else has put the job meanwhile: %s", ErrConflict, taken)
	}
	cmd, err := d.s.putOwned(ctx, d.Call, &d.jobs[i], d.owner, stored)
	// Only the first answer counts: a retry may find the job that this call has added, and call it unchanged.
	alreadyNoted := d.outcomes[i].effect != notNoted
	if err != nil || alreadyNoted {
		return cmd, err
	}
	switch {
	case cmd == nil: // the stored job is the same, or the schedule has already ended
		d.outcomes[i].effect = jobUnchanged
	case stored.Job == nil:
		d.outcomes[i].effect = jobAdded
	default:
		d.outcomes[i].effect = jobChanged
	}
	return cmd, nil
}

// putOwned returns the command that puts a job with its owner's label. It returns nil if the
// stored job is the same.
func (s *Scheduler) putOwned(ctx context.Context, c *commit.Call, job *Job, owner string, old planner.StoredJob) (*raftfsm.Command, error) {
	def, err := job.definitionReplacing(old.Job.GetDefinition())
	if err != nil {
		return nil, err
	}
	if wasRead := job.State.Generation != 0; wasRead {
		dropRepeatedSkip(def, job, old.Job.GetDefinition())
	}
	def.Labels = withOwner(def.Labels, owner)
	if old.Job != nil && proto.Equal(old.Job.Definition, def) {
		return nil, nil
	}
	return s.putCommand(ctx, c, job, def, old)
}

// withOwner inserts the owner's label and keeps the labels sorted.
func withOwner(labels []*store.Label, owner string) []*store.Label {
	at, found := slices.BinarySearchFunc(labels, OwnerLabel, func(l *store.Label, key string) int { return strings.Compare(l.Key, key) })
	if found {
		return labels
	}
	return slices.Insert(labels, at, &store.Label{Key: OwnerLabel, Value: owner})
}
