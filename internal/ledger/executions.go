package ledger

import (
	"context"
	"iter"
	"math"
	"time"

	"github.com/chronos-go/chronos/internal/base/heap"
	"github.com/chronos-go/chronos/store"
)

// Row is one execution in a list.
type Row struct {
	ID           string
	Job, Exec    string
	Due, EndedAt int64
	Record       *store.Execution // may be nil with Query.WithoutRecords or forPayloads
	Missing      string           // what no running node has; see package missing
	GroupPaused  bool             // the execution waits for the end of its group's pause
	AwaitsRate   bool             // the execution waits because its group has used up its rate
	Call         *CallWait        // nil unless the execution waits until a call takes it along
	ReadAt       time.Time        // when the record was read

	endsPage bool // see Query.markEnd
}

// Executions lists the executions that a query selects, newest first. Query.Limit only reduces how much is
// read, so the caller must stop at the limit itself.
func Executions(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	if q.Payload != "" {
		return withPayload(ctx, s, q)
	}
	q.Statuses = q.possibleStatuses()
	if q.NeverRan {
		q.reaches = q.Due.From
		q.Due.From = store.Always.From
	}
	if q.Kind != "" {
		return ofKind(ctx, s, q)
	}
	return bestList(ctx, s, q)
}

// bestList lists the executions of a query from the source that suits it: lists of children, one record, the query index, or a job's records.
func bestList(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	_, afterKey, _ := store.SplitID(q.After)
	_, afterHasPosition := store.KeyDue(afterKey)
	switch {
	case q.AwaitedBy != "":
		return awaitedBy(ctx, s, q)
	case len(q.Among) > 0:
		return among(ctx, s, q)
	case q.ID != "":
		return withID(ctx, s, q)
	case q.Job == "":
		return fromIndex(ctx, s, q)
	case q.After != "" && !afterHasPosition:
		return ifSelected(ctx, s, q, withoutIndex)
	case q.Group != "" || q.Key != "":
		return ifSelected(ctx, s, q, fromIndex)
	}
	return ifSelected(ctx, s, q, ofJobWhileDense)
}

// withoutIndex lists the executions that a query selects without the query index.
func withoutIndex(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	if q.Job != "" {
		return Pages(ctx, s, newJobList(s, q).page)
	}
	return ofAllJobs(ctx, s, q)
}

// denseShare is the part of a job's records that a query must select, so that reading them all is worthwhile.
const denseShare = 8

// ofJobWhileDense lists the executions of one job. It reads the job's records while enough of them belong to the
// list. Then it turns to the query index, where it has to pass the entries of other jobs instead. If the records only lack
// payloads, it takes one shortcut through the index.
func ofJobWhileDense(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		list := newJobList(s, q)
		var sparse, lacksPayloads, tookShortcut bool
		page := func(r *store.Reader) (rows []Row, more bool, err error) {
			rows, more, err = list.page(r)
			isFull := more && list.read == PageSize
			sparse = isFull && len(rows) < PageSize/denseShare
			lacksPayloads = isFull && q.forPayloads && !tookShortcut && list.bearers < PageSize/denseShare
			return rows, more && !sparse && !lacksPayloads, err
		}
		for yieldAll(Pages(ctx, s, page), yield) {
			if sparse {
				fromIndex(ctx, s, list.rest())(yield)
				return
			}
			if !lacksPayloads || !list.takeShortcut(ctx, yield) {
				return
			}
			tookShortcut = true
		}
	}
}

// yieldAll yields the rows of a list, and reports whether that has reached its end without an error.
func yieldAll(rows iter.Seq2[Row, error], yield func(Row, error) bool) bool {
	for row, err := range rows {
		if !yield(row, err) || err != nil {
			return false
		}
	}
	return true
}

// jobList is a list of the executions of one job that comes from its records, whose keys sort by due time.
type jobList struct {
	Source
	Query
	beforeKey string // the next page begins below this key; "" is the end of the ledger
	lastDue   int64  // of the record that was read last
	read      int    // how many records the last page has read
	bearers   int    // how many of its rows may have a payload
}

func newJobList(s Source, q Query) *jobList {
	l := &jobList{Source: s, Query: q}
	_, l.beforeKey, _ = store.SplitID(q.After)
	if q.Due.To != math.MaxInt64 {
		if end := store.KeyFloor(q.Due.To + 1); l.beforeKey == "" || end < l.beforeKey {
			l.beforeKey = end
		}
	}
	return l
}

