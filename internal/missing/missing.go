// Package missing names the handlers, labels and nodes that executions wait for and that no
// running node has.
package missing

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// Finder looks at the executions in one view of the state.
type Finder struct {
	Reader   *store.Reader
	sessions map[string]*store.Session // nil until they are needed
	blockers map[string]blocker
}

// blocker is the execution for which others of its job wait, or were skipped.
type blocker struct {
	created int64
	lacks   string
}

// Of names what an execution waits for that no running node has, such as a handler. It returns ""
// if there is no such thing. If the execution waits for an earlier one of its job, or was skipped
// because of that, it names what the earlier one waits for.
func (f *Finder) Of(job string, x *store.Execution) (string, error) {
	if x.Wait == store.Wait_WAIT_ROOM || x.Wait == store.Wait_WAIT_TRIGGER {
		return f.missingForNode(job, x)
	}
	if x.Wait != store.Wait_WAIT_OVERLAP && x.Wait != store.Wait_WAIT_TURN && (x.Status != store.Status_STATUS_SKIPPED || x.Reason != store.Reason_REASON_OVERLAP) {
		return "", nil
	}
	b, known := f.blockers[job]
	if !known {
		err := f.Reader.Active(job, "", "", func(_, exec string, _ *store.Active) (bool, error) {
			other, err := f.Reader.Execution(job, exec)
			if err != nil || other == nil || other.Wait != store.Wait_WAIT_ROOM {
				return err == nil, err
			}
			b.created = other.CreatedAt
			b.lacks, err = f.missingForNode(job, other)
			return b.lacks == "", err
		})
		if err != nil {
			return "", err
		}
		if f.blockers == nil {
			f.blockers = map[string]blocker{}
		}
		f.blockers[job] = b
	}
	if b.created > x.CreatedAt {
		return "", nil
	}
	return b.lacks, nil
}

// missingForNode names what is missing for an execution that waits for a node.
func (f *Finder) missingForNode(job string, x *store.Execution) (string, error) {
	rec, err := f.Reader.Job(job)
	if err != nil || rec == nil || rec.Deleted {
		return "", err
	}
	if f.sessions == nil {
		f.sessions = map[string]*store.Session{}
		err = f.Reader.Sessions(func(node string, sess *store.Session) (bool, error) {
			f.sessions[node] = sess
			return true, nil
		})
	}
	return Name(f.sessions, rec.Definition.Handler, x.Target, rec.Definition.NodeLabels), err
}

// Name returns what no running node has: of a handler ("" for a webhook) and of the labels that a
// job asks for. It returns "" if one node has it all, or if no node runs. If nodes have all of it,
// but none has it together, it says so. With a target, only that node counts.
func Name(sessions map[string]*store.Session, handler, target string, labels []*store.Label) string {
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
		running, labels = []*store.Session{sess}, nil // the node was chosen by them
	}
	has := []func(*store.Session) bool{func(s *store.Session) bool { return handler == "" || slices.Contains(s.Handlers, handler) }}
	names := []string{fmt.Sprintf("handler %q", handler)}
	for _, want := range labels {
		has = append(has, func(s *store.Session) bool {
			return slices.ContainsFunc(s.Labels, func(l *store.Label) bool { return l.Key == want.Key && l.Value == want.Value })
		})
		names = append(names, fmt.Sprintf("label %q=%q", want.Key, want.Value))
	}
	var nowhere []string
	for i := range has {
		if !slices.ContainsFunc(running, has[i]) {
			nowhere = append(nowhere, names[i])
		}
	}
	all := func(s *store.Session) bool {
		return !slices.ContainsFunc(has, func(one func(*store.Session) bool) bool { return !one(s) })
	}
	if len(nowhere) > 0 || slices.ContainsFunc(running, all) {
		return strings.Join(nowhere, ", ")
	}
	if handler == "" {
		names = names[1:]
	}
	return "one node with " + strings.Join(names, ", ")
}
