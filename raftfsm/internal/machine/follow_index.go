package machine

import (
	"cmp"
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// followRule says whom a job follows. It counts for ends with a sequence number after since, up to
// Until (0: no limit). When an edit changes whom the job follows, another rule begins.
type followRule struct {
	job   string
	since uint64
	*store.Follower

	list jobOrLabel // the list of followerIndex that has it
}

// jobOrLabel is the key of a list in the index: a job by its ID, or all jobs with a label.
type jobOrLabel struct{ job, label, value string }

// followerIndex finds the followers of an execution that has ended. It is empty if no job follows
// another one. Its lists are sorted, so that an entry can continue where an earlier one has
// reached its limit.
type followerIndex struct {
	lists   map[jobOrLabel][]*followRule
	current map[string]*followRule // by job
	closed  []*followRule          // those for which no further end counts; sorted
}

func newFollowerIndex() followerIndex {
	return followerIndex{lists: map[jobOrLabel][]*followRule{}, current: map[string]*followRule{}}
}

// compareRules orders rules as their keys are ordered.
func compareRules(a, b *followRule) int {
	return cmp.Or(cmp.Compare(a.job, b.job), cmp.Compare(a.since, b.since))
}

// add indexes a job that runs after others, under the job or label that it follows. With Until set, the
// job has stopped following, and is kept only for executions that ended before.
func (x *followerIndex) add(f *followRule) {
	f.list = x.listFor(f.Follow)
	x.lists[f.list] = insertRule(x.lists[f.list], f)
	if f.Until == 0 {
		x.current[f.job] = f
	} else {
		x.closed = insertRule(x.closed, f)
	}
}

// listFor returns under which key a job that runs after others (a follower) is indexed: the job that it
// follows, or one of the labels that it asks for. It takes the label with the fewest followers, to keep
// the lists short.
func (x *followerIndex) listFor(f *store.Follow) jobOrLabel {
	if f.GetJob() != "" || len(f.GetLabels()) == 0 {
		return jobOrLabel{job: f.GetJob()}
	}
	best := jobOrLabel{}
	for i, l := range f.Labels {
		one := jobOrLabel{label: l.Key, value: l.Value}
		if i == 0 || len(x.lists[one]) < len(x.lists[best]) {
			best = one
		}
	}
	return best
}

// close notes that a job has stopped following. It is still notified of executions whose ends have
// sequence numbers up to until.
func (x *followerIndex) close(f *followRule, until uint64) {
	f.Until = until
	delete(x.current, f.job)
	x.closed = insertRule(x.closed, f)
}

// remove takes a job that runs after others out of all parts of the index.
func (x *followerIndex) remove(f *followRule) {
	x.lists[f.list] = removeRule(x.lists[f.list], f)
	if len(x.lists[f.list]) == 0 {
		delete(x.lists, f.list)
	}
	if x.current[f.job] == f { // after an edit, the job may have a newer entry
		delete(x.current, f.job)
	}
	x.closed = removeRule(x.closed, f)
}

// insertRule adds a rule to a sorted list.
func insertRule(list []*followRule, f *followRule) []*followRule {
	if n := len(list); n == 0 || compareRules(list[n-1], f) < 0 { // fast path: the store lists them in order
		return append(list, f)
	}
	at, _ := slices.BinarySearchFunc(list, f, compareRules)
	return slices.Insert(list, at, f)
}

func removeRule(list []*followRule, f *followRule) []*followRule {
	if at, found := slices.BinarySearchFunc(list, f, compareRules); found {
		return slices.Delete(list, at, at+1)
	}
	return list
}

// eachUnnotified calls fn for each job that should run after an ended execution (Job.Follow), and has not
// been notified of that end yet. notice describes the execution. fn gets the jobs' rules in the order of
// job IDs, until it returns false. eachUnnotified reports whether fn has accepted all of them.
func (x *followerIndex) eachUnnotified(notice *store.FollowNotice, fn func(*followRule) bool) (all bool) {
	lists := x.unnotifiedCandidates(notice)
	var previous *followRule
	for f := popSmallest(lists); f != nil; f = popSmallest(lists) {
		if f == previous { // a list comes twice if the ended job has a label twice
			continue
		}
		previous = f
		if f.matches(notice) && !fn(f) {
			return false
		}
	}
	return true
}

// popSmallest removes and returns the smallest element of several sorted lists, nil if all are empty.
func popSmallest(lists [][]*followRule) (smallest *followRule) {
	from := 0
	for i, list := range lists {
		if len(list) > 0 && (smallest == nil || compareRules(list[0], smallest) < 0) {
			smallest = list[0]
			from = i
		}
	}
	if smallest != nil {
		lists[from] = lists[from][1:]
	}
	return smallest
}

// unnotifiedCandidates returns the jobs that may follow an ended execution, and have not had its notice
// yet. There is one sorted list for those that name its job, and one for each label of that job.
func (x *followerIndex) unnotifiedCandidates(notice *store.FollowNotice) (out [][]*followRule) {
	ended := notice.Parent
	keys := []jobOrLabel{{job: ended.Job}}
	for _, l := range notice.Labels {
		keys = append(keys, jobOrLabel{label: l.Key, value: l.Value})
	}
	for _, key := range keys {
		if list := rulesAfter(x.lists[key], notice.LastNotified); len(list) > 0 {
			out = append(out, list)
		}
	}
	return out
}

// rulesAfter returns the part of a list, sorted by job, that comes after a job; all of it for "".
func rulesAfter(list []*followRule, job string) []*followRule {
	first := sort.Search(len(list), func(i int) bool { return list[i].job > job })
	return list[first:]
}

// matches reports whether the rule makes its job run after an ended execution. The execution must have ended while
// the rule applied, with the status that the rule asks for. It must be of another job, which the rule names or
// selects by labels.
func (f *followRule) matches(notice *store.FollowNotice) bool {
	ended := notice.Parent
	whileFollowing := ended.Sequence > f.since && (f.Until == 0 || ended.Sequence <= f.Until) // notices are numbered in order
	if !whileFollowing || ended.Job == f.job || !endsAs(ended, f.Follow.GetEnding()) {
		return false
	}
	if f.Follow.GetJob() != "" {
		return f.Follow.Job == ended.Job
	}
	for _, want := range f.Follow.GetLabels() {
		if !slices.ContainsFunc(notice.Labels, func(l *store.Label) bool { return l.Key == want.Key && l.Value == want.Value }) {
			return false
		}
	}
	return len(f.Follow.GetLabels()) > 0
}

// endsAs reports whether an execution has ended in the way that a job which runs after it asks for.
func endsAs(ended *endedExecution, want store.Ending) bool {
	switch want {
	case store.Ending_ENDING_SUCCESS:
		return ended.Status == store.Status_STATUS_SUCCEEDED
	case store.Ending_ENDING_FAILURE:
		return failed(ended.Status) || ended.LateItem
	default:
		return true
	}
}

// readFollowRules reads which jobs run after which others (Job.Follow). It also finds the oldest ended
// execution whose followers have not all been notified.
func (d *derived) readFollowRules(r records) error {
	d.followers = newFollowerIndex()
	return cmp.Or(d.addFollowRules(r), d.readFirstNotice(r))
}

func (d *derived) addFollowRules(r records) error {
	return r.Followers(func(job string, since uint64, f *store.Follower) (bool, error) {
		d.followers.add(&followRule{job: job, since: since, Follower: f})
		return true, nil
	})
}

func (d *derived) readFirstNotice(r records) error {
	d.firstPendingNotice = 0
	return r.FollowNotices(0, func(notice *store.FollowNotice) (bool, error) {
		d.firstPendingNotice = notice.Parent.GetSequence()
		return false, nil
	})
}

// rereadFollowRules replaces the rules in memory by those that a restore has loaded or removed.
func (e *entry) rereadFollowRules() error {
	followers := e.m.followers
	firstPending := e.m.firstPendingNotice
	e.onUndo(func() {
		e.m.followers = followers
		e.m.firstPendingNotice = firstPending
	})
	return e.m.readFollowRules(e.tx)
}

// updateFollowRule records after which other jobs a job runs from now on (Job.Follow). It is called when
// the job is created or edited.
func (e *entry) updateFollowRule(job *jobState) error {
	want := job.definition().GetFollow()
	old := e.m.followers.current[job.id]
	if old != nil && old.Generation == job.record.Generation && proto.Equal(old.Follow, want) {
		return nil
	}
	if err := e.stopFollowing(job); err != nil {
		return err
	}
	if want == nil {
		return nil
	}
	// Ends of executions are numbered. Only those after the current number count.
	f := &followRule{job: job.id, since: e.applied.Sequence, Follower: &store.Follower{Generation: job.record.Generation, Follow: want}}
	e.m.followers.add(f)
	e.onUndo(func() { e.m.followers.remove(f) })
	return e.tx.PutFollower(f.job, f.since, f.Follower)
}

// stopFollowing ends the rule by which a job runs after other jobs (Job.Follow), if it has one. If notices
// of ended executions have yet to be delivered, the rule is kept for those only (closed).
func (e *entry) stopFollowing(job *jobState) error {
	rule := e.m.followers.current[job.id]
	if rule == nil {
		return nil
	}
	until := e.applied.Sequence // later notices get higher sequence numbers
	if neverApplied := until == rule.since; neverApplied || !e.hasPendingNotices() {
		return e.deleteFollowRule(rule)
	}
	e.m.followers.close(rule, until)
	e.onUndo(func() {
		e.m.followers.remove(rule)
		rule.Until = 0
		e.m.followers.add(rule)
	})
	return e.tx.PutFollower(rule.job, rule.since, rule.Follower)
}

// removeClosedFollowRules deletes closed rules, as many as one log entry may. A rule says "run job B after
// job A" (Job.Follow). It is closed if an edit or deletion of B has ended it, but it may still apply to
// executions of A that ended earlier.
func (e *entry) removeClosedFollowRules() error {
	// A stored notice is an ended execution that has yet to be checked against the rules, closed ones too.
	if e.hasStoredNotices() {
		return nil
	}
	for len(e.m.followers.closed) > 0 {
		if e.followSteps >= followStepsMax {
			e.continueInNextEntry()
			return nil
		}
		e.followSteps++
		if err := e.deleteFollowRule(e.m.followers.closed[0]); err != nil {
			return err
		}
	}
	return nil
}

// deleteFollowRule removes a Job.Follow rule from memory and from the store, where its key is the job
// and the sequence number since which it applies.
func (e *entry) deleteFollowRule(f *followRule) error {
	e.m.followers.remove(f)
	e.onUndo(func() { e.m.followers.add(f) })
	return e.tx.DeleteFollower(f.job, f.since)
}

// isFollowed reports whether any job follows the end of an execution.
func (x *followerIndex) isFollowed(notice *store.FollowNotice) (found bool) {
	x.eachUnnotified(notice, func(*followRule) bool {
		found = true
		return false
	})
	return found
}