// page reads the next page, with at most Query.Limit rows.
func (l *jobList) page(r *store.Reader) (rows []Row, more bool, err error) {
	bytes := 0
	now := l.Now()
	missingFinder := MissingFinder{Reader: r} // explains why no node can run a waiting execution
	l.read, l.bearers = 0, 0
	err = r.ExecutionsReverse(l.Job, l.beforeKey, func(exec string, x *store.Execution) (bool, error) {
		if x.Due < l.Due.From {
			return false, nil
		}
		more = l.read == PageSize || bytes >= PageBytes || (l.Limit > 0 && len(rows) == l.Limit)
		if more {
			return false, nil
		}
		l.read++
		bytes += len(x.Output)
		l.beforeKey = exec
		l.lastDue = x.Due
		if selected, err := l.selectsRecord(r, l.Job, exec, x, now); !selected {
			return err == nil, err
		}
		if mayHavePayload(x) {
			l.bearers++
		}
		row, err := l.newRow(&missingFinder, l.Job, exec, x, now)
		rows = append(rows, row)
		return err == nil, err
	})
	return l.markEnd(rows), more, err
}

// rest returns the query for what follows the last page.
func (l *jobList) rest() Query {
	q := l.Query
	q.After, q.AfterDue = store.JoinID(l.Job, l.beforeKey), l.lastDue
	return q
}

// NewRow returns the row of an execution. It looks up Row.Missing, GroupPaused, AwaitsRate and Call, which are not in the
// record.
func NewRow(missingFinder *MissingFinder, job, exec string, x *store.Execution, now time.Time) (Row, error) {
	return (&Query{}).newRow(missingFinder, job, exec, x, now)
}

// newRow returns the row of an execution. It looks up Row.Missing, GroupPaused, AwaitsRate and Call unless
// q.WithoutReasons is set.
func (q *Query) newRow(missingFinder *MissingFinder, job, exec string, x *store.Execution, now time.Time) (Row, error) {
	row := Row{ID: store.JoinID(job, exec), Job: job, Exec: exec, Due: x.Due, EndedAt: x.EndedAt, Record: x, ReadAt: now}
	if q.WithoutReasons {
		return row, nil
	}
	var err error
	if row.Missing, err = missingFinder.Of(job, x); err != nil {
		return row, err
	}
	if row.GroupPaused, err = isInPausedGroup(missingFinder, job, x, now); err != nil {
		return row, err
	}
	if missingFinder.batchJob == job {
		if row.Call, err = CallWaitOf(missingFinder.Reader, job, x, now); err != nil {
			return row, err
		}
	}
	row.AwaitsRate, err = awaitsGroupRate(missingFinder.Reader, job, x, now)
	return row, err
}

// awaitsGroupRate reports whether an execution waits in a group that has used up its rate.
func awaitsGroupRate(r *store.Reader, job string, x *store.Execution, now time.Time) (bool, error) {
	waitsInGroup := x.Wait == store.Wait_WAIT_TURN || x.Wait == store.Wait_WAIT_GROUP
	if x.Group == "" || !waitsInGroup {
		return false, nil
	}
	g, err := r.Group(store.GroupID{Job: job, Name: x.Group, Node: x.Target})
	return g.GetRateAllowsAt() > now.UnixNano(), err
}

// isInPausedGroup reports whether an execution is due, but waits because its group is paused.
func isInPausedGroup(f *MissingFinder, job string, x *store.Execution, now time.Time) (bool, error) {
	timeHasCome := x.Wait == store.Wait_WAIT_TRIGGER && x.ReadyAt <= now.UnixNano()
	isDue := timeHasCome || x.Wait == store.Wait_WAIT_TURN || x.Wait == store.Wait_WAIT_GROUP
	if x.Group == "" || !isDue {
		return false, nil
	}
	hasPauses := func(job string) (bool, error) {
		st, err := f.Reader.Schedule(job)
		return st.GetPausedGroups() > 0, err
	}
	if possible, err := f.groupPauses.Of(job, hasPauses); !possible {
		return false, err
	}
	pause, err := f.Reader.GroupPause(job, x.Group)
	return pause != nil, err
}

// jobCursor is where the list of one job stands while those of all jobs are merged.
type jobCursor struct {
	current Row
	next    func() (Row, error, bool)
	stop    func()
}

// before reports whether a comes before b in the list of all jobs.
func (a *Row) before(b *Row) bool {
	if a.Record.Due != b.Record.Due {
		return a.Record.Due > b.Record.Due
	}
	return a.ID > b.ID
}

// mergeMax is how many cursors a merge keeps open at once. Each cursor reads one job, and costs a coroutine.
const mergeMax = 10_000

// ofAllJobs merges the executions of all jobs into one list, newest first.
func ofAllJobs(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return inRounds(ctx, s, q, mergeMax)
}

