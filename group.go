package chronos

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/ledger/backlog"
	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// checkGroup refuses a name that is empty or too long. An empty name most likely comes from a variable that was
// not set.
func checkGroup(group string) error {
	if group == "" {
		return invalid("group", "is empty")
	}
	return checkText("group", group, maxKey)
}

// PauseGroup stops one group of a job (TriggerRequest.Group), even if the group has no items yet. Until
// ResumeGroup, no attempt of the group starts, not even a retry. Running attempts continue, and Trigger still
// accepts work. Unlike in the pause of a job, Retry.MaxElapsed goes on counting. The note, at most 1 KiB, says why.
//
// Pausing a paused group changes nothing, unless it has paused itself (Job.PauseGroupOnFailure) or is paused in all
// jobs. Then it gets the note, and only ResumeGroup ends the pause.
//
// If the group has a schedule, the due times that the pause skips count as left out on purpose, whoever asks: no finding
// reports them, and RedriveAll leaves them. A pause with an actor (WithActor) may have been forgotten, so it causes a
// finding after a day. In a job with schedules of groups, a pause without an actor replaces it.
func (s *Scheduler) PauseGroup(ctx context.Context, job, group, note string) error {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group), checkText("note", note, maxNote))
	if err != nil {
		return err
	}
	cmd := &raftfsm.Command{Note: note, Body: &raftfsm.Command_PauseGroup{PauseGroup: &raftfsm.PauseGroup{Job: job, Group: group}}}
	_, err = c.Commit(ctx, commit.Fixed(cmd))
	return err
}

// ResumeGroup lets a paused group continue, in its order. If a failure has paused the group, the failed
// execution stays failed; use Redrive to run it first. Resuming a group that is not paused changes nothing. A
// pause in all jobs ([PausedGroup.InAllJobs]) goes on.
//
// The log names the newest record of the due times that the pause has skipped. A Query with Group and NeverRan lists all
// such records, and Redrive runs one by its ID.
func (s *Scheduler) ResumeGroup(ctx context.Context, job, group string) error {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group))
	if err != nil {
		return err
	}
	if err := s.commits.CatchUp(ctx); err != nil {
		return err
	}
	_, err = c.Commit(ctx, commit.Change{Job: job, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
		switch {
		case old.Job == nil:
			return nil, noJob(job)
		case old.State.PausedGroups == 0: // saves a log entry
			return nil, nil
		}
		return &raftfsm.Command{Body: &raftfsm.Command_ResumeGroup{ResumeGroup: &raftfsm.ResumeGroup{Job: job, Group: group}}}, nil
	}})
	return err
}

// CancelGroup cancels each execution of a group that is unfinished when the call begins, as [Scheduler.Cancel] does. It
// returns how many it has canceled or asked to end, also with an error. It refuses an empty name. A paused group stays
// paused, and its schedule goes on (see [Scheduler.EndGroup]).
//
// On a scheduler with the relay of an outbox, the group's committed rows become void, and count. If the database does not answer
// within a second, the call leaves them, and so do later calls until it has answered.
//
// Because such calls are routine, [Scheduler.NotableChanges] lists them only if ctx comes from [WithActor] or
// [WithNote].
func (s *Scheduler) CancelGroup(ctx context.Context, job, group string) (int, error) {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group))
	if err != nil {
		return 0, err
	}
	q := Query{Job: job, Group: group}
	c.PartOf = q.notableUnlessRoutine(c, store.NotableKind_NOTABLE_CANCELED)
	voided, err := s.voidRows(ctx, c, job, group)
	if err != nil {
		return voided, err
	}
	n, err := s.cancelSelected(ctx, c, q)
	n += voided
	if err == nil {
		err = s.cancelChildrenOfFailures(ctx, c, q)
	}
	if n == 0 && err == nil { // a mistyped job must not look like an empty group
		_, err = s.Get(ctx, job)
	}
	return n, err
}

