package chronos

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/commit/groupschedules"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Erase cancels and removes the executions of a group (TriggerRequest.Group) in every job, also those that the group's
// handlers enqueue meanwhile. Their payloads, outputs, errors, logs, checkpoints, steps, signals and keys go with them, and so
// do their children ([TypedJob.AwaitAll]), and the schedules, pauses and rate counters of the group. All jobs share the names of groups, so use names such as
// "customer/47". It refuses an empty name.
//
// It returns how many executions it has removed, also with an error. After an error, repeat the call; until it
// succeeds, the group may be paused. [Scheduler.Wait] returns [ErrNotFound] for an erased execution.
//
// On a scheduler with the relay of an outbox, it first deletes the group's committed rows, and fails if the database does
// not answer within a second. So on SQLite, call it outside your transactions.
//
// The context of a running handler ends with ErrRevoked, and nothing that it saves or returns is kept. With that
// context, it can add no items or jobs, even through context.WithoutCancel, unless it has called Erase itself. Erase
// does not wait for it. Jobs that follow an erased execution lose their copy of its output and error. The calls of
// [TypedJob.AfterFailure] for it are removed like the group's own executions.
//
// A handler may erase its own group. Its execution is removed last, so a retry can finish the work. A handler that
// erases its own job gets no retry.
//
// In [Scheduler.NotableChanges], an entry about this group alone loses the name, its selection, its note and its actor.
// Other entries lose only an actor or owner that equals the group's name. Times and counts stay.
//
// When Erase returns, reads on this node and new backups lack the data. Within 24 hours it has left the files of
// each running node. Older backups keep it, and a restore brings it back. Changes lists who erased how many
// executions, without the name. To erase a whole job, use DeleteOptions.Erase.
func (s *Scheduler) Erase(ctx context.Context, group string) (int, error) {
	c, err := s.beginCall(ctx, checkGroup(group))
	if err != nil {
		return 0, err
	}
	q := Query{Group: group}
	ctx = s.outliveOwnErasure(ctx, q)
	e := s.newErasure(c)
	if caller := s.callingHandler(ctx); caller != nil {
		if at := caller.reachedBy(q); at != nil {
			e.caller = at.ID
			e.paused[at.Job] = true // a real pause would hold its retry
		}
	}
	if err := s.eraseRows(ctx, c, group); err != nil { // first, because without its key, a row that is an item would run again
		return 0, err
	}
	if err = e.begin(ctx, &raftfsm.BeginErasure{}); err == nil {
		err = e.removeExecutions(ctx, q)
	}
	if err == nil { // after the executions, which may be shed meanwhile
		err = e.removeFound(ctx, group, ledger.BareKeyErasures)
	}
	if err == nil { // only now, so that the group's line does not start meanwhile
		err = e.removeGroupPauses(ctx, group)
	}
	if err == nil {
		err = e.removeGroupRates(ctx, q)
	}
	if err == nil {
		err = e.removeFromNotable(ctx, q)
	}
	if err == nil && e.caller != "" {
		job, exec, _ := store.SplitID(e.caller)
		err = e.commitAll(ctx, []*raftfsm.Erase{{Job: job, What: &raftfsm.Erase_Execution{Execution: exec}}})
	}
	return e.removed, c.Fail(err)
}

// eraseJob deletes a job, and removes its executions, versions and changes.
func (s *Scheduler) eraseJob(ctx context.Context, id string, version uint64) error {
	c, err := s.beginCall(ctx, checkID("id", id))
	if err == nil {
		err = s.commits.CatchUp(ctx)
	}
	if err != nil {
		return err
	}
	q := Query{Job: id}
	ctx = s.outliveOwnErasure(ctx, q)
	err = c.DeleteInSteps(ctx, id, func(old planner.StoredJob) (*raftfsm.Command, error) {
		return s.deleteCommand(id, DeleteOptions{Version: version, DropTriggers: true}, old), nil
	})
	if err != nil && !errors.Is(err, ErrNotFound) { // it may have been deleted before, and have left its history
		return err
	}
	var job *store.Job
	err = s.view(func(r *store.Reader) (err error) {
		job, err = r.Job(id)
		return err
	})
	if err != nil {
		return err
	}
	// Erase even if the job is gone: records that retention has removed are still in the files, and followers may
	// have copies of their results.
	e := s.newErasure(c)
	if err = e.begin(ctx, &raftfsm.BeginErasure{OfJob: true}); err == nil {
		err = e.removeExecutions(ctx, q)
	}
	if err == nil {
		err = e.removeGroupRates(ctx, q)
	}
	if err == nil {
		err = e.removeFromNotable(ctx, q)
	}
	switch {
	case err != nil:
		return c.Fail(err)
	case job == nil:
		return noJob(id)
	}
	return c.Fail(e.commitAll(ctx, []*raftfsm.Erase{{Job: id, What: &raftfsm.Erase_DeletedJob{DeletedJob: true}}}))
}