// inRounds lists the executions of all jobs, newest first, and keeps at most maxOpen cursors open. Each round
// visits all jobs, and merges the lists of the jobs with the newest executions.
func inRounds(ctx context.Context, s Source, q Query, maxOpen int) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		rest := q // a copy, because each round advances it
		for {
			m := &merge{maxOpen: maxOpen}
			m.cursors.Less = func(a, b *jobCursor) bool { return a.current.before(&b.current) }
			if more := m.round(ctx, s, &rest, yield); !more {
				return
			}
		}
	}
}

// merge is one round of inRounds. Its heap has the cursor with the newest execution on top.
type merge struct {
	cursors heap.Heap[*jobCursor]
	maxOpen int
	end     *Row // the newest execution of the jobs that are left to a later round; nil if no job is
}

// round yields the executions that are newer than m.end, and advances q.After past them. It reports whether
// another round must follow.
func (m *merge) round(ctx context.Context, s Source, q *Query, yield func(Row, error) bool) bool {
	defer func() {
		for _, cursor := range m.cursors.All() {
			cursor.stop()
		}
	}()
	err := m.open(ctx, s, *q)
	for err == nil && m.cursors.Len() > 0 && m.covers(&m.cursors.First().current) {
		cursor := m.cursors.First()
		if !yield(cursor.current, nil) {
			return false
		}
		q.After = cursor.current.ID
		q.AfterDue = cursor.current.Due
		var row Row
		var ok bool
		row, err, ok = cursor.next()
		if ok && err == nil {
			cursor.current = row
			m.cursors.Fix(0)
		} else {
			m.cursors.Pop().stop()
		}
	}
	if err != nil {
		yield(Row{}, err)
	}
	return err == nil && m.end != nil
}

// covers reports whether an execution belongs to this round.
func (m *merge) covers(row *Row) bool { return m.end == nil || row.before(m.end) }

// open opens cursors for the jobs with the newest executions. If the query continues an earlier list, the
// cursors begin after that list's last execution, q.After.
func (m *merge) open(ctx context.Context, s Source, q Query) error {
	ofJob := q
	ofJob.After = ""
	ofJob.Limit = 1 // keeps only one execution of each job in memory
	if q.After != "" {
		ofJob.Due.To = min(q.Due.To, q.AfterDue) // other executions may share AfterDue
	}
	for job, err := range jobs(ctx, s, q) {
		if err != nil {
			return err
		}
		ofJob.Job = job
		next, stop := iter.Pull2(Pages(ctx, s, newJobList(s, ofJob).page))
		row, err, ok := next()
		for err == nil && ok && q.After != "" && row.Record.Due == q.AfterDue && row.ID >= q.After {
			row, err, ok = next() // it was listed before
		}
		if err != nil || !ok || !m.covers(&row) {
			stop()
			if err != nil {
				return err
			}
			continue
		}
		m.cursors.Push(&jobCursor{current: row, next: next, stop: stop})
		if m.cursors.Len() > m.maxOpen {
			m.closeOlderHalf()
		}
	}
	return nil
}

// closeOlderHalf closes the half of the cursors with the older executions, and leaves their jobs to a later
// round.
func (m *merge) closeOlderHalf() {
	newer := heap.Heap[*jobCursor]{Less: m.cursors.Less}
	for newer.Len() < m.cursors.Len() {
		newer.Push(m.cursors.Pop())
	}
	m.end = &m.cursors.First().current
	for _, cursor := range m.cursors.All() {
		cursor.stop()
	}
	m.cursors = newer
}

// jobs lists the IDs of the jobs that may have executions of a query. It includes deleted jobs, because their
// executions may still be stored.
func jobs(ctx context.Context, s Source, q Query) iter.Seq2[string, error] {
	from := ""
	return Pages(ctx, s, func(r *store.Reader) (ids []string, more bool, err error) {
		read := 0
		err = r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
			more = read == PageSize
			if more {
				return false, nil
			}
			read++
			from = id + "\x00" // the lowest ID after this one, where the next page begins
			if q.Statuses.onlyUnfinished() {
				if st, err := r.Schedule(id); err != nil || store.Unfinished(st) == 0 {
					return true, err
				}
			}
			if q.selectsJobs() {
				job, err := decode()
				if err != nil {
					return false, err
				}
				if selected, err := q.selects(r, id, job); err != nil || !selected {
					return true, err
				}
			}
			ids = append(ids, id)
			return true, nil
		})
		return ids, more, err
	})
}

// FirstActive returns the ID of the first entry in a job's index of active executions, "" if there is none.
func FirstActive(s Source, job string) (id string, err error) {
	err = s.View(func(r *store.Reader) error {
		return r.Active(job, "", "", func(_, exec string, _ *store.Active) (bool, error) {
			id = store.JoinID(job, exec)
			return false, nil
		})
	})
	return id, err
}