// notableUnlessRoutine is notable for a call with an actor or a note, and otherwise returns nil.
func (q Query) notableUnlessRoutine(c *commit.Call, kind store.NotableKind) *store.Notable {
	if c.Actor == "" && c.Note == "" {
		return nil
	}
	return q.notable(c, kind)
}

// PausedGroup describes the pause of a group.
type PausedGroup struct {
	Group               string
	PausedAt            time.Time
	PausedBy, PauseNote string
	// Failed is the ID of an execution whose failure has paused the group (Job.PauseGroupOnFailure). It is empty
	// after PauseGroup.
	Failed string
	// InAllJobs reports that somebody has paused the group in all jobs, with the dashboard or the command. ResumeGroup
	// and EndGroup leave that pause.
	InAllJobs bool
}

// PausedGroups lists the paused groups of a job, sorted by name.
func (s *Scheduler) PausedGroups(ctx context.Context, job string) iter.Seq2[PausedGroup, error] {
	return moduleCalls{s}.PausedGroups(ctx, job, "")
}

// PausedGroups is Scheduler.PausedGroups from a name on, so that a page does not read the groups before it.
func (m moduleCalls) PausedGroups(ctx context.Context, job, first string) iter.Seq2[PausedGroup, error] {
	return func(yield func(PausedGroup, error) bool) {
		if err := checkID("job", job); err != nil {
			yield(PausedGroup{}, err)
			return
		}
		from := first
		ledger.Pages(ctx, m.s.source(), func(r *store.Reader) (items []PausedGroup, more bool, err error) {
			if st, err := r.Schedule(job); err != nil || st.GetKeepsPauses() { // the job is removed
				return nil, false, err
			}
			err = r.GroupPauses(job, from, func(name string, p *store.GroupPause) bool {
				from = name
				more = len(items) == ledger.PageSize
				if !more {
					items = append(items, pausedGroupFrom(job, name, p))
				}
				return !more
			})
			return items, more, err
		})(yield)
	}
}

func pausedGroupFrom(job, name string, p *store.GroupPause) PausedGroup {
	out := PausedGroup{Group: name, PausedAt: timeFrom(p.At), PausedBy: p.Actor, PauseNote: p.Note, InAllJobs: p.Inherited}
	if p.Failed != "" {
		out.Failed = store.JoinID(job, p.Failed)
	}
	return out
}

// Group describes the executions of one job and group that wait behind another execution.
type Group struct {
	Job string
	// Name is their TriggerRequest.Group. It is empty for executions without a group.
	Name    string
	Node    string    // the node that they are for, if the job runs on every node
	Kind    string    // JobState.Kind
	Backlog int       // how many wait behind Blocker
	Since   time.Time // when the first of them was due
	Paused  bool      // the group or its job is paused
	// Blocker is the execution that they wait for: the failure that has paused the group
	// (Job.PauseGroupOnFailure), or else the oldest execution that runs or is next to run. Its Error and Waiting
	// say what is wrong. Its ID is empty if there is no such execution.
	Blocker Execution
}

// GroupQuery selects groups. The zero GroupQuery selects the ten largest of all jobs.
type GroupQuery struct {
	Job    string // only of this job
	Kind   string // only of jobs with this Kind.Name
	Oldest bool   // by Group.Since, instead of the largest first
	Limit  int    // at most 1,000. Default: 10
}

const defaultGroups, maxGroups = 10, 1_000

// Groups lists the largest or the oldest groups in which executions wait, each with what blocks it. It reads one small
// record for each group that has executions whose time has come.
//
// While more than 10,000 jobs are active, Groups finds executions that wait under OverlapBufferOne or
// OverlapBufferAll only if GroupQuery.Job is set.
func (s *Scheduler) Groups(ctx context.Context, q GroupQuery) (groups []Group, err error) {
	if err := cmp.Or(s.begin(ctx), q.check()); err != nil {
		return nil, err
	}
	first, err := s.firstLines(ctx, q, bridge.ScopeOf(ctx).Jobs)
	if err != nil {
		return nil, err
	}
	err = s.view(func(r *store.Reader) error {
		table, err := kinds.ReadSoFar(r)
		for i := 0; i < len(first) && err == nil; i++ {
			groups, err = s.appendGroup(groups, r, table, first[i])
		}
		return err
	})
	return groups, err
}