// An erasure is a call that removes a group or a job.
type erasure struct {
	*commit.Call
	s       *Scheduler
	number  uint64 // of its record
	removed int    // executions
	caller  string // the execution that erases its own group. It goes last, so that its retry can finish the work

	attempted map[string]bool // IDs of executions; followers' copies in formats 1 to 5 name no group
	paused    map[string]bool // the jobs in which the group needs no further pause
}

func (s *Scheduler) newErasure(c *commit.Call) *erasure {
	return &erasure{s: s, Call: c, attempted: map[string]bool{}, paused: map[string]bool{}}
}

// begin commits the record of the erasure. When it returns, this node has applied all earlier writes.
func (e *erasure) begin(ctx context.Context, body *raftfsm.BeginErasure) error {
	e.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_ERASED, Selection: erasedInWords(body.OfJob)}
	err := e.s.view(func(r *store.Reader) error {
		limits, err := e.s.readRetention(r)
		if limits.Age > 0 {
			body.ForgetBefore = e.s.now().Add(-limits.Age).UnixNano()
		}
		return err
	})
	if err != nil {
		return err
	}
	out, err := e.Commit(ctx, commit.Fixed(&raftfsm.Command{Body: &raftfsm.Command_BeginErasure{BeginErasure: body}}))
	e.number = out.Res.GetToken()
	return err
}

// removeExecutions removes the executions of a group or a job and their children, and then the copies that followers have of their results.
func (e *erasure) removeExecutions(ctx context.Context, q Query) error {
	remove := e.removeOfJob
	if q.Group != "" {
		remove = e.removeOfGroup
	}
	if err := e.removeUnborn(ctx, q); err != nil { // first, so that the list of executions has those that are created meanwhile
		return err
	}
	for {
		if err := remove(ctx, q); err != nil {
			return err
		}
		before := e.removed
		if err := e.removeChildren(ctx, q); err != nil {
			return err
		}
		err := e.removeCopies(ctx, func(p *store.Parent) bool {
			return p.Job == q.Job || (q.Group != "" && p.Group == q.Group) || e.attempted[store.JoinID(p.Job, p.Execution)]
		})
		if err != nil || e.removed == before {
			return err
		}
		if err := e.s.awaitLastCalls(ctx, true); err != nil { // children and the calls of AfterFailure may have enqueued items
			return err
		}
	}
}

// removeOfJob removes the executions of a deleted job, which gets no further ones.
func (e *erasure) removeOfJob(ctx context.Context, q Query) error {
	found, err := e.list(ctx, q)
	if err != nil {
		return err
	}
	return e.commitAll(ctx, found.commands)
}

// removeOfGroup lists and removes the executions of a group, until none of its handlers can have run since the last
// list began. It pauses the group first, or items that each enqueue the next could outrun it. So it also ends if
// another caller keeps triggering.
func (e *erasure) removeOfGroup(ctx context.Context, q Query) error {
	for {
		if err := e.removeFound(ctx, q.Group, groupschedules.Erasures); err != nil {
			return err
		}
		found, err := e.list(ctx, q)
		if err != nil {
			return err
		}
		unpaused := slices.DeleteFunc(slices.Sorted(maps.Keys(found.liveJobs)), func(job string) bool { return e.paused[job] })
		if err := e.pauseGroup(ctx, q.Group, unpaused); err != nil {
			return err
		}
		if err := e.commitAll(ctx, found.commands); err != nil || len(found.liveJobs) == 0 {
			return err
		}
		if err := e.s.awaitLastCalls(ctx, found.runsElsewhere); err != nil {
			return err
		}
		if err := e.s.eraseRows(ctx, e.Call, q.Group); err != nil { // the handlers may have written some
			return err
		}
	}
}

