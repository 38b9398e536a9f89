package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// indexModel writes random records, and says what the query index must find by looking at all of them.
type indexModel struct {
	rnd        *rand.Rand
	jobs       map[string]*Job
	schedules  map[string]*Schedule
	executions map[[2]string]*Execution
}

// tooLongForIndex is an ID that no call accepts. The index leaves it out, because its entry would not fit into a key.
var tooLongForIndex = strings.Repeat("x", entryMax)

func (m *indexModel) one(of int) bool { return m.rnd.IntN(of) == 0 }

// write changes or deletes one record.
func (m *indexModel) write(tx *Tx) error {
	id := []string{"a", "a-b", "a/b", "b", "c", "d", tooLongForIndex}[m.rnd.IntN(7)]
	exec := []string{ScheduledKey(minute, 1), ScheduledKey(2*minute, 1), KeyFloor(minute), KeyFloor(minute) + "x", "-t"}[m.rnd.IntN(5)]
	switch m.rnd.IntN(12) {
	case 0:
		delete(m.jobs, id)
		return tx.DeleteJob(id)
	case 1:
		delete(m.schedules, id)
		return tx.DeleteSchedule(id)
	case 2:
		delete(m.executions, [2]string{id, exec})
		return tx.DeleteExecution(id, exec)
	case 3, 4:
		labels := []*Label{{Key: []string{ownerLabel, "team"}[m.rnd.IntN(2)], Value: "shop"}}
		m.jobs[id] = &Job{Version: 1, Deleted: m.one(4), Definition: &Definition{Labels: labels, RunAtStart: m.one(2)}}
		return tx.PutJob(id, m.jobs[id])
	case 5, 6, 7:
		m.schedules[id] = &Schedule{Active: m.rnd.Uint64N(2), Paused: m.one(4), Failures: m.rnd.Uint32N(4) / 3}
		return tx.PutSchedule(id, m.schedules[id])
	}
	x := &Execution{Due: minute * m.rnd.Int64N(3), Status: Status_STATUS_PENDING, Origin: Origin_ORIGIN_TRIGGER, Group: "gg"[m.rnd.IntN(3):], Key: "gg"[m.rnd.IntN(3):]}
	switch m.rnd.IntN(4) {
	case 0:
		x.Wait, x.Failures = Wait_WAIT_ASSIGNED, m.rnd.Int32N(2)
	case 1:
		x.Failures, x.Losses = m.rnd.Int32N(2), m.rnd.Int32N(2)
	default:
		x.Status, x.EndedAt = Status_STATUS_FAILED, x.Due+m.rnd.Int64N(3)*minute/2
	}
	m.executions[[2]string{id, exec}] = x
	return tx.PutExecution(id, exec, x)
}

// jobsWith returns the sorted IDs of the jobs with a condition.
func (m *indexModel) jobsWith(c JobCondition) (ids []string) {
	all := slices.Concat(slices.Collect(maps.Keys(m.jobs)), slices.Collect(maps.Keys(m.schedules)))
	slices.Sort(all)
	for _, id := range slices.Compact(all) {
		job, st := m.jobs[id], m.schedules[id]
		exists := job != nil && !job.Deleted
		if id != tooLongForIndex && map[JobCondition]bool{
			JobActive: st.GetActive() > 0, JobFailing: exists && st.GetFailures() > 0, JobPaused: exists && st.GetPaused(), jobExists: exists,
			JobRunsAtStart: exists && job.Definition.RunAtStart, JobDeclared: exists && job.Definition.Labels[0].Key == ownerLabel,
		}[c] {
			ids = append(ids, id)
		}
	}
	return ids
}

// found returns what cursors have, as sorted text.
func found(t *testing.T, withEnd bool, cursors ...*Cursor) (all []string) {
	for _, c := range cursors {
		for p := PositionAfter(Always.To); ; {
			entry, ok, err := c.Below(p)
			if err != nil {
				t.Fatal(err)
			}
			if p = entry.Position; !ok {
				break
			}
			if !withEnd {
				entry.EndedAt = 0
			}
			all = append(all, fmt.Sprint(p.Job(), " ", p.Exec(), " ", p.Due(), entry.EndedAt))
		}
	}
	slices.Sort(all)
	return all
}

