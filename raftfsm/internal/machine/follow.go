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

// These limit how much an entry does to notify followers.
const (
	notifiedMax      = 2_000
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
	end := &store.FollowNotice{Labels: labels, Parent: &store.Parent{
		Job: job.id, Execution: exec, Status: x.Status, Reason: x.Reason, Error: x.Error, Output: x.Output, Truncated: x.Truncated,
		EndedAt: x.EndedAt, Depth: x.Depth, Sequence: e.applied.Sequence + 1,
	}}
	if !e.m.followers.isFollowed(end) {
		return nil
	}
	if p := end.Parent; proto.Size(end) > endBytesMax { // each following job stores a copy, so keep it small
		p.Output, p.Truncated, p.Error = nil, true, clip(p.Error, errorKept)
	}
	end.Parent.Sequence = e.nextToken() // ends and fencing tokens share one counter
	e.ends = append(e.ends, end)
	return nil
}

// labelsOf returns the labels of a job. A deleted job has those of its last definition.
func (e *entry) labelsOf(job *jobState) ([]*store.Label, error) {
	if job.exists() || job.record == nil {
		return job.live.GetDefinition().GetLabels(), nil
	}
	v, err := e.tx.Version(job.id, job.record.Version-1) // the deletion is a version of its own
	return v.GetDefinition().GetLabels(), err
}

// notification collects the ends for each follower, so that an entry changes each of them once.
type notification struct {
	e              *entry
	endsByFollower map[*follower][]*store.Parent
}

// notifyFollowers creates executions for the jobs that run after other jobs (followers, see
// Job.Follow), now that executions of those have ended. Ends that earlier log entries have left come
// first. What exceeds the limits waits for the next entry. Once no end is left, it forgets the jobs
// that have stopped following.
func (e *entry) notifyFollowers() error {
	if e.m.firstPendingEnd == 0 && len(e.ends) == 0 { // no ends, from earlier entries or this one
		return e.removeClosedFollowers()
	}
	t := &notification{e: e, endsByFollower: map[*follower][]*store.Parent{}}
	if err := t.collect(); err != nil {
		return err
	}
	for _, f := range sortedFollowers(t.endsByFollower) {
		if err := e.tryRunFollower(f, t.endsByFollower[f]); err != nil {
			return err
		}
	}
	if e.m.firstPendingEnd != 0 { // the ends that are left may still need former followers
		return nil
	}
	return e.removeClosedFollowers()
}

