package findings

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file writes the records that the state machine would have for a described state, as far as the rules read them.
// The tests in test/findings check the rules against the real state machine.

func (s *state) view(fn func(*store.Reader) error) error {
	if s.store == nil {
		s.write()
	}
	return s.store.View(fn)
}

// spare is an empty store from an earlier test, because a new one takes longer than most tests. So no test with a
// state is parallel.
var spare *store.Store

func (s *state) discard() {
	if s.store == nil {
		return
	}
	defer func() { s.store = nil }()
	if s.store.Applied().Records > 1_000 || spare != nil || s.unindexed {
		s.must(s.store.Close())
		return
	}
	tx := s.store.Begin()
	defer tx.Discard()
	tx.Applied().Index++
	_, err := tx.UnloadWithWork(&store.Loading{}, math.MaxInt)
	s.must(cmp.Or(err, tx.Commit()))
	spare = s.store
}

func (s *state) write() {
	var err error
	if spare == nil || s.unindexed {
		s.store, err = store.Open(store.Options{InMemory: true, NoCompaction: true})
		s.must(err)
	} else {
		s.store, spare = spare, nil
	}
	tx := s.store.Begin()
	defer tx.Discard()
	tx.Applied().Index++
	tx.Applied().Sequence, tx.Applied().LogTime = s.lastToken, nanos(s.lastWrite)
	if !s.unindexed {
		tx.Applied().Level = raftfsm.Level
		_, err = tx.ExtendQueryIndex(1, 1, nil)
		s.must(err)
		s.writeKinds(tx)
	}
	session := &store.Session{Capacity: 1}
	for _, j := range s.jobs {
		s.writeJob(tx, j)
		if handler := j.record.Definition.Handler; handler != unknownHandler && !slices.Contains(session.Handlers, handler) {
			session.Handlers = append(session.Handlers, handler)
		}
	}
	s.must(tx.PutSession("a", session))
	if s.places != nil {
		s.must(tx.PutPlaces("key", s.places))
	}
	s.must(tx.Commit())
}

func (s *state) writeKinds(tx *store.Tx) {
	table := &store.Kinds{Complete: true}
	numbers := map[string]uint32{}
	executions := map[uint32]batch{}
	for _, j := range s.jobs {
		name := j.record.Definition.Handler
		if numbers[name] == 0 {
			numbers[name] = uint32(len(table.List) + 1)
			table.List = append(table.List, &store.Kind{Name: name, Number: numbers[name]})
		}
		j.record.Kind = numbers[name]
		executions[j.record.Kind] = append(executions[j.record.Kind], j.executions...)
	}
	s.must(tx.PutKinds(table))
	for kind, all := range executions {
		for _, res := range []store.Resolution{store.ByMinute, store.ByHour} {
			periods := activityOf(all, res)
			for _, period := range slices.Sorted(maps.Keys(periods)) { // a newer one may overwrite an older one
				periods[period].Kind = kind
				s.must(tx.PutActivity(res, periods[period]))
			}
		}
	}
}

// activityOf returns what some executions have done, by period.
func activityOf(all batch, res store.Resolution) map[int64]*store.Activity {
	periods := map[int64]*store.Activity{}
	periodOf := func(at int64) *store.Activity {
		n := res.Period(at)
		if periods[n] == nil {
			periods[n] = &store.Activity{Period: n, Run: &store.Histogram{}, Wait: &store.Histogram{}}
		}
		return periods[n]
	}
	backlogChanges := map[int64]int{}
	for _, x := range all {
		if x.isUncounted {
			continue
		}
		for i, attempt := range x.History {
			a := periodOf(attempt.Ended)
			store.Observe(a.Run, attempt.Ended-attempt.Started)
			if i == 0 {
				store.Observe(a.Wait, attempt.Started-x.Due)
			}
			if attempt.Status == store.Status_STATUS_FAILED && (x.EndedAt == 0 || i < len(x.History)-1) {
				a.Retried++
			}
			backlogChanges[attempt.Ended] += 0 // each period notes its backlog
		}
		if x.EndedAt != 0 {
			a := periodOf(x.EndedAt)
			a.Ended = store.AddAt(a.Ended, int(x.Status), 1+x.likewise)
		}
		if x.Wait != store.Wait_WAIT_TRIGGER {
			backlogChanges[x.Due]++
		}
		if x.Attempts > 0 || x.EndedAt != 0 {
			backlogChanges[cmp.Or(x.FirstStart, x.next)]--
		}
	}
	backlog := 0
	for _, at := range slices.Sorted(maps.Keys(backlogChanges)) {
		a := periodOf(at)
		if a.PeakAt == 0 {
			a.BacklogBefore = uint64(backlog)
		}
		before := backlog
		backlog += backlogChanges[at]
		if peak := uint64(max(before, backlog)); peak >= a.BacklogPeak {
			a.BacklogPeak, a.PeakAt = peak, at
		}
	}
	return periods
}

