package machine

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// follower says whom a job follows. It counts for ends with a sequence number after since, up to
// Until (0: no limit). When an edit changes whom the job follows, another follower begins.
type follower struct {
	job   string
	since uint64
	*store.Follower

	list followed // the list of followerIndex that has it
}

// followed is the key of a list in the index: a job by its ID, or all jobs with a label.
type followed struct{ job, label, value string }

// followerIndex finds the followers of an execution that has ended. It is empty if no job follows
// another one. Its lists are sorted, so that an entry can continue where an earlier one has
// reached its limit.
type followerIndex struct {
	lists   map[followed][]*follower
	current map[string]*follower // by job
	closed  []*follower          // those for which no further end counts; sorted
}

func newFollowerIndex() followerIndex {
	return followerIndex{lists: map[followed][]*follower{}, current: map[string]*follower{}}
}

// compareFollowers orders followers as their keys are ordered.
func compareFollowers(a, b *follower) int {
	return cmp.Or(cmp.Compare(a.job, b.job), cmp.Compare(a.since, b.since))
}

// add indexes a job that runs after others, under the job or label that it follows. With Until set, the
// job has stopped following, and is kept only for executions that ended before.
func (x *followerIndex) add(f *follower) {
	f.list = x.listFor(f.Follow)
	x.lists[f.list] = insertFollower(x.lists[f.list], f)
	if f.Until == 0 {
		x.current[f.job] = f
	} else {
		x.closed = insertFollower(x.closed, f)
	}
}

// listFor returns under which key a job that runs after others (a follower) is indexed: the job that it
// follows, or one of the labels that it asks for. It takes the label with the fewest followers, to keep
// the lists short.
func (x *followerIndex) listFor(f *store.Follow) followed {
	if f.GetJob() != "" || len(f.GetLabels()) == 0 {
		return followed{job: f.GetJob()}
	}
	best := followed{}
	for i, l := range f.Labels {
		one := followed{label: l.Key, value: l.Value}
		if i == 0 || len(x.lists[one]) < len(x.lists[best]) {
			best = one
		}
	}
	return best
}

// close notes that a job has stopped following. It is still notified of executions whose ends have
// sequence numbers up to until.
func (x *followerIndex) close(f *follower, until uint64) {
	f.Until = until
	delete(x.current, f.job)
	x.closed = insertFollower(x.closed, f)
}

// remove takes a job that runs after others out of all parts of the index.
func (x *followerIndex) remove(f *follower) {
	if x.lists[f.list] = removeFollower(x.lists[f.list], f); len(x.lists[f.list]) == 0 {
		delete(x.lists, f.list)
	}
	if x.current[f.job] == f { // after an edit, the job may have a newer entry
		delete(x.current, f.job)
	}
	x.closed = removeFollower(x.closed, f)
}

// insertFollower adds a follower to a sorted list.
func insertFollower(list []*follower, f *follower) []*follower {
	if n := len(list); n == 0 || compareFollowers(list[n-1], f) < 0 { // fast path: the store lists them in order
		return append(list, f)
	}
	at, _ := slices.BinarySearchFunc(list, f, compareFollowers)
	return slices.Insert(list, at, f)
}

func removeFollower(list []*follower, f *follower) []*follower {
	if at, found := slices.BinarySearchFunc(list, f, compareFollowers); found {
		return slices.Delete(list, at, at+1)
	}
	return list
}

// each calls fn with the jobs that run after an ended execution (its followers), sorted by job, until
// fn returns false. It begins after end.After, the last one that was notified. It reports whether fn
// has seen all of them.
func (x *followerIndex) each(end *store.FollowNotice, fn func(*follower) bool) (all bool) {
	lists := x.listsOf(end) // candidates, by the ID and the labels of the job that has ended
	var last *follower
	for {
		first := -1 // merges the sorted lists: this one has the next follower
		for i, list := range lists {
			if len(list) > 0 && (first < 0 || compareFollowers(list[0], lists[first][0]) < 0) {
				first = i
			}
		}
		if first < 0 {
			return true
		}
		f := lists[first][0]
		lists[first] = lists[first][1:]
		// A job that bypassed validation can have a label twice, and then the same list comes twice.
		if f != last && f.follows(end) && !fn(f) {
			return false
		}
		last = f
	}
}

// listsOf returns the lists that can hold the jobs that run after an ended execution (its followers):
// that of its job, and one for each of the job's labels. It leaves out followers that were notified
// already.
func (x *followerIndex) listsOf(end *store.FollowNotice) (out [][]*follower) {
	names := []followed{{job: end.Parent.Job}}
	for _, l := range end.Labels {
		names = append(names, followed{label: l.Key, value: l.Value})
	}
	for _, name := range names {
		list := x.lists[name]
		if end.LastNotified != "" { // the last job that was notified; the lists are sorted by job
			// With the zero byte, the search finds the first job after it.
			next, _ := slices.BinarySearchFunc(list, end.LastNotified+"\x00", func(f *follower, after string) int { return cmp.Compare(f.job, after) })
			list = list[next:]
		}
		if len(list) > 0 {
			out = append(out, list)
		}
	}
	return out
}

