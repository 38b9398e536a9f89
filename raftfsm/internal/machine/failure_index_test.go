package machine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// failure notes the entry that the index of failures must have for a row.
func (a *auditor) failure(id, exec string, x *store.Execution) {
	i := a.failureIndex
	if i == nil || store.QueryIndexCovers(a.queryIndex, id, exec) {
		return
	}
	covers := i.Complete || id < i.Job || id == i.Job && exec <= i.Execution
	switch x.Status {
	case store.Status_STATUS_FAILED, store.Status_STATUS_TIMED_OUT, store.Status_STATUS_LOST, store.Status_STATUS_CANCELED, store.Status_STATUS_TERMINATED:
		if covers {
			a.want[fmt.Sprintf("failure %v", store.Failure{Status: x.Status, Due: x.Due, Job: id, Exec: exec})]++
		}
	}
}

// failures takes away what the index of failures holds.
func (a *auditor) failures() error {
	return a.r.Failures(func(f store.Failure) { a.want[fmt.Sprintf("failure %v", f)]-- })
}

func indexFailures(limit uint32) *command.Command {
	return &command.Command{Body: &command.Command_IndexFailures{IndexFailures: &command.IndexFailures{Limit: limit}}}
}

func failureIndex(t *testing.T, st *store.Store) (i *store.FailureIndex, entries int) {
	t.Helper()
	err := st.View(func(r *store.Reader) (err error) {
		if i, err = r.FailureIndex(); err != nil {
			return err
		}
		return r.Failures(func(store.Failure) { entries++ })
	})
	if err != nil {
		t.Fatal(err)
	}
	return i, entries
}

// auditFailures holds only the index of failures against the rows.
func (s *scenario) auditFailures() error {
	return s.f.st.View(func(r *store.Reader) error {
		a := &auditor{r: r, want: map[string]int{}}
		if err := a.readOnce(); err != nil {
			return err
		}
		err := r.AllExecutions("", "", func(job, exec string, x *store.Execution) (bool, error) {
			a.failure(job, exec, x)
			return true, nil
		})
		if err := errors.Join(err, a.failures()); err != nil {
			return err
		}
		for _, k := range sortedKeys(a.want) {
			if a.want[k] != 0 {
				return fmt.Errorf("index entry %q: %d too few", k, a.want[k])
			}
		}
		return nil
	})
}

// TestFailureIndexOfOlderState: a state from an older release gets its index in steps, while jobs go on.
// The index is exact after each entry, and the log gives the same bytes however often it is interrupted.
func TestFailureIndexOfOlderState(t *testing.T) {
	t.Parallel()
	s := newScenario(t, 11)
	for range 500 {
		s.step()
	}
	if i, entries := failureIndex(t, s.f.st); i != nil || entries != 0 {
		t.Fatalf("an older release wrote an index: %v, %d entries", i, entries)
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level4}}})
	steps := 0
	for changed := true; changed; steps++ {
		s.step()
		changed = s.entry(indexFailures(3))[0].Changed
		if err := s.auditFailures(); err != nil {
			t.Fatalf("after entry %d: %v", len(s.logs), err)
		}
	}
	if i, entries := failureIndex(t, s.f.st); !i.GetComplete() || entries < 10 || steps < 10 {
		t.Fatalf("after %d steps, the index is %v and has %d entries: that shows nothing", steps, i, entries)
	}
	for range testlong.Size(50, 300) {
		s.step()
		if err := s.auditFailures(); err != nil {
			t.Fatalf("complete, after entry %d: %v", len(s.logs), err)
		}
	}
	want := dump(t, s.f.st)
	sameState(t, "other batches", want, dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(1, 2)))))
	sameState(t, "restarts", want, dump(t, replayRestarting(t, memoryStore(t), s.logs)))
}

// TestFailureIndexOfBackup: the index begins again when a backup is loaded, and no step counts meanwhile.
func TestFailureIndexOfBackup(t *testing.T) {
	old := newScenario(t, 12)
	old.entry(&command.Command{Now: old.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level4}}}, indexFailures(0))
	for range 500 {
		old.step()
	}
	prepared := old.preparedCopy(old.now)

	s := newScenario(t, 13)
	s.now, s.inc["a"] = old.now, 1
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level4}}})
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 3, Features: command.Level}}})
	s.entry(indexFailures(0))
	if i, _ := failureIndex(t, s.f.st); !i.GetComplete() {
		t.Fatalf("the index of an empty state is %v", i)
	}
	parts := loads(t, prepared, "restore", s.now)
	for _, c := range parts {
		if res := s.entry(c)[0]; res.Code != command.Code_CODE_OK {
			t.Fatalf("part %d: %v", c.GetLoad().Part, res)
		}
		if err := s.audit(); c.GetLoad().Last && err != nil {
			t.Fatal(err)
		}
		if i, entries := failureIndex(t, s.f.st); i != nil || entries != 0 {
			t.Fatalf("after part %d the index is %v and has %d entries", c.GetLoad().Part, i, entries)
		}
		if res := s.entry(indexFailures(0))[0]; !c.GetLoad().Last && res.Code != command.Code_CODE_BUSY {
			t.Fatalf("a step within the restore: %v", res)
		}
	}
	if i, entries := failureIndex(t, s.f.st); !i.GetComplete() || entries == 0 {
		t.Fatalf("the index is %v and has %d entries", i, entries)
	}
	if err := s.audit(); err != nil {
		t.Fatal(err)
	}
}