func (s *state) writeJob(tx *store.Tx, j *jobState) {
	st := &store.Schedule{Generation: 1, GroupSchedules: uint64(len(j.schedules)), PausedGroups: uint64(len(j.pauses))}
	schedules := map[string]*store.GroupSchedule{}
	for name, g := range j.schedules {
		schedules[name] = proto.CloneOf(g)
	}
	groups := map[store.GroupID]*store.Group{}
	byEnd := func(a, b *executionState) int { return cmp.Compare(a.EndedAt, b.EndedAt) }
	for _, x := range slices.SortedStableFunc(slices.Values(j.executions), byEnd) {
		if x.EndedAt == 0 {
			s.writeUnfinished(tx, x, st, groups)
		}
		noteInSchedule(st, x, "")
		if g := schedules[x.Group]; g != nil && store.IsGroupRun(x.Execution) {
			noteInSchedule(g.State, x, x.Group)
			if x.EndedAt != 0 && x.Attempts > 0 {
				g.LastResult = x.key
			}
		}
		if x.Obligation == store.Obligation_OBLIGATION_OWED && !x.Dismissed {
			s.must(tx.PutEndedTrigger(j.id, store.OwedWork, store.TriggerEntry{At: x.EndedAt, Exec: x.key}))
		}
		if x.checkpoint != nil {
			s.must(tx.PutCheckpoint(j.id, x.key, x.checkpoint))
		}
		if x.EndedAt == 0 || x.isKept || x.EndedAt > j.state.Pruned.GetAny() { // retention has removed the others
			s.must(tx.PutExecution(j.id, x.key, x.Execution))
		}
	}
	proto.Merge(st, j.state)
	s.must(tx.PutSchedule(j.id, st))
	record := proto.CloneOf(j.record)
	if record.Deleted {
		s.must(tx.PutVersion(j.id, record.Version, &store.Version{Generation: 1, Definition: record.Definition}))
		record.Version, record.Definition = record.Version+1, nil
	}
	s.must(tx.PutJob(j.id, record))
	for id, g := range groups {
		s.must(tx.PutGroup(id, g))
	}
	for name, g := range schedules {
		s.must(tx.PutGroupSchedule(j.id, name, g))
	}
	for name, pause := range j.pauses {
		s.must(tx.PutGroupPause(j.id, name, pause))
	}
	for i, change := range j.changes {
		s.must(tx.PutChange(j.id, store.ChangeID(i+1), change))
	}
	if j.backfill != nil {
		s.must(tx.PutBackfill(j.id, j.backfill))
	}
}

// noteInSchedule adds an execution to the state of its job, or of its group's schedule. Call it in the order of the ends.
func noteInSchedule(st *store.Schedule, x *executionState, group string) {
	if x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Group == group {
		st.LastDue = max(st.LastDue, x.Due, x.RangeTo)
		st.Runs++
	}
	switch {
	case x.Status == store.Status_STATUS_SUCCEEDED:
		if store.IsPlainRun(x.Execution) {
			st.RunsRepairedUntil = 0
		} else {
			st.RunsRepairedUntil = cmp.Or(st.RunsRepairedUntil, st.LastSuccess, x.job.record.CreatedAt)
		}
		st.LastEnd, st.LastSuccess, st.Failures = x.EndedAt, x.EndedAt, 0
		st.NewestSuccesses = []string{slices.Max(append(st.NewestSuccesses, x.key))}
	case ledger.HasFailed(x.Execution):
		st.LastEnd = x.EndedAt
		if !x.Dismissed {
			st.Failures++
		}
	}
}

// writeUnfinished puts an execution into the lists and counts of its wait.
func (s *state) writeUnfinished(tx *store.Tx, x *executionState, st *store.Schedule, groups map[store.GroupID]*store.Group) {
	j := x.job
	x.Kind = j.record.Kind
	x.InPlainGroup = j.record.Definition.Parallel > 0 && x.Group == "" && x.Origin == store.Origin_ORIGIN_TRIGGER
	isGrouped := x.Group != "" || x.InPlainGroup
	switch {
	case x.Wait == store.Wait_WAIT_TRIGGER:
		st.WaitingTriggers++
		s.must(tx.PutWaitingTrigger(j.id, store.TriggerEntry{At: x.Due, Exec: x.key}))
		return
	case x.Wait == store.Wait_WAIT_TURN:
		st.Queued++
		if !isGrouped {
			s.must(tx.PutWaiting(store.WaitingEntry{Class: raftfsm.JobQueueName(j.id, ""), Rank: x.Due, Job: j.id, Exec: x.key}))
		}
	case x.Wait == store.Wait_WAIT_OVERLAP:
		st.Buffer = append(st.Buffer, x.key)
	case isGrouped:
		st.ActiveGrouped++
	default:
		st.Active++
	}
	if x.Wait != store.Wait_WAIT_TURN {
		s.must(tx.PutActive(j.id, x.key, &store.Active{Grouped: isGrouped}))
	}
	if !isGrouped {
		return
	}
	id := store.GroupID{Job: j.id, Name: x.Group}
	g := cmp.Or(groups[id], &store.Group{})
	groups[id] = g
	member := store.Member{Group: id, List: store.ActiveList, Position: g.Active + g.InLine, Exec: x.key}
	switch x.Wait {
	case store.Wait_WAIT_TURN:
		member.List = store.LineList
		g.InLine++
	case store.Wait_WAIT_ASSIGNED:
		g.Running++
		g.Active++
	case store.Wait_WAIT_ROOM, store.Wait_WAIT_KEY:
		g.Contender = cmp.Or(g.Contender, x.key)
		g.Active++
	default:
		g.Active++
	}
	if x.Group != "" && x.Group == j.rateHolds {
		g.RateAllowsAt = nanos(30 * day)
	}
	s.must(tx.InsertMember(member))
}