// removeFound removes what find lists of a group in all jobs.
func (e *erasure) removeFound(ctx context.Context, group string, find func(*store.Reader, string) ([]*raftfsm.Erase, error)) error {
	var found []*raftfsm.Erase
	err := e.s.view(func(r *store.Reader) (err error) {
		found, err = find(r, group)
		return err
	})
	if err != nil {
		return err
	}
	return e.commitAll(ctx, found)
}

// An erasureList has the executions that an erasure has found.
type erasureList struct {
	// commands begins with the running executions, which may keep enqueuing. The others follow newest first, so that
	// the end of one starts no other.
	commands      []*raftfsm.Erase
	liveJobs      map[string]bool // their handlers may have enqueued items that the list lacks
	runsElsewhere bool            // an execution runs on another node
}

// list finds the executions that q selects.
func (e *erasure) list(ctx context.Context, q Query) (erasureList, error) {
	found := erasureList{liveJobs: map[string]bool{}}
	selected, err := q.ledger()
	if err != nil {
		return found, err
	}
	var running, others []*raftfsm.Erase
	for row, err := range ledger.Executions(ctx, e.s.source(), selected) {
		if err != nil {
			return found, err
		}
		x := row.Record
		if x.Attempts > 0 {
			e.attempted[store.JoinID(row.Job, row.Exec)] = true
		}
		if store.JoinID(row.Job, row.Exec) == e.caller {
			continue
		}
		if x.Attempts > 0 || !e.paused[row.Job] {
			found.liveJobs[row.Job] = true
		}
		cmd := &raftfsm.Erase{Job: row.Job, What: &raftfsm.Erase_Execution{Execution: row.Exec}}
		if x.Wait == store.Wait_WAIT_ASSIGNED {
			running = append(running, cmd)
			found.runsElsewhere = found.runsElsewhere || x.Node != e.s.options.Node
		} else {
			others = append(others, cmd)
		}
	}
	found.commands = slices.Concat(running, others)
	return found, nil
}

// lastCallsTime is how long Erase and EndGroup wait for the calls of handlers on other nodes.
const lastCallsTime = 500 * time.Millisecond

// awaitLastCalls waits for the calls that stopped handlers have under way. The state machine cannot refuse those that
// name no sender, because they have another context than the handler's.
func (s *Scheduler) awaitLastCalls(ctx context.Context, ranElsewhere bool) error {
	if ranElsewhere && s.commits.Clustered {
		_ = sleep.For(ctx, lastCallsTime)
	}
	return s.commits.Sync(ctx)
}

// pauseGroup pauses the group in some jobs, until removeGroupPauses.
func (e *erasure) pauseGroup(ctx context.Context, group string, jobs []string) error {
	return e.CommitEach(ctx, commit.Changes{
		Count: len(jobs),
		Job:   func(int) string { return "" },
		Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) {
			body := &raftfsm.PauseGroup{Job: jobs[i], Group: group}
			return &raftfsm.Command{Note: "its erasure has not finished", Body: &raftfsm.Command_PauseGroup{PauseGroup: body}}, nil
		},
		Done: func(i int, o commit.Outcome) error {
			if errors.Is(o.Err, ErrNotFound) { // the job is deleted
				return nil
			}
			e.paused[jobs[i]] = true
			return o.Err
		},
	})
}