// collect finds the jobs that run after each ended execution (its followers), oldest end first, until
// the log entry reaches its limit. Ends that earlier entries have left in the store come first.
func (t *notification) collect() error {
	e := t.e
	var done []uint64              // sequence numbers of stored ends whose followers were all found
	var rest []*store.FollowNotice // left to the next entry
	if e.m.firstPendingEnd != 0 {  // earlier entries have left ends
		err := e.tx.FollowNotices(e.m.firstPendingEnd, func(end *store.FollowNotice) (bool, error) {
			if !t.notifyAll(end) {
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
		if len(rest) > 0 || !t.notifyAll(end) { // none may overtake an earlier one
			rest = append(rest, end)
		}
	}
	e.ends = nil
	return e.savePendingEnds(done, rest)
}

// savePendingEnds updates the stored list of ended executions that other jobs still have to run after
// (Job.Follow). It deletes those with the sequence numbers in done, and stores rest for the next log
// entry.
func (e *entry) savePendingEnds(done []uint64, rest []*store.FollowNotice) error {
	e.m.firstPendingEnd = 0
	for _, sequence := range done {
		if err := e.tx.DeleteFollowNotice(sequence); err != nil {
			return err
		}
	}
	for _, end := range rest {
		if err := e.tx.PutFollowNotice(end); recordTooBig(err) {
			continue // the end is dropped; only a job that bypassed validation has so many labels
		} else if err != nil {
			return err
		}
		e.eff.More = true
		if e.m.firstPendingEnd == 0 {
			e.m.firstPendingEnd = end.Parent.Sequence
		}
	}
	return nil
}

// notifyAll notes the end of an execution for each job that runs after it (a follower). notifyFollowers
// creates their executions later. It returns false if the log entry reached its limit first.
func (t *notification) notifyAll(end *store.FollowNotice) bool {
	if t.atLimit() {
		return false
	}
	t.e.notified++                 // counts against the limit, even if no follower is left
	size := proto.Size(end.Parent) // Parent describes the ended execution; each follower stores a copy
	return t.e.m.followers.each(end, func(f *follower) bool {
		if t.atLimit() {
			return false
		}
		if t.endsByFollower[f] == nil || f.Follow.GetEach() {
			t.e.work++ // the follower gets one execution for all ends, or one for each
		}
		t.endsByFollower[f] = append(t.endsByFollower[f], end.Parent)
		t.e.notified++
		t.e.notifiedBytes += size
		end.LastNotified = f.job // where the next entry continues
		return true
	})
}

// atLimit reports whether the entry must leave further followers to the next one. Half of what an
// entry may change is for queued executions.
func (t *notification) atLimit() bool {
	e := t.e
	return e.notified >= notifiedMax || e.notifiedBytes >= notifiedBytesMax || e.work >= workMax/2 || e.workBytes >= workBytesMax/2
}

// tryRunFollower has the job f run after these ended executions, which it follows. If a record would
// become too large, it undoes that and ignores the ends, so that the other followers get theirs.
func (e *entry) tryRunFollower(f *follower, ends []*store.Parent) error {
	defer e.tx.Keep() // releases the savepoint
	before := e.savepoint()
	err := e.runFollower(f, ends)
	if recordTooBig(err) {
		return e.undo(before)
	}
	return err
}

// runFollower makes a job run after executions of other jobs have ended (Job.Follow): once for all, or
// once for each. If the job is paused, or the chain of jobs is too long, it records that it does not
// run.
func (e *entry) runFollower(f *follower, ends []*store.Parent) error {
	job, err := e.loadJob(f.job)
	if err != nil || !job.exists() || job.live.Generation != f.Generation {
		return err
	}
	if job.state.Paused {
		if err := e.countEndsDuringPause(job, ends); err != nil {
			return err
		}
		return e.saveJob(job)
	}
	var withinDepth []*store.Parent
	for _, ended := range ends {
		if ended.Depth < store.DepthMax { // the limit stops jobs that follow each other in a cycle
			withinDepth = append(withinDepth, ended)
		} else if err := e.skipEnds(job, []*store.Parent{ended}, store.Reason_REASON_DEPTH); err != nil {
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

// countEndsDuringPause records that a job, because it is paused, does not run after these ended
// executions of other jobs (Job.Follow). One skipped record for the whole pause counts them, in its
// field Parents.
func (e *entry) countEndsDuringPause(job *jobState, ends []*store.Parent) error {
	var x *store.Execution
	if job.state.SkippedFollowRun != "" { // the key of that record
		var err error
		if x, err = e.tx.Execution(job.id, job.state.SkippedFollowRun); err != nil {
			return err
		}
	}
	if x == nil {
		job.state.SkippedFollowRun = followKey(ends[0])
		return e.skipEnds(job, ends, store.Reason_REASON_PAUSED)
	}
	x.ParentCount, x.EndedAt = x.ParentCount+uint64(len(ends)), e.now
	e.reportRange(job.id, job.state.SkippedFollowRun, x, uint64(len(ends)))
	return e.tx.PutExecution(job.id, job.state.SkippedFollowRun, x)
}

// skipEnds records that a job does not run after these ended executions of other jobs (Job.Follow).
// During a pause it only counts them, in x.Parents; otherwise it also stores which they were.
func (e *entry) skipEnds(job *jobState, ends []*store.Parent, reason store.Reason) error {
	exec, x := followKey(ends[0]), e.newFollowing(job, ends[0])
	// The record begins like every new execution, and writeEnd ends it at once. Both steps are events.
	x.Status, x.Version, x.CreatedAt = store.Status_STATUS_PENDING, job.live.Version, e.now
	if reason == store.Reason_REASON_PAUSED {
		x.ParentCount = uint64(len(ends))
	} else if err := e.addCauses(job, exec, x, ends); err != nil {
		return err
	}
	job.state.Rows++ // counts the job's records
	e.report(command.ExecutionCreated, job.id, exec, x)
	return e.writeEnd(job, exec, x, store.Status_STATUS_SKIPPED, reason)
}

// followOnce has a job run once after all of these ended executions of other jobs (Job.Follow). If its
// execution for earlier ones (Collecting) has not started, they are added to the causes of that one.
func (e *entry) followOnce(job *jobState, ends []*store.Parent) error {
	if exec := job.state.UnstartedFollowRun; exec != "" {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if canJoin(x) {
			if err := e.addCauses(job, exec, x, ends); err != nil {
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
func (e *entry) followEach(job *jobState, ends []*store.Parent) error {
	for _, ended := range ends {
		x := e.newFollowing(job, ended)
		if job.live.Definition.Overlap != store.Overlap_OVERLAP_ALLOW_ALL {
			x.HasOverlap, x.Overlap = true, store.Overlap_OVERLAP_QUEUE
		}
		if err := e.createFollowing(job, []*store.Parent{ended}, x); err != nil {
			return err
		}
	}
	return nil
}

// createFollowing creates the execution x, and stores the ended executions of other jobs that caused
// it.
func (e *entry) createFollowing(job *jobState, ends []*store.Parent, x *store.Execution) error {
	exec := followKey(ends[0])
	if err := e.addCauses(job, exec, x, ends); err != nil {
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
func (e *entry) newFollowing(job *jobState, first *store.Parent) *store.Execution {
	return &store.Execution{Generation: job.live.Generation, Due: first.EndedAt, ReadyAt: e.now, Origin: store.Origin_ORIGIN_FOLLOW}
}

// followKey returns the ledger key for an execution of a job that follows others. first is the
// earliest of the ended executions that cause it.
func followKey(first *store.Parent) string {
	return store.ExecutionKey(first.EndedAt, store.Origin_ORIGIN_FOLLOW, strconv.FormatUint(first.Sequence, 36))
}

// addCauses stores ended executions of other jobs as the causes (parents) of x. x.Depth is the length
// of the longest chain that led to x; its limit stops cycles. The caller saves x.
func (e *entry) addCauses(job *jobState, exec string, x *store.Execution, ends []*store.Parent) error {
	for _, ended := range ends {
		x.ParentCount++
		x.Depth = max(x.Depth, ended.Depth+1)
		if err := e.tx.PutParent(job.id, exec, x.ParentCount, ended); err != nil {
			return err
		}
	}
	return nil
}

// removeCauses removes an execution's notes on which executions of other jobs caused it, before
// retention removes the execution itself. They are numbered from 1 to x.Parents. It begins with the
// newest, and reports whether none is left. budget is how many may still be removed.
func (e *entry) removeCauses(job *jobState, one ledgerRecord, budget *int) (all bool, err error) {
	x := one.x
	if x.ParentCount == 0 || x.Reason == store.Reason_REASON_PAUSED { // during a pause, causes are counted but not stored
		return true, nil
	}
	for ; x.ParentCount > 0; x.ParentCount-- {
		if *budget == 0 {
			return false, e.tx.PutExecution(job.id, one.exec, x)
		}
		*budget--
		if err := e.tx.DeleteParent(job.id, one.exec, x.ParentCount); err != nil {
			return false, err
		}
	}
	return true, nil
}