func (m *indexModel) compare(t *testing.T, r *Reader) {
	index, err := r.QueryIndex()
	counts := map[JobCondition]uint64{JobActive: index.Active, JobFailing: index.Failing, JobPaused: index.Paused, JobRunsAtStart: index.RunAtStart, jobExists: index.Jobs}
	for c := range jobExists + 1 {
		var got []string
		err = errors.Join(err, r.JobsWith(c, "", func(id string) (bool, error) { got = append(got, id); return true, nil }))
		want := m.jobsWith(c)
		if n, counted := counts[c]; counted && n != uint64(len(want)) || c != jobExists && !slices.Equal(got, want) {
			t.Fatalf("condition %d has %d jobs %.20q, want %q", c, n, got, want)
		}
	}
	check := func(what string, got []string, selects func(*Execution) bool) {
		var want []string
		for id, x := range m.executions {
			if id[0] != tooLongForIndex && selects(x) {
				want = append(want, fmt.Sprint(id[0], " ", id[1], " ", x.Due, map[bool]int64{true: x.EndedAt}[what == "failed"]))
			}
		}
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Fatalf("%s: %.60q, want %q", what, got, want)
		}
	}
	waits := func(x *Execution) bool { return x.Status == Status_STATUS_PENDING && x.Wait != Wait_WAIT_ASSIGNED }
	failed, failedErr := r.EndedCursors(Status_STATUS_FAILED, Always, Always)
	if err := errors.Join(err, failedErr); err != nil {
		t.Fatal(err)
	}
	check("failed", found(t, true, failed...), func(x *Execution) bool { return x.Status == Status_STATUS_FAILED })
	check("assigned", found(t, false, r.AssignedCursor(Always)), func(x *Execution) bool { return x.Wait == Wait_WAIT_ASSIGNED })
	check("waiting", found(t, false, r.WaitingCursor(Always)), func(x *Execution) bool { return waits(x) && x.Failures+x.Losses == 0 })
	check("retrying", found(t, false, r.RetryingCursor(Always)), func(x *Execution) bool { return waits(x) && x.Failures+x.Losses > 0 })
	check("group", found(t, false, r.NamedCursor(ByGroup, "g", Always)), func(x *Execution) bool { return x.Group == "g" })
	check("key", found(t, false, r.NamedCursor(ByKey, "g", Period{minute, minute})), func(x *Execution) bool { return x.Key == "g" && x.Due == minute })
}