// removeCopies removes the copies that followers (Job.Follow) keep of the output and error of erased
// executions, and the calls of AfterFailure for them. No index leads to the copies, so it reads all parents.
func (e *erasure) removeCopies(ctx context.Context, isErased func(*store.Parent) bool) error {
	hasResult := func(p *store.Parent) bool {
		return (len(p.Output) > 0 || p.Error != "" || p.Status == store.Status_STATUS_LOST || p.LateItem) && isErased(p)
	}
	if err := e.awaitFollowers(ctx, hasResult); err != nil {
		return err
	}
	var copies []*raftfsm.Erase
	var from store.ParentID
	readPage := func(r *store.Reader) (commands []*raftfsm.Erase, more bool, err error) {
		const parentsPerPage = 10_000
		var ofAfterFailure []store.ParentID
		read := 0
		err = r.AllParents(from, func(id store.ParentID, p *store.Parent) bool {
			if read == parentsPerPage {
				from = id
				more = true
				return false
			}
			read++
			switch {
			case !hasResult(p):
			case id.Job != afterFailureID(p.Job):
				commands = append(commands, erasureOfCopy(id))
			case store.JoinID(id.Job, id.Exec) != e.caller:
				ofAfterFailure = append(ofAfterFailure, id)
			}
			return true
		})
		for i := 0; i < len(ofAfterFailure) && err == nil; i++ {
			var cmd *raftfsm.Erase
			cmd, err = erasureOfCall(r, ofAfterFailure[i])
			commands = append(commands, cmd)
		}
		return commands, more, err
	}
	for cmd, err := range ledger.Pages(ctx, e.s.source(), readPage) {
		if err != nil {
			return err
		}
		copies = append(copies, cmd)
	}
	return e.commitAll(ctx, copies)
}

func erasureOfCopy(id store.ParentID) *raftfsm.Erase {
	return &raftfsm.Erase{Job: id.Job, What: &raftfsm.Erase_Parent{Parent: &raftfsm.ErasedParent{Execution: id.Exec, Number: id.Number}}}
}

// erasureOfCall returns the command that removes a call of AfterFailure, whose errors, logs and steps may quote the
// payload. The record of a pause has none of these, and gathers the failures of other groups, too, so it stays.
func erasureOfCall(r *store.Reader, id store.ParentID) (*raftfsm.Erase, error) {
	x, err := r.Execution(id.Job, id.Exec)
	if x.GetReason() == store.Reason_REASON_PAUSED {
		return erasureOfCopy(id), err
	}
	return &raftfsm.Erase{Job: id.Job, What: &raftfsm.Erase_Execution{Execution: id.Exec}}, err
}

// awaitFollowers waits until the state machine has copied the matching results to all followers, so that no
// copy appears after the erasure.
func (e *erasure) awaitFollowers(ctx context.Context, matches func(*store.Parent) bool) error {
	for {
		found := false
		err := e.s.view(func(r *store.Reader) error {
			return r.FollowNotices(0, func(notice *store.FollowNotice) (bool, error) {
				found = matches(notice.Parent)
				return !found, nil
			})
		})
		if err == nil && found {
			err = e.s.commits.Sync(ctx) // each log entry copies some more
		}
		if err != nil || !found {
			return err
		}
	}
}

// removeGroupPauses removes the pauses of a group in all jobs, because they have its name.
func (e *erasure) removeGroupPauses(ctx context.Context, group string) error {
	inAll, err := moduleCalls{e.s}.AllJobsPause(group)
	if inAll != nil { // first, or the jobs would keep their copies
		err = e.commitAll(ctx, []*raftfsm.Erase{{What: &raftfsm.Erase_AllJobsPause{AllJobsPause: group}}})
	}
	if err != nil {
		return err
	}
	var pauses []*raftfsm.Erase
	for job, err := range ledger.JobsPausing(ctx, e.s.source(), group) {
		if err != nil {
			return err
		}
		pauses = append(pauses, &raftfsm.Erase{Job: job, What: &raftfsm.Erase_GroupPause{GroupPause: group}})
	}
	return e.commitAll(ctx, pauses)
}

