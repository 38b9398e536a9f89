package machine

import (
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// When an execution ends, the jobs that follow it are notified at the end of the log entry. One
// entry can end a thousand executions, and one execution can have any number of followers. What
// exceeds the limits is kept as records (ends/), and later entries continue, oldest first.

// endedExecution describes an execution that has ended, for the jobs that run after it.
type endedExecution = store.Parent

// These limit how much an entry does to notify followers.
const (
	followStepsMax   = 2_000
	notifiedBytesMax = 256 << 10
)

// endBytesMax limits the record of an end. An output that does not fit is left out.
const endBytesMax = store.MaxRecord / 2

// queueForFollowers queues the end of an execution for the jobs that follow it (Job.Follow), if there are
// any. An execution that never ran does not count. After a redrive it counts again.
func (e *entry) queueForFollowers(job *jobState, exec string, x *store.Execution) error {
	hasRun := x.Attempts > x.AttemptsBeforeRedrive // attempts before the last redrive do not count
	if len(e.m.followers.current) == 0 || !hasRun {
		return nil
	}
	labels, err := e.labelsOf(job)
	if err != nil {
		return err
	}
	// The end gets the next sequence number, but uses it up only if some job follows it.
	end := &store.FollowNotice{Labels: labels, Parent: &endedExecution{
		Job: job.id, Execution: exec, Status: x.Status, Reason: x.Reason, Error: x.Error, Output: x.Output, Truncated: x.Truncated,
		EndedAt: x.EndedAt, Depth: x.Depth, Sequence: e.applied.Sequence + 1,
	}}
	if !e.m.followers.isFollowed(end) {
		return nil
	}
	if p := end.Parent; proto.Size(end) > endBytesMax { // each following job stores a copy, so keep it small
		p.Output, p.Truncated, p.Error = nil, true, clip(p.Error, errorKept)
	}
	end.Parent.Sequence = e.nextSequence()
	e.ends = append(e.ends, end)
	return nil
}

// labelsOf returns the labels of a job. A deleted job has those of its last definition.
func (e *entry) labelsOf(job *jobState) ([]*store.Label, error) {
	if job.exists() || job.record == nil {
		return job.definitionOrNil().GetLabels(), nil
	}
	v, err := e.tx.Version(job.id, job.record.Version-1) // the deletion is a version of its own
	return v.GetDefinition().GetLabels(), err
}

// notification collects the ends for each follower, so that an entry changes each of them once.
type notification struct {
	e              *entry
	endsByFollower map[*follower][]*endedExecution
}

// notifyFollowers creates executions for the jobs that run after other jobs (followers, see
// Job.Follow), now that executions of those have ended. Ends that earlier log entries have left come
// first. What exceeds the limits waits for the next entry. Once no end is left, it forgets the jobs
// that have stopped following.
func (e *entry) notifyFollowers() error {
	if e.m.firstPendingNotice == 0 && len(e.ends) == 0 { // no ends, from earlier entries or this one
		return e.removeClosedFollowRules()
	}
	t := &notification{e: e, endsByFollower: map[*follower][]*endedExecution{}}
	if err := t.collect(); err != nil {
		return err
	}
	for _, f := range sortedFollowers(t.endsByFollower) {
		if err := e.tryRunFollower(f, t.endsByFollower[f]); err != nil {
			return err
		}
	}
	if e.m.firstPendingNotice != 0 { // the ends that are left may still need former followers
		return nil
	}
	return e.removeClosedFollowRules()
}

// collect finds the jobs that run after each ended execution (its followers), oldest end first, until
// the log entry reaches its limit. Ends that earlier entries have left in the store come first.
func (t *notification) collect() error {
	e := t.e
	var done []uint64                // sequence numbers of stored ends whose followers were all found
	var rest []*store.FollowNotice   // left to the next entry
	if e.m.firstPendingNotice != 0 { // earlier entries have left ends
		err := e.tx.FollowNotices(e.m.firstPendingNotice, func(end *store.FollowNotice) (bool, error) {
			if !t.collectFollowersOf(end) {
				rest = append(rest, end)
				return false, nil
			}
			done = append(done, end.Parent.GetSequence())
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	for _, end := range e.ends {
		if len(rest) > 0 || !t.collectFollowersOf(end) { // none may overtake an earlier one
			rest = append(rest, end)
		}
	}
	e.ends = nil
	return e.savePendingNotices(done, rest)
}

// savePendingNotices stores the notices in rest for the next log entry, and deletes the delivered ones,
// whose sequence numbers are in done. A notice tells jobs that an execution they follow has ended.
func (e *entry) savePendingNotices(done []uint64, rest []*store.FollowNotice) error {
	e.m.firstPendingNotice = 0
	for _, sequence := range done {
		if err := e.tx.DeleteFollowNotice(sequence); err != nil {
			return err
		}
	}
	for _, notice := range rest {
		if err := e.tx.PutFollowNotice(notice); recordTooBig(err) {
			continue // drop it; the notice of a job that has passed validation always fits
		} else if err != nil {
			return err
		}
		e.continueInNextEntry()
		if e.m.firstPendingNotice == 0 {
			e.m.firstPendingNotice = notice.Parent.Sequence
		}
	}
	return nil
}

// collectFollowersOf adds an ended execution to the list of each job that runs after it (a follower). If
// the log entry reaches its limit first, it returns false, and notice.LastNotified says where to continue.
func (t *notification) collectFollowersOf(notice *store.FollowNotice) (complete bool) {
	if t.atLimit() {
		return false
	}
	t.e.followSteps++ // counts against the limit, even if no follower is left
	ended := notice.Parent
	size := proto.Size(ended)
	return t.e.m.followers.eachUnnotified(notice, func(f *follower) bool {
		if t.atLimit() {
			return false
		}
		t.countAgainstLimits(f, size)
		t.endsByFollower[f] = append(t.endsByFollower[f], ended)
		notice.LastNotified = f.job
		return true
	})
}

// countAgainstLimits charges the log entry for telling the job f about one ended execution. f will
// store a description of it, which has size bytes.
func (t *notification) countAgainstLimits(f *follower, size int) {
	isFirstEnd, runsForEachEnd := t.endsByFollower[f] == nil, f.Follow.GetEach()
	if isFirstEnd || runsForEachEnd {
		t.e.changedExecutions++ // f gets a new execution
	}
	t.e.followSteps++
	t.e.notifiedBytes += size
}

// atLimit reports whether the entry must leave further followers to the next one. Half of what an
// entry may change is for queued executions.
func (t *notification) atLimit() bool {
	e := t.e
	return e.followSteps >= followStepsMax || e.notifiedBytes >= notifiedBytesMax || e.changedExecutions >= workMax/2 || e.workBytes >= workBytesMax/2
}

// tryRunFollower has the job f run after these ended executions, which it follows. If a record would
// become too large, it undoes that and ignores the ends, so that the other followers get theirs.
func (e *entry) tryRunFollower(f *follower, ends []*endedExecution) error {
	before := e.savepoint()
	defer e.tx.releaseSavepoints()
	err := e.runFollower(f, ends)
	if recordTooBig(err) {
		return e.undo(before)
	}
	return err
}

// runFollower makes a job run after executions of other jobs have ended (Job.Follow): once for all, or
// once for each. If the job is paused, or the chain of jobs is too long, it records that it does not
// run.
func (e *entry) runFollower(f *follower, ends []*endedExecution) error {
	job, err := e.loadJob(f.job)
	if err != nil || !job.exists() || job.generation() != f.Generation {
		return err
	}
	if job.state.Paused {
		if err := e.countEndsDuringPause(job, ends); err != nil {
			return err
		}
		return e.saveJob(job)
	}
	var withinDepth []*endedExecution
	for _, ended := range ends {
		if ended.Depth < store.DepthMax { // the limit stops jobs that follow each other in a cycle
			withinDepth = append(withinDepth, ended)
		} else if err := e.recordSkippedFollow(job, []*endedExecution{ended}, store.Reason_REASON_DEPTH); err != nil {
			return err
		}
	}
	if f.Follow.GetEach() {
		err = e.followEach(job, withinDepth)
	} else if len(withinDepth) > 0 {
		err = e.followOnce(job, withinDepth)
	}
	if err != nil {
		return err
	}
	return e.saveJob(job)
}

// countEndsDuringPause records that a paused job does not run after these executions of other jobs (its
// parents, see Job.Follow). One skipped record for the whole pause counts them.
func (e *entry) countEndsDuringPause(job *jobState, ends []*endedExecution) error {
	var x *store.Execution
	if job.state.SkippedFollowRun != "" { // the key of that record
		var err error
		if x, err = e.tx.Execution(job.id, job.state.SkippedFollowRun); err != nil {
			return err
		}
	}
	if x == nil {
		job.state.SkippedFollowRun = followKey(ends[0])
		return e.recordSkippedFollow(job, ends, store.Reason_REASON_PAUSED)
	}
	x.ParentCount, x.EndedAt = x.ParentCount+uint64(len(ends)), e.now
	e.reportRunsNotMade(job.id, job.state.SkippedFollowRun, x, uint64(len(ends)))
	return e.tx.PutExecution(job.id, job.state.SkippedFollowRun, x)
}

// recordSkippedFollow records that a job does not run after these executions of other jobs (its parents,
// see Job.Follow). During a pause it only counts them; otherwise it also stores which they were.
func (e *entry) recordSkippedFollow(job *jobState, ends []*endedExecution, reason store.Reason) error {
	exec, x := followKey(ends[0]), e.newFollowing(job, ends[0])
	// The record begins like every new execution, and writeEnd ends it at once. Both steps are events.
	x.Status, x.Version, x.CreatedAt = store.Status_STATUS_PENDING, job.version(), e.now
	if reason == store.Reason_REASON_PAUSED {
		x.ParentCount = uint64(len(ends))
	} else if err := e.addParents(job, exec, x, ends); err != nil {
		return err
	}
	job.state.Rows++ // counts the job's records
	e.report(command.ExecutionCreated, job.id, exec, x)
	return e.writeEnd(job, exec, x, store.Status_STATUS_SKIPPED, reason)
}

// followOnce has a job run once after all of these ended executions of other jobs (Job.Follow). If its
// execution for earlier ones has not started, they are added to the parents of that one.
func (e *entry) followOnce(job *jobState, ends []*endedExecution) error {
	if exec := job.state.UnstartedFollowRun; exec != "" {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if canJoin(x) {
			if err := e.addParents(job, exec, x, ends); err != nil {
				return err
			}
			return e.tx.PutExecution(job.id, exec, x)
		}
	}
	job.state.UnstartedFollowRun = followKey(ends[0])
	return e.createFollowing(job, ends, e.newFollowing(job, ends[0]))
}

// followEach has a job run once for each of these ended executions, which it follows. Unless the job
// allows overlaps, the runs are queued, so that none is skipped.
func (e *entry) followEach(job *jobState, ends []*endedExecution) error {
	for _, ended := range ends {
		x := e.newFollowing(job, ended)
		if job.definition().Overlap != store.Overlap_OVERLAP_ALLOW_ALL {
			x.HasOverlap, x.Overlap = true, store.Overlap_OVERLAP_QUEUE
		}
		if err := e.createFollowing(job, []*endedExecution{ended}, x); err != nil {
			return err
		}
	}
	return nil
}

// createFollowing creates the execution x, and stores the ended executions of other jobs that caused
// it.
func (e *entry) createFollowing(job *jobState, ends []*endedExecution, x *store.Execution) error {
	exec := followKey(ends[0])
	if err := e.addParents(job, exec, x, ends); err != nil {
		return err
	}
	return e.createExecution(job, exec, x)
}

// canJoin reports whether an execution of a job that follows others has yet to start. It can then also
// stand for executions that end in the meantime.
func canJoin(x *store.Execution) bool {
	return x.GetStatus() == store.Status_STATUS_PENDING && x.Wait != store.Wait_WAIT_ASSIGNED && x.Attempts == 0
}

// newFollowing returns a new execution for a job that follows others. It is due when first, the
// execution that causes it, has ended.
func (e *entry) newFollowing(job *jobState, first *endedExecution) *store.Execution {
	return &store.Execution{Generation: job.generation(), Due: first.EndedAt, ReadyAt: e.now, Origin: store.Origin_ORIGIN_FOLLOW}
}

// followKey returns the ledger key for an execution of a job that follows others. first is the
// earliest of the ended executions that cause it.
func followKey(first *endedExecution) string {
	return store.ExecutionKey(first.EndedAt, store.Origin_ORIGIN_FOLLOW, strconv.FormatUint(first.Sequence, 36))
}

// addParents stores ended executions of other jobs as the parents that caused x. x.Depth is the length
// of the longest chain that led to x; its limit stops cycles. The caller saves x.
func (e *entry) addParents(job *jobState, exec string, x *store.Execution, ends []*endedExecution) error {
	for _, ended := range ends {
		x.ParentCount++
		x.Depth = max(x.Depth, ended.Depth+1)
		if err := e.tx.PutParent(job.id, exec, x.ParentCount, ended); err != nil {
			return err
		}
	}
	return nil
}

// removeParents removes the records of which executions of other jobs caused x (its parents), before
// retention removes x itself. They are numbered from 1. budget is how many may still be removed.
func (e *entry) removeParents(job *jobState, exec string, x *store.Execution, budget *int) (allRemoved bool, err error) {
	if x.Reason == store.Reason_REASON_PAUSED { // during a pause, parents are counted but not stored
		return true, nil
	}
	for ; x.ParentCount > 0; x.ParentCount-- {
		if *budget == 0 { // save the lower count, so that the next command continues there
			return false, e.tx.PutExecution(job.id, exec, x)
		}
		*budget--
		if err := e.tx.DeleteParent(job.id, exec, x.ParentCount); err != nil {
			return false, err
		}
	}
	return true, nil
}