func (q GroupQuery) check() error {
	if q.Limit < 0 || q.Limit > maxGroups {
		return invalid("GroupQuery.Limit", "is %d, and must be from 0 to %d", q.Limit, maxGroups)
	}
	if q.Job == "" {
		return nil
	}
	return checkID("GroupQuery.Job", q.Job)
}

// compare orders lines as the query lists them.
func (q GroupQuery) compare(a, b kinds.Line) int {
	by := cmp.Compare(b.Length, a.Length)
	if q.Oldest {
		by = cmp.Compare(a.Since, b.Since)
	}
	return cmp.Or(by, cmp.Compare(a.Job, b.Job), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node))
}

// firstLines returns the largest or oldest lines of a query, in order. It reads the job of a line only if the
// line ranks high enough for the list.
func (s *Scheduler) firstLines(ctx context.Context, q GroupQuery, allows bridge.JobFilter) (first []kinds.Line, _ error) {
	isOfKind, err := s.kindFilter(q.Kind)
	if err != nil {
		return nil, err
	}
	selects := func(job string) (bool, error) {
		if ok, err := isOfKind(job); !ok || err != nil {
			return false, err
		}
		if allows == nil {
			return true, nil
		}
		return allows(job)
	}
	var known ledger.Memo // a job may have many groups
	limit := cmp.Or(q.Limit, defaultGroups)
	for line, err := range backlog.Lines(ctx, bridge.Of(s), q.Job) {
		if err != nil {
			return nil, err
		}
		if len(first) == limit && q.compare(line, first[limit-1]) > 0 {
			continue
		}
		listed, err := known.Of(line.Job, selects)
		if listed && err == nil && q.Oldest {
			err = s.view(func(r *store.Reader) (err error) {
				listed, err = line.ReadSince(r)
				return err
			})
		}
		if err != nil {
			return nil, err
		}
		if listed {
			place, _ := slices.BinarySearchFunc(first, line, q.compare)
			first = slices.Insert(first, place, line)
			first = first[:min(len(first), limit)]
		}
	}
	return first, nil
}

// kindFilter returns a filter that accepts the jobs of a kind, or all jobs if kind is "".
func (s *Scheduler) kindFilter(kind string) (bridge.JobFilter, error) {
	if kind == "" {
		return func(string) (bool, error) { return true, nil }, nil
	}
	var number uint32 // 0 if no job has the kind
	err := s.view(func(r *store.Reader) error {
		table, err := kinds.Read(r)
		number = table.Number(kind)
		return err
	})
	return func(job string) (matches bool, err error) {
		err = s.view(func(r *store.Reader) error {
			rec, err := r.Job(job)
			matches = number != 0 && rec.GetKind() == number
			return err
		})
		return matches, err
	}, err
}

// appendGroup appends the Group of a line, unless the line has become empty since it was found.
func (s *Scheduler) appendGroup(groups []Group, r *store.Reader, table kinds.Table, line kinds.Line) ([]Group, error) {
	if waits, err := line.ReadSince(r); !waits || err != nil {
		return groups, err
	}
	job, err := r.Job(line.Job)
	if err != nil {
		return nil, err
	}
	exec, paused, err := line.Blocker(r)
	if err != nil {
		return nil, err
	}
	g := Group{Job: line.Job, Name: line.Name, Node: line.Node, Kind: table.Name(job.GetKind()), Backlog: line.Length, Since: timeFrom(line.Since), Paused: paused}
	g.Blocker, err = s.executionIn(r, line.Job, exec)
	return append(groups, g), err
}