// removeGroupRates removes what Concurrency.RatePerGroup has counted for the group or job in q, because those records
// have both names.
func (e *erasure) removeGroupRates(ctx context.Context, q Query) error {
	var from store.GroupID
	readPage := func(r *store.Reader) (page []store.GroupID, more bool, err error) {
		err = r.GroupRates(q.Group, from, func(id store.GroupID) bool {
			from = id
			more = len(page) == ledger.PageSize
			if !more {
				page = append(page, id)
			}
			return !more
		})
		return page, more, err
	}
	var rates []*raftfsm.Erase
	for id, err := range ledger.Pages(ctx, e.s.source(), readPage) {
		if err != nil {
			return err
		}
		if id.Name == q.Group || id.Job == q.Job {
			rates = append(rates, &raftfsm.Erase{Job: id.Job, What: &raftfsm.Erase_GroupRate{GroupRate: store.GroupRateKey(id)}})
		}
	}
	return e.commitAll(ctx, rates)
}

// commitAll commits the commands of an erasure. A command removes only a limited number of records, so
// commitAll repeats it until nothing is left.
func (e *erasure) commitAll(ctx context.Context, left []*raftfsm.Erase) error {
	if err := e.s.eraseSignalRows(ctx, e.Call, left); err != nil {
		return err
	}
	for len(left) > 0 {
		some := left[:min(len(left), commit.BatchSize)] // CommitEach keeps the order only within a batch
		left = left[len(some):]
		err := e.CommitEach(ctx, commit.Changes{
			Count: len(some),
			Job:   func(int) string { return "" },
			Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) {
				some[i].Erasure = e.number
				return &raftfsm.Command{Body: &raftfsm.Command_Erase{Erase: some[i]}}, nil
			},
			Done: func(i int, o commit.Outcome) error {
				switch {
				case errors.Is(o.Err, ErrNotFound): // retention or another erasure was first
				case o.Err != nil:
					return o.Err
				case o.Res.Count > 0:
					left = append(left, some[i])
				case some[i].GetExecution() != "":
					e.removed++
				}
				return nil
			},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// changeFromErasure returns the entry of an erasure in the list of changes.
func changeFromErasure(e *store.Erasure) JobChange {
	return JobChange{At: timeFrom(e.At), Kind: EventErased, Erased: int(e.Executions), Actor: e.Actor, Note: erasedInWords(e.OfJob)}
}

func erasedInWords(isJob bool) string {
	if isJob {
		return "a job"
	}
	return "a group"
}

// removeFromNotable removes the group or job in q from the notable changes. It reads them all; their number is limited.
func (e *erasure) removeFromNotable(ctx context.Context, q Query) error {
	var all []*raftfsm.Erase
	for _, kind := range slices.Sorted(maps.Keys(notableKinds)) { // one at a time, so that no page is read twice
		list := &ledger.NotableList{Kinds: []store.NotableKind{kind}, From: math.MinInt64, Before: store.NotableIDAbove(math.MaxInt64)}
		readPage := func(r *store.Reader) ([]*store.Notable, bool, error) {
			page, err := list.Next(r, ledger.PageSize)
			return page, len(page) == ledger.PageSize, err
		}
		for n, err := range ledger.Pages(ctx, e.s.source(), readPage) {
			if err != nil {
				return err
			}
			if what := toErase(n, q.Job, q.Group); what != nil {
				all = append(all, &raftfsm.Erase{Job: q.Job, What: &raftfsm.Erase_Notable{Notable: what}})
			}
		}
	}
	return e.commitAll(ctx, all)
}

// toErase returns what the erasure of a job or a group removes from a change, nil if nothing. It compares only whole
// fields: a word in a note or a selection may mean anything, and the change belongs to somebody else.
func toErase(n *store.Notable, job, group string) *raftfsm.ErasedNotable {
	what := &raftfsm.ErasedNotable{}
	if job != "" {
		concernsOnlyIt := slices.Equal(n.Jobs, []string{job}) && !n.MoreJobs
		what.Texts = concernsOnlyIt
		what.Actor = concernsOnlyIt
	} else {
		what.Texts = n.Group == group || (n.Kind == store.NotableKind_NOTABLE_DECLARED && n.Owner == group)
		what.Actor = n.Group == group || n.Actor == group
	}
	if !what.Texts && !what.Actor && !slices.Contains(n.Jobs, job) {
		return nil
	}
	what.Id = []byte(store.NotableIDOf(n))
	return what
}