// follows reports whether the job f has to run after an ended execution. That must have ended while f
// was following, with the status that f waits for. It must be of another job, which f names or selects
// by labels.
func (f *follower) follows(end *store.FollowNotice) bool {
	ended := end.Parent
	whileFollowing := ended.Sequence > f.since && (f.Until == 0 || ended.Sequence <= f.Until) // ends are numbered in order
	if !whileFollowing || ended.Job == f.job || !endsAs(ended.Status, f.Follow.GetEnding()) {
		return false
	}
	if f.Follow.GetJob() != "" {
		return f.Follow.Job == ended.Job
	}
	for _, want := range f.Follow.GetLabels() {
		if !slices.ContainsFunc(end.Labels, func(l *store.Label) bool { return l.Key == want.Key && l.Value == want.Value }) {
			return false
		}
	}
	return len(f.Follow.GetLabels()) > 0
}

// endsAs reports whether an execution has ended in the way that a job which runs after it asks for.
func endsAs(status store.Status, want store.Ending) bool {
	switch want {
	case store.Ending_ENDING_SUCCESS:
		return status == store.Status_STATUS_SUCCEEDED
	case store.Ending_ENDING_FAILURE:
		return failed(status)
	default:
		return true
	}
}

// readFollowers reads which jobs run after which others (Job.Follow). It also finds the oldest ended
// execution whose followers have not all been notified.
func (d *derived) readFollowers(r records) error {
	d.followers, d.firstPendingEnd = newFollowerIndex(), 0
	err := r.Followers(func(job string, since uint64, f *store.Follower) (bool, error) {
		d.followers.add(&follower{job: job, since: since, Follower: f})
		return true, nil
	})
	if err != nil {
		return err
	}
	return r.FollowNotices(0, func(end *store.FollowNotice) (bool, error) {
		d.firstPendingEnd = end.Parent.GetSequence()
		return false, nil
	})
}

// sortedFollowers returns the keys of a map in order.
func sortedFollowers[V any](m map[*follower]V) []*follower {
	return slices.SortedFunc(maps.Keys(m), compareFollowers)
}

// setFollow records after which other jobs a job runs from now on (Job.Follow). It is called when the
// job is created, edited or deleted.
func (e *entry) setFollow(job *jobState) error {
	want, old := job.live.GetDefinition().GetFollow(), e.m.followers.current[job.id]
	if old != nil && old.Generation == job.record.Generation && proto.Equal(old.Follow, want) {
		return nil
	}
	if old != nil {
		if err := e.closeFollower(old); err != nil {
			return err
		}
	}
	if want == nil {
		return nil
	}
	// Ends of executions are numbered. Only those after the current number count.
	f := &follower{job: job.id, since: e.applied.Sequence, Follower: &store.Follower{Generation: job.record.Generation, Follow: want}}
	e.m.followers.add(f)
	return e.tx.PutFollower(f.job, f.since, f.Follower)
}

// closeFollower ends a rule that a job runs after other jobs (Job.Follow), because the job was edited
// or deleted. Executions that ended under the rule may not be handled yet. Then its record stays,
// marked with the sequence number of the last end that counts.
func (e *entry) closeFollower(f *follower) error {
	until := e.applied.Sequence // ends of executions are numbered; all later ones get higher numbers
	allNotified := e.m.firstPendingEnd == 0 && len(e.ends) == 0
	noEndSince := until == f.since // nothing has ended since the rule began
	if allNotified || noEndSince {
		e.m.followers.remove(f)
		return e.tx.DeleteFollower(f.job, f.since)
	}
	e.m.followers.close(f, until)
	return e.tx.PutFollower(f.job, f.since, f.Follower)
}

// removeClosedFollowers deletes the Job.Follow rules (run after another job) that an edit or deletion has
// closed. Such a rule still applies to executions that ended before, so call it only when all ends are
// handled.
func (e *entry) removeClosedFollowers() error {
	for len(e.m.followers.closed) > 0 {
		if e.notified >= notifiedMax {
			e.eff.More = true
			return nil
		}
		e.notified++ // a removal counts against the log entry's limit, like a notification
		f := e.m.followers.closed[0]
		e.m.followers.remove(f)
		if err := e.tx.DeleteFollower(f.job, f.since); err != nil {
			return err
		}
	}
	return nil
}

// isFollowed reports whether any job follows the end of an execution.
func (x *followerIndex) isFollowed(end *store.FollowNotice) (found bool) {
	x.each(end, func(*follower) bool {
		found = true
		return false
	})
	return found
}
