package ledger

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// MissingFinder names the handlers, labels and nodes that executions wait for and that no running
// node has. It looks at one view of the state.
type MissingFinder struct {
	Reader      *store.Reader
	Sessions    map[string]*store.Session // of all nodes; if it is nil, they are read when they are needed
	blockers    map[string]blocker
	lastID      string // of lastJob; the rows of a list mostly have the job of the row before
	lastJob     *store.Job
	groupPauses Memo // whether a job has paused groups
	// batchJob is the last job with a Batch that Of has read. Of reads the job of each item that may wait for a call, so
	// the items of other jobs need no further read.
	batchJob string
}

// blocker is the execution for which others of its job wait, or were skipped.
type blocker struct {
	created int64
	lacks   string
}

// Of names what an execution needs that no running node has, such as `handler "mail"`, or returns "". If
// the execution waits behind an earlier one of its job, or was skipped because of one, it names what that
// earlier one needs.
func (f *MissingFinder) Of(job string, x *store.Execution) (string, error) {
	waitsForNode := x.Wait == store.Wait_WAIT_ROOM || x.Wait == store.Wait_WAIT_CALL
	waitsForTriggerTime := x.Wait == store.Wait_WAIT_TRIGGER
	isGrouped := x.Group != "" || x.InPlainGroup
	// The earlier execution of the group needs the same handler and labels as x.
	waitsInGroup := isGrouped && (x.Wait == store.Wait_WAIT_TURN || x.Wait == store.Wait_WAIT_GROUP)
	if waitsForNode || waitsForTriggerTime || waitsInGroup {
		return f.missingForNode(job, x)
	}
	waitsForEarlier := x.Wait == store.Wait_WAIT_OVERLAP || x.Wait == store.Wait_WAIT_TURN
	skippedForEarlier := x.Status == store.Status_STATUS_SKIPPED && x.Reason == store.Reason_REASON_OVERLAP
	if (!waitsForEarlier && !skippedForEarlier) || x.Group != "" {
		return "", nil
	}
	earlier, err := f.blockerOf(job)
	if err != nil || earlier.created > x.CreatedAt { // a later execution is not the cause
		return "", err
	}
	return earlier.lacks, nil
}

// blockerOf finds a job's first unfinished execution that waits for a node (WAIT_ROOM) and that no running
// node can run. The field blocker.lacks gives the cause, such as `handler "mail"`, and is empty if there
// is no such execution. Results are cached.
func (f *MissingFinder) blockerOf(job string) (blocker, error) {
	found, known := f.blockers[job]
	if known {
		return found, nil
	}
	possible, err := f.mayLack(job) // saves reading a backlog
	if possible && err == nil {
		found, err = f.firstLacking(job)
	}
	if err != nil {
		return found, err
	}
	if f.blockers == nil {
		f.blockers = map[string]blocker{}
	}
	f.blockers[job] = found
	return found, nil
}

// firstLacking reads the active executions of a job until one waits for something that no running node has.
func (f *MissingFinder) firstLacking(job string) (found blocker, err error) {
	err = f.Reader.Active(job, "", "", func(_, exec string, _ *store.Active) (bool, error) {
		other, err := f.Reader.Execution(job, exec)
		if err != nil || other == nil || other.Wait != store.Wait_WAIT_ROOM {
			return err == nil, err // skip this one
		}
		found.created = other.CreatedAt
		found.lacks, err = f.missingForNode(job, other)
		return found.lacks == "", err
	})
	return found, err
}

// mayLack reports whether an execution of a job may need something that no running node has.
func (f *MissingFinder) mayLack(job string) (bool, error) {
	lacks, err := f.missingForNode(job, &store.Execution{})
	if err != nil || lacks != "" {
		return true, err
	}
	for node := range f.Sessions { // it may be for one node
		if lacks, err = f.missingForNode(job, &store.Execution{Target: node}); err != nil || lacks != "" {
			return true, err
		}
	}
	return false, nil
}

// missingForNode names the handler, labels or target node that an execution needs and that the running
// nodes lack, such as `handler "mail"`. It returns "" if nothing is missing, or if the job is deleted.
func (f *MissingFinder) missingForNode(job string, x *store.Execution) (string, error) {
	rec, err := f.readJob(job)
	if err != nil || rec == nil || rec.Deleted {
		return "", err
	}
	if rec.Definition.GetBatch() != nil {
		f.batchJob = job
	}
	if f.Sessions == nil { // read once: a session lists the handlers and labels of a node
		f.Sessions = map[string]*store.Session{}
		err = f.Reader.Sessions(func(node string, sess *store.Session) (bool, error) {
			f.Sessions[node] = sess
			return true, nil
		})
	}
	return NameMissing(f.Sessions, rec.Definition.Handler, x.Target, rec.Definition.NodeLabels), err
}

func (f *MissingFinder) readJob(id string) (*store.Job, error) {
	if f.lastID != id {
		rec, err := f.Reader.Job(id)
		if err != nil {
			return nil, err
		}
		f.lastID, f.lastJob = id, rec
	}
	return f.lastJob, nil
}

// NameMissing says what keeps the running nodes from taking a job, such as `handler "mail"`. It returns ""
// if one can take it, or if no node runs. handler is "" for a webhook. With a target, only that
// node counts.
func NameMissing(sessions map[string]*store.Session, handler, target string, labels []*store.Label) string {
	var running []*store.Session
	for _, sess := range sessions {
		if sess.Capacity > 0 && !sess.Expired {
			running = append(running, sess)
		}
	}
	if len(running) == 0 {
		return ""
	}
	if target != "" {
		sess := sessions[target]
		if sess == nil || sess.Capacity == 0 || sess.Expired {
			return fmt.Sprintf("node %q", target)
		}
		return unmet([]*store.Session{sess}, handler, nil) // the target was chosen by its labels
	}
	return unmet(running, handler, labels)
}

// unmet names the handler and the labels that none of the nodes has, "" if one node has them all.
// If each is on some node, but no node has all, it returns "one node with" and the whole list.
func unmet(nodes []*store.Session, handler string, labels []*store.Label) string {
	if len(labels) == 0 && slices.ContainsFunc(nodes, func(s *store.Session) bool { return slices.Contains(s.Handlers, handler) }) {
		return "" // each Trigger comes here, so the usual case formats no names
	}
	var required, nowhere []string
	eligible := slices.Clone(nodes)
	require := func(name string, has func(*store.Session) bool) {
		required = append(required, name)
		if !slices.ContainsFunc(nodes, has) {
			nowhere = append(nowhere, name)
		}
		eligible = slices.DeleteFunc(eligible, func(s *store.Session) bool { return !has(s) })
	}
	if handler != "" {
		require(fmt.Sprintf("handler %q", handler), func(s *store.Session) bool { return slices.Contains(s.Handlers, handler) })
	}
	for _, want := range labels {
		require(fmt.Sprintf("label %q=%q", want.Key, want.Value), func(s *store.Session) bool {
			return slices.ContainsFunc(s.Labels, func(l *store.Label) bool { return l.Key == want.Key && l.Value == want.Value })
		})
	}
	if len(eligible) == 0 && len(nowhere) == 0 {
		return "one node with " + strings.Join(required, ", ")
	}
	return strings.Join(nowhere, ", ")
}