// The index follows each change, while it is built in steps and afterwards, and also over several updates in one
// transaction.
func TestQueryIndexAgainstModel(t *testing.T) {
	s := open(t, Options{InMemory: true})
	m := &indexModel{rand.New(rand.NewPCG(5, 6)), map[string]*Job{}, map[string]*Schedule{}, map[[2]string]*Execution{}}
	completed := 0
	for step := range 400 {
		change(t, s, func(tx *Tx) (err error) {
			for range 1 + m.rnd.IntN(8) {
				if err = errors.Join(err, m.write(tx)); m.one(6) {
					err = errors.Join(err, tx.UpdateQueryIndex())
				}
			}
			if step >= 30 && err == nil {
				_, err = tx.ExtendQueryIndex(1+m.rnd.IntN(2), 1+m.rnd.IntN(100), func(string, string, *Execution) error { return nil })
			}
			return err
		})
		err := s.View(func(r *Reader) error {
			index, err := r.QueryIndex()
			if index.GetComplete() {
				m.compare(t, r)
				completed++
			}
			return err
		})
		if err := errors.Join(err, s.Verify(t.Context())); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
	if completed < 200 || completed > 360 {
		t.Errorf("the index was complete after %d of 400 steps: that shows little", completed)
	}
	wantDigest(t, s, 0x3766ca21e682a2dc)
}

// wantDigest compares all stored bytes with those that earlier releases write. Nodes would diverge if they differed.
func wantDigest(t *testing.T, s *Store, want uint64) {
	t.Helper()
	tx := s.Begin()
	defer tx.Discard()
	if got := tx.Applied().Digest; got != want {
		t.Errorf("the state has the digest %#x, want %#x", got, want)
	}
}

// A step takes the next records up to a number and a size, shows each execution once, and says when none is left.
func TestQueryIndexStepsAreBounded(t *testing.T) {
	s := open(t, Options{InMemory: true})
	change(t, s, func(tx *Tx) (err error) {
		for i := range 6 {
			err = errors.Join(err, tx.PutExecution("j", fmt.Sprint(i), &Execution{Due: int64(i), Output: make([]byte, 100)}), tx.PutJob(fmt.Sprint(i), &Job{Version: 1}))
		}
		return err
	})
	for i, step := range []struct {
		most, mostBytes int
		shown           string
		want            *QueryIndex
	}{
		{2, 1 << 20, "j0=0 j1=1 ", &QueryIndex{UpTo: executionKey("j", "1")}},
		{100, 150, "j2=2 j3=3 ", &QueryIndex{UpTo: executionKey("j", "3")}},
		{2, 1 << 20, "j4=4 j5=5 ", &QueryIndex{UpTo: executionKey("j", "5")}},
		{2, 1 << 20, "", &QueryIndex{UpTo: jobKey("1"), Jobs: 2}},
		{5, 1 << 20, "", &QueryIndex{Complete: true, Jobs: 6}},
		{5, 1 << 20, "", nil},
	} {
		change(t, s, func(tx *Tx) error {
			shown := ""
			extended, err := tx.ExtendQueryIndex(step.most, step.mostBytes, func(job, exec string, x *Execution) error {
				shown += fmt.Sprint(job, exec, "=", x.Due, " ")
				return nil
			})
			err = errors.Join(err, tx.UpdateQueryIndex())
			index, indexErr := tx.QueryIndex()
			if shown != step.shown || extended != (step.want != nil) || extended && index.String() != step.want.String() {
				t.Errorf("step %d has shown %q, and extended the index (%v) to %v", i, shown, extended, index)
			}
			if next := fmt.Sprint(2*i + 2); i < 2 && (QueryIndexCovers(index, "j", next) || !QueryIndexCovers(index, "j", "1") || QueryIndexCovers(nil, "j", "0")) {
				t.Errorf("after step %d, the index is not known to end before %s", i, next)
			}
			return errors.Join(err, indexErr)
		})
	}
}

// A job that becomes active in the log entry that completes the index is counted once.
func TestJobStartsAsTheIndexCompletes(t *testing.T) {
	s := open(t, Options{InMemory: true})
	change(t, s, func(tx *Tx) error { return tx.PutJob("j", &Job{Version: 1}) })
	change(t, s, func(tx *Tx) error {
		_, err := tx.ExtendQueryIndex(2, 1<<20, nil)
		return errors.Join(err, tx.PutSchedule("j", &Schedule{Active: 1}))
	})
	if err := s.Verify(t.Context()); err != nil {
		t.Error(err)
	}
}

// The cursors for a period of ends have all that ended within it, and not those whose due time rules that out.
func TestEndedCursorsPassWhatEndedElsewhere(t *testing.T) {
	const hour = 60 * minute
	s := indexedStore(t)
	change(t, s, func(tx *Tx) (err error) {
		for name, times := range map[string][2]int64{
			"before": {-hour, -hour}, "within": {0, 0}, "after": {hour, hour},
			"slow": {-9 * hour, 0}, "early": {9 * hour, 0}, "slowest": {-minute << 25, 0}, "first": {Always.From, Always.From}, "last": {Always.To, Always.To},
		} {
			err = errors.Join(err, tx.PutExecution(name, "x", &Execution{Due: times[0], EndedAt: times[1], Status: Status_STATUS_FAILED}))
		}
		return err
	})
	for ended, want := range map[Period]string{
		{0, 0}:                             "early slow slowest within",
		{Always.From + 1, Always.From + 1}: "early first",
		{Always.To - 1, Always.To - 1}:     "last slowest",
		{hour, Always.To}:                  "after early last slow slowest",
		{Always.From, -hour}:               "before early first slowest",
	} {
		err := s.View(func(r *Reader) error {
			cursors, err := r.EndedCursors(Status_STATUS_FAILED, Always, ended)
			var jobs []string
			for _, entry := range found(t, false, cursors...) {
				jobs = append(jobs, strings.Fields(entry)[0])
			}
			if got := strings.Join(jobs, " "); got != want {
				t.Errorf("%v: %s, want %s", ended, got, want)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Restarting an index that does not exist writes nothing. An index that is restarted has nothing to update.
func TestRestartQueryIndex(t *testing.T) {
	s := indexedStore(t)
	for _, want := range []int{1, 0} {
		change(t, s, func(tx *Tx) error {
			err := errors.Join(tx.RestartQueryIndex(), tx.UpdateQueryIndex())
			index, indexErr := tx.QueryIndex()
			if written, _ := tx.Size(); written != want || index != nil {
				t.Errorf("%d records are written, want %d; the index is %v", written, want, index)
			}
			return errors.Join(err, indexErr)
		})
	}
}
