package kinds

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A Line describes executions that wait behind another: in the line of a group, or in the queue or the buffer
// of a job.
type Line struct {
	store.GroupID
	Length int
	// Since is when the first execution in the line was due. Until ReadSince is called, it is only a lower bound.
	Since int64

	queue                string // the name of a job's queue; "" for other lines
	firstBuffered        string // the key of the first in a job's buffer; "" for other lines
	lineFrom, activeFrom uint64
	awaitsRate           bool
}

// LineOfQueue returns the line of a job's queue.
func LineOfQueue(q raftfsm.JobQueue) Line {
	return Line{GroupID: store.GroupID{Job: q.Job, Node: q.Node}, Length: q.Length, queue: q.Name}
}

// LineOfGroup returns the line of a group.
func LineOfGroup(id store.GroupID, g *store.Group) Line {
	return Line{GroupID: id, Length: int(g.InLine), Since: g.LineSince, lineFrom: g.LineFrom, activeFrom: g.ActiveFrom, awaitsRate: g.RateAllowsAt != 0}
}

// bufferedJobsMax is how many jobs may be active for BufferLines to look at each.
const bufferedJobsMax = 10_000

// BufferLines returns a function for ledger.Pages that reads the buffer of a job, or of all jobs if job is "".
// No index lists the buffers, so it must read each active job. For all jobs, it returns nothing while more than
// bufferedJobsMax are active.
func BufferLines(job string) func(*store.Reader) (lines []Line, more bool, err error) {
	return func(r *store.Reader) (lines []Line, more bool, err error) {
		add := func(job string) (bool, error) {
			st, err := r.Schedule(job)
			lines = append(lines, linesOfBuffer(job, st.GetBuffer())...)
			return true, err
		}
		if job != "" {
			_, err = add(job)
			return lines, false, err
		}
		index, err := r.QueryIndex()
		if index.GetComplete() && index.Active <= bufferedJobsMax {
			err = r.JobsWith(store.JobActive, "", add)
		}
		return lines, false, err
	}
}

// linesOfBuffer divides a buffer by the nodes that its executions are for.
func linesOfBuffer(job string, buffer []string) (lines []Line) {
	for _, exec := range buffer {
		node := store.KeyTarget(exec)
		if i := slices.IndexFunc(lines, func(l Line) bool { return l.Node == node }); i >= 0 {
			lines[i].Length++
		} else {
			lines = append(lines, Line{GroupID: store.GroupID{Job: job, Node: node}, Length: 1, firstBuffered: exec})
		}
	}
	return lines
}

// groupsPerPage is how many groups a page looks at.
const groupsPerPage = 4096

// GroupLines returns a function for ledger.Pages that reads the groups in which executions wait. It reads the
// groups of one job, or of all jobs if job is "".
func GroupLines(job string) func(*store.Reader) (lines []Line, more bool, err error) {
	from := store.GroupID{Job: job}
	return func(r *store.Reader) (lines []Line, more bool, err error) {
		read := 0
		err = r.AllGroups(job, from, func(id store.GroupID, g *store.Group) bool {
			if read == groupsPerPage {
				from = id
				more = true
				return false
			}
			read++
			if g.InLine > 0 {
				lines = append(lines, LineOfGroup(id, g))
			}
			return true
		})
		return lines, more, err
	}
}

// ReadSince sets Since. It returns false if the line has become empty.
func (l *Line) ReadSince(r *store.Reader) (waits bool, err error) {
	exec := l.firstBuffered
	if l.queue != "" {
		var first store.WaitingEntry
		first, _, err = r.FirstWaiting(l.queue)
		exec = first.Exec
	} else if exec == "" {
		exec, err = l.firstOf(r, store.LineList, l.lineFrom)
	}
	if exec == "" {
		return false, err
	}
	x, err := r.Execution(l.Job, exec)
	l.Since = x.GetReadyAt()
	return x != nil, err
}

// firstOf returns the first execution in a list of the group, "" if there is none.
func (l *Line) firstOf(r *store.Reader, list store.GroupList, from uint64) (exec string, err error) {
	err = r.Members(store.Member{Group: l.GroupID, List: list, Position: from}, func(m store.Member) bool {
		exec = m.Exec
		return false
	})
	return exec, err
}

// Heads returns the keys of a group's oldest active execution and of the first in its line. Each is "" if there is none.
func (l *Line) Heads(r *store.Reader) (active, waiting string, err error) {
	active, err = l.firstOf(r, store.ActiveList, l.activeFrom)
	if err == nil && l.Length > 0 {
		waiting, err = l.firstOf(r, store.LineList, l.lineFrom)
	}
	return active, waiting, err
}

// Blocker returns the key of the execution that the line waits for, "" if there is none, and whether a pause holds it.
func (l *Line) Blocker(r *store.Reader) (exec string, paused bool, err error) {
	st, err := r.Schedule(l.Job)
	if err != nil {
		return "", false, err
	}
	if l.queue != "" || l.firstBuffered != "" {
		exec, err = l.firstActive(r, st.GetBuffer())
		return exec, st.GetPaused(), err
	}
	pause, err := r.GroupPause(l.Job, l.Name)
	exec = pause.GetFailed()
	if exec == "" && err == nil {
		exec, err = l.firstOf(r, store.ActiveList, l.activeFrom)
	}
	if exec == "" && err == nil && l.awaitsRate && pause == nil {
		exec, err = l.firstOf(r, store.LineList, l.lineFrom)
	}
	return exec, pause != nil || st.GetPaused(), err
}

// firstActive returns the oldest active execution of the job that has no group, and is for the same node.
func (l *Line) firstActive(r *store.Reader, buffer []string) (first string, err error) {
	err = r.Active(l.Job, "", "", func(_, exec string, a *store.Active) (bool, error) {
		if !a.Grouped && store.KeyTarget(exec) == l.Node && !slices.Contains(buffer, exec) {
			first = exec
		}
		return first == "", nil
	})
	return first, err
}
