package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine/tally"
	"github.com/chronos-go/chronos/store"
)

// auditKinds checks that a complete table of kinds leaves no job and no unfinished execution out. Verify compares the counts.
func auditKinds(r *store.Reader) error {
	table, err := r.Kinds()
	if !table.GetComplete() {
		return err
	}
	err = r.Jobs("", func(id string, decode func() (*store.Job, error)) (bool, error) {
		job, err := decode()
		if err != nil || job.Deleted || job.Kind == store.OtherKind {
			return true, err
		}
		if !slices.ContainsFunc(table.List, func(k *store.Kind) bool { return k.Number == job.Kind && k.Name == tally.KindOf(job) }) {
			err = fmt.Errorf("job %s has the kind %d, and the table is %v", id, job.Kind, table)
		}
		return true, err
	})
	if err != nil {
		return err
	}
	return r.AllExecutions("", "", func(job, exec string, x *store.Execution) (bool, error) {
		if isUnfinished(x) != (x.Kind != tally.NoKind) {
			rec, _ := r.Job(job)
			return false, fmt.Errorf("execution %s:%s has a wrong kind: %v; its job is %v", job, exec, x, rec)
		}
		return true, nil
	})
}

// showKinds prints the counts of each kind, and its minutes up to now.
func (p *player) showKinds() {
	tallies := []string{"jobs", "running", "retrying", "sleeping", "jitter", "booked", "room", "key", "overlap", "paused"}
	err := p.f.st.View(func(r *store.Reader) error {
		table, err := r.Kinds()
		for i := 0; i < len(table.GetList()) && err == nil; i++ {
			kind := table.List[i]
			var counts store.KindCounts
			if counts, err = r.KindCounts(kind.Number); err != nil {
				break
			}
			fmt.Fprintf(&p.out, "  %s:", kind.Name)
			for i, n := range counts {
				if n > 0 {
					fmt.Fprintf(&p.out, " %s %d", tallies[i], n)
				}
			}
			fmt.Fprintln(&p.out)
			err = r.EachActivity(kind.Number, store.ByMinute, 0, store.ByMinute.Period(seconds(p.now)), p.showActivity)
		}
		return err
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *player) showActivity(a *store.Activity) {
	fmt.Fprintf(&p.out, "    minute %d: backlog %d before, %d at most, retried %d", a.Period, a.BacklogBefore, a.BacklogPeak, a.Retried)
	for status, n := range a.Ended {
		if n > 0 {
			fmt.Fprintf(&p.out, ", %s %d", outcomeText(&store.Execution{Status: store.Status(status)}), n)
		}
	}
	fmt.Fprintln(&p.out)
}

func (s *scenario) kindTable() (table *store.Kinds) {
	s.t.Helper()
	err := s.f.st.View(func(r *store.Reader) (err error) {
		table, err = r.Kinds()
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return table
}

// TestKindsComeInSteps: a state from level 5 gets its kinds a few records at a time, while its jobs go on.
func TestKindsComeInSteps(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= testlong.Size[uint64](1, 4); seed++ {
		s := newScenario(t, seed)
		s.grouped = true
		s.raiseTo(level5)
		var puts []*command.Command
		for i := range queryIndexStep + 40 { // the raise makes the first step; these sort before the scenario's jobs
			puts = append(puts, putCommand(s.now, fmt.Sprint("idle-", i), &store.Definition{Handler: "idle"}))
		}
		for range 150 {
			s.step()
		}
		s.entry(puts...)
		s.raiseTo(level6)
		steps := 0
		for ; !s.kindTable().GetComplete(); steps++ {
			s.step()
			s.entry(&command.Command{Now: s.now, Body: &command.Command_IndexFailures{IndexFailures: &command.IndexFailures{Limit: 2}}})
		}
		if err := s.audit(); err != nil || steps < 10 {
			t.Fatalf("seed %d, after %d steps: %v", seed, steps, err)
		}
		if err := s.f.st.Verify(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func putCommand(now int64, job string, def *store.Definition) *command.Command {
	return &command.Command{Now: now, Body: &command.Command_Put{Put: &command.Put{Job: job, Definition: def}}}
}

// TestKindsOfLargeRecordsComeInSmallSteps: a step is limited in bytes, too, and the next continues where it has ended.
func TestKindsOfLargeRecordsComeInSmallSteps(t *testing.T) {
	t.Parallel()
	s := newScenario(t, 1)
	s.raiseTo(level5)
	const n, size = 25, kindStepSize / 10
	for i := range n {
		job := fmt.Sprint("job-", i)
		s.entry(putCommand(s.now, job, &store.Definition{Handler: "h", Payload: make([]byte, size)}))
		trigger := &command.Trigger{Job: job, Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "x")}
		s.entry(&command.Command{Now: s.now, Note: strings.Repeat("n", size), Body: &command.Command_Trigger{Trigger: trigger}})
	}
	s.raiseTo(level6)
	steps := 1
	for ; !s.kindTable().Complete; steps++ {
		s.entry(&command.Command{Now: s.now, Body: &command.Command_IndexFailures{IndexFailures: &command.IndexFailures{}}})
	}
	if err := s.audit(); err != nil || steps != 5 { // the last step for jobs is the first for executions
		t.Errorf("after %d steps: %v", steps, err)
	}
}

// TestUndoTakesBackANewKind: the entry must not remember the number of a kind that a rejected command has added.
func TestUndoTakesBackANewKind(t *testing.T) {
	t.Parallel()
	s := newScenario(t, 1)
	s.raiseTo(level6)
	results := s.entry(
		putCommand(s.now, "first", &store.Definition{Handler: "other"}), // so that the savepoint has a map of numbers
		putCommand(s.now, "large", &store.Definition{Handler: "mail", Payload: make([]byte, store.MaxRecord)}),
		putCommand(s.now, "small", &store.Definition{Handler: "mail"}))
	if err := s.audit(); err != nil || results[1].Code != command.Code_CODE_REJECTED || results[2].Code != command.Code_CODE_OK {
		t.Errorf("after %v: %v", results, err)
	}
}
