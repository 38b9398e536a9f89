package machine

import (
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// When an execution ends, the jobs that follow it are notified at the end of the log entry. One
// entry can end a thousand executions, and one execution can have any number of followers. What
// exceeds the limits is kept as records (ends/), and later entries continue, oldest first.

// endedExecution describes an execution that has ended, for the jobs that run after it.
type endedExecution = store.Parent

// noticeBytesMax limits the record of a notice. An output that does not fit is left out.
const noticeBytesMax = store.MaxRecord / 2

// queueForFollowers queues a notice that x has ended for the jobs that run after its job (Job.Follow), if
// there are any. There is no notice if x has had no attempt since its creation or last redrive, unless it is a late item.
func (e *entry) queueForFollowers(job *jobState, exec string, x *store.Execution) error {
	isLateItem := store.IsLateItem(x) && e.follows(lateItemsAreFollowed)
	if len(e.m.followers.current) == 0 || (!store.HasStarted(x) && !isLateItem) {
		return nil
	}
	labels, err := e.labelsOf(job)
	if err != nil {
		return err
	}
	ended := &endedExecution{
		Job: job.id, Execution: exec, Status: x.Status, Reason: x.Reason, Error: x.Error, Output: x.Output, Truncated: x.Truncated,
		EndedAt: x.EndedAt, Depth: x.Depth, LateItem: isLateItem,
		Sequence: e.applied.Sequence + 1, // provisional: a rule matches only notices numbered after its creation
	}
	notice := &store.FollowNotice{Labels: labels, Parent: ended}
	if !e.m.followers.isFollowed(notice) {
		return nil
	}
	if proto.Size(notice) > noticeBytesMax { // each following job stores a copy, so keep it small
		ended.Output = nil
		ended.Truncated = true
		ended.Error = clip(ended.Error, errorKept)
	}
	isLost := x.Status == store.Status_STATUS_LOST && e.follows(lostParentsHaveGroups)
	if (len(ended.Output) > 0 || ended.Error != "" || isLost || isLateItem) && e.follows(parentsHaveGroups) {
		ended.Group = x.Group // the copy may outlast x
	}
	ended.Sequence = e.nextSequence() // only a notice that is needed uses up a number
	e.newNotices = append(e.newNotices, notice)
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

// endsByRule collects the ended executions for each follower, so that an entry changes each of them once.
type endsByRule map[*followRule][]*endedExecution

// notifyFollowers creates executions for the jobs that run after other jobs (Job.Follow). An execution that
// ends leaves a notice for them, and each has a rule that says which notices it wants.
func (e *entry) notifyFollowers() error {
	if !e.hasPendingNotices() {
		return nil
	}
	ends := endsByRule{}
	if err := e.deliverNotices(ends); err != nil {
		return err
	}
	for _, rule := range slices.SortedFunc(maps.Keys(ends), compareRules) {
		if err := e.tryRunFollower(rule, ends[rule]); err != nil {
			return err
		}
	}
	return nil
}

// hasPendingNotices reports whether a notice of an ended execution, from this log entry or an earlier one,
// has yet to reach the jobs that run after it.
func (e *entry) hasPendingNotices() bool { return e.hasStoredNotices() || len(e.newNotices) > 0 }

// hasStoredNotices reports whether a log entry has reached its work limit, and left notices of ended
// executions in the store for a later one.
func (e *entry) hasStoredNotices() bool { return e.m.firstPendingNotice != 0 }

// deliverNotices fills ends from the notices of ended executions, for the jobs that run after them
// (Job.Follow). Notices that earlier log entries have stored come first, then the new ones. At this
// entry's work limit, the rest is stored for the next.
func (e *entry) deliverNotices(ends endsByRule) error {
	var delivered []uint64                // sequence numbers of stored notices
	var undelivered []*store.FollowNotice // left to the next entry
	if e.hasStoredNotices() {
		err := e.tx.FollowNotices(e.m.firstPendingNotice, func(notice *store.FollowNotice) (bool, error) {
			if !e.deliverNotice(notice, ends) {
				undelivered = append(undelivered, notice)
				return false, nil
			}
			delivered = append(delivered, notice.Parent.GetSequence())
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	for _, notice := range e.newNotices {
		if len(undelivered) > 0 || !e.deliverNotice(notice, ends) { // none may overtake an earlier one
			undelivered = append(undelivered, notice)
		}
	}
	e.newNotices = nil
	return e.savePendingNotices(delivered, undelivered)
}

// savePendingNotices deletes the delivered notices, given by sequence number, and stores the undelivered
// ones. The next log entry resumes at the first of those (firstPendingNotice, 0 if none). A notice tells
// jobs that an execution which they run after has ended.
func (e *entry) savePendingNotices(delivered []uint64, undelivered []*store.FollowNotice) error {
	e.m.firstPendingNotice = 0
	for _, sequence := range delivered {
		if err := e.tx.DeleteFollowNotice(sequence); err != nil {
			return err
		}
	}
	for _, notice := range undelivered {
		if err := e.tx.PutFollowNotice(notice); recordTooBig(err) {
			continue // cannot happen for a valid job, and an invalid one must not stop the node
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

// deliverNotice adds an ended execution to ends, for each job that runs after it (Job.Follow). If the log
// entry reaches its work limit first, it returns false, and notice.LastNotified says where to continue.
func (e *entry) deliverNotice(notice *store.FollowNotice, ends endsByRule) (complete bool) {
	if e.atFollowLimit() {
		return false
	}
	e.followSteps++ // counts against the limit, even if no follower is left
	ended := notice.Parent
	size := proto.Size(ended)
	return e.m.followers.eachUnnotified(notice, func(rule *followRule) bool {
		if e.atFollowLimit() {
			return false
		}
		e.followSteps++
		e.notifiedBytes += size
		if len(ends[rule]) == 0 || rule.Follow.GetEach() { // without Each, further ends share the first one's run
			e.changedExecutions++
		}
		ends[rule] = append(ends[rule], ended)
		notice.LastNotified = rule.job
		return true
	})
}

// tryRunFollower has the job of rule f run after these ended executions (Job.Follow). If a record would
// become too large, it undoes that and skips this job, so that the other jobs still run.
func (e *entry) tryRunFollower(f *followRule, endedRuns []*endedExecution) error {
	before := e.savepoint()
	defer e.tx.releaseSavepoints()
	err := e.runFollower(f, endedRuns)
	if recordTooBig(err) {
		e.undo(before)
		return nil
	}
	return err
}

// runFollower makes a job run after executions of other jobs have ended (Job.Follow): once for all, or
// once for each. If the chain of jobs is too long, it records that it does not run. A pause holds the runs.
func (e *entry) runFollower(f *followRule, endedRuns []*endedExecution) error {
	job, err := e.loadJob(f.job)
	if err != nil || !job.exists() || job.generation() != f.Generation {
		return err
	}
	if job.state.Paused && !e.follows(pausedFollowerKeepsResults) {
		if err := e.countEndsDuringPause(job, endedRuns); err != nil {
			return err
		}
		return e.saveJob(job)
	}
	var toFollow []*endedExecution
	for _, ended := range endedRuns {
		if err := e.markRepeat(ended); err != nil {
			return err
		}
		switch {
		case ended.MayRepeat && runsAtMostOnce(job):
			err = e.recordNotFollowed(job, ended, store.Status_STATUS_MISSED, store.Reason_REASON_RESTORE)
		case ended.Depth >= store.DepthMax: // the limit stops jobs that follow each other in a cycle
			err = e.recordNotFollowed(job, ended, store.Status_STATUS_SKIPPED, store.Reason_REASON_DEPTH)
		case job.state.Paused && !e.follows(pausedFollowerWaits):
			err = e.keepEndDuringPause(job, ended)
		default:
			toFollow = append(toFollow, ended)
		}
		if err != nil {
			return err
		}
	}
	if f.Follow.GetEach() {
		err = e.followEach(job, toFollow)
	} else if len(toFollow) > 0 {
		err = e.followOnce(job, toFollow)
	}
	if err != nil {
		return err
	}
	return e.saveJob(job)
}

// recordNotFollowed records that a job does not run after an ended execution (Job.Follow), and why.
func (e *entry) recordNotFollowed(job *jobState, ended *endedExecution, status store.Status, reason store.Reason) error {
	exec := followKey(ended)
	x := e.newFollowing(job, ended)
	if err := e.addParents(job, exec, x, []*endedExecution{ended}); err != nil {
		return err
	}
	if reason == store.Reason_REASON_RESTORE { // only a redrive runs it, whose caller knows that it has not run
		x.MayRepeat = false
		e.setPriority(x, job.definition())
	}
	return e.createEnded(job, exec, x, status, reason)
}

// followOnce handles a job that runs after other jobs (Job.Follow), when some of their executions have
// ended. The job runs once for all of endedRuns, and that run records them as its causes (parents). If
// such a run already waits for its first attempt, it takes endedRuns too, and no new run is created.
func (e *entry) followOnce(job *jobState, endedRuns []*endedExecution) error {
	if exec := job.state.UnstartedFollowRun; exec != "" {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if canJoin(x) && !e.isAboutToExpire(job, x) {
			if err := e.addParents(job, exec, x, endedRuns); err != nil {
				return err
			}
			return e.tx.PutExecution(job.id, exec, x)
		}
	}
	job.state.UnstartedFollowRun = followKey(endedRuns[0])
	return e.createFollowing(job, endedRuns, e.newFollowing(job, endedRuns[0]))
}

// followEach has a job run once for each of these ended executions, which it follows. Unless the job
// allows overlaps, the runs are queued, so that none is skipped.
func (e *entry) followEach(job *jobState, endedRuns []*endedExecution) error {
	for _, ended := range endedRuns {
		x := e.newFollowing(job, ended)
		queueUnlessOverlapping(job, x)
		if err := e.createFollowing(job, []*endedExecution{ended}, x); err != nil {
			return err
		}
	}
	return nil
}

// createFollowing creates the execution x of a job that runs after other jobs (Job.Follow). endedRuns are
// the executions that cause x, earliest first; there is at least one. They are stored as x's parents.
func (e *entry) createFollowing(job *jobState, endedRuns []*endedExecution, x *store.Execution) error {
	earliest := endedRuns[0]
	exec := followKey(earliest) // x's key; it places x in the job's history at the end time of earliest
	if err := e.addParents(job, exec, x, endedRuns); err != nil {
		return err
	}
	return e.createExecution(job, exec, x)
}

// canJoin reports whether an execution of a job that follows others has yet to start. It can then also
// stand for executions that end in the meantime.
func canJoin(x *store.Execution) bool {
	return x.GetStatus() == store.Status_STATUS_PENDING && x.Wait != onNode && !wasAttempted(x)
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
func (e *entry) addParents(job *jobState, exec string, x *store.Execution, endedRuns []*endedExecution) error {
	for _, ended := range endedRuns {
		x.ParentCount++
		x.Depth = max(x.Depth, ended.Depth+1)
		x.MayRepeat = x.MayRepeat || ended.MayRepeat
		if err := e.tx.PutParent(job.id, exec, x.ParentCount, ended); err != nil {
			return err
		}
	}
	return nil
}

// removeParents removes the last n records of the runs that caused an execution (its parents). They are
// numbered from 1 to ParentCount. The caller saves or removes the execution.
func (e *entry) removeParents(job *jobState, one ledgerRecord, n uint64) error {
	for range n {
		if err := e.tx.DeleteParent(job.id, one.exec, one.x.ParentCount); err != nil {
			return err
		}
		one.x.ParentCount--
	}
	return nil
}
