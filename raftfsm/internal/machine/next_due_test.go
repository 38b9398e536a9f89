package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// newCrowd returns a scenario at a level with n jobs, which are not put yet.
func newCrowd(t testing.TB, seed uint64, level uint32, n int) *scenario {
	s := newScenario(t, seed)
	s.entry(announced("a", 10_000, "h"))
	s.inc["a"] = 1
	s.raiseTo(level)
	s.jobs = nil
	for i := range n {
		s.jobs = append(s.jobs, fmt.Sprintf("customer/%04d", i))
	}
	return s
}

// putCrowd creates or edits jobs in one entry. due returns the next due time of each.
func (s *scenario) putCrowd(jobs []string, due func(i int) int64) {
	var cmds []*command.Command
	for i, job := range jobs {
		rec, st := s.state(job)
		put := &command.Put{Job: job, Definition: &store.Definition{Schedule: fmt.Sprint("@", len(s.logs)), Handler: "h"}, NextDue: due(i)}
		if rec != nil && !rec.Deleted {
			put.BaseVersion, put.BaseDue, put.BaseWithdrawn = rec.Version, st.NextDue, st.Withdrawn
		}
		cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Put{Put: put}})
	}
	s.entry(cmds...)
}

// fireCrowd fires jobs in one entry, and gives them one next due time.
func (s *scenario) fireCrowd(jobs []string, next int64) {
	cmds := []*command.Command{{Now: s.now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}}}
	for _, job := range jobs {
		if rec, st := s.state(job); st.NextDue != 0 && st.NextDue < next {
			cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Fire{Fire: &command.Fire{
				Job: job, Generation: rec.Generation, Version: rec.Version, ExpectDue: st.NextDue, BaseWithdrawn: st.Withdrawn,
				Runs: []*command.Run{{Due: st.NextDue, StartAt: st.NextDue}}, NextDue: next,
			}}})
		}
	}
	s.entry(cmds...)
}

func TestWhichDueTimesArePacked(t *testing.T) {
	const n = 20
	same := func(int) int64 { return 2_000 * second }
	for name, c := range map[string]struct {
		level   uint32
		change  func(jobs []string)
		due     func(i int) int64
		records int
	}{
		"a crowd":           {level6, nil, same, packedRunMin - 1},
		"two crowds, mixed": {level6, nil, func(i int) int64 { return same(i) + int64(i%2) }, 2 * (packedRunMin - 1)},
		"scattered times":   {level6, nil, func(i int) int64 { return same(i) + int64(i) }, n},
		"IDs out of order":  {level6, slices.Reverse[[]string], same, n},
		"a long ID":         {level6, func(jobs []string) { jobs[n-1] += strings.Repeat("x", 3_000) }, same, packedRunMin},
		"at level 5":        {level5, nil, same, n},
	} {
		s := newCrowd(t, 1, c.level, n)
		if c.change != nil {
			c.change(s.jobs)
		}
		s.putCrowd(s.jobs, c.due)
		if got, err := s.recordsWith("due/"), s.audit(); got != c.records || err != nil {
			t.Errorf("%s: %d of %d due times have a record, want %d; %v", name, got, n, c.records, err)
		}
	}
}

// A crowd of an older release moves to pages as it runs, while anything else may happen to its jobs. A restart after
// any entry changes nothing.
func TestCrowdMovesToPages(t *testing.T) {
	t.Parallel()
	for seed := range testlong.Size[uint64](1, 3) {
		s := newCrowd(t, seed, level5, 24)
		packed := 0
		for i := range 150 {
			from := s.pick(len(s.jobs))
			some := s.jobs[from:min(from+12, len(s.jobs))]
			soon := (s.now/second + 2) * second
			switch {
			case i == 40:
				s.raiseTo(level6)
			case i%8 == 0:
				s.putCrowd(some, func(int) int64 { return soon })
			case i%4 == 2:
				s.fireCrowd(some, soon)
			default:
				s.step()
			}
			if err := s.audit(); err != nil {
				t.Fatalf("seed %d, after entry %d: %v", seed, len(s.logs), err)
			}
			if _, st := s.state(s.job()); st.NextDueIsPacked {
				packed++
			}
		}
		if packed < 20 {
			t.Errorf("seed %d: %d of 150 samples were packed: that shows little", seed, packed)
		}
		sameDerived(t, s.f)
		sameState(t, "restarts", dump(t, s.f.st), dump(t, replayRestarting(t, memoryStore(t), s.logs)))
	}
}

// A restore loads no pages, so each due time gets a record, whether it has passed or not.
func TestRestoreUnpacksDueTimes(t *testing.T) {
	for _, p := range []Preparation{{}, {CarryOn: true}} {
		old := newCrowd(t, 1, level6, 30)
		old.putCrowd(old.jobs, func(int) int64 { return old.now })
		old.fireCrowd(old.jobs[:20], old.now+minute)
		prepared := memoryStore(t)
		copySnapshot(t, old.f.st, prepared)
		p.Now, p.IsMember = old.now+second, func(string) bool { return true }
		p.DueSinceBackup = func(string, *store.Job, *store.Schedule) (*command.Span, int64, error) {
			return nil, old.now + minute, nil
		}
		if _, err := PrepareRestore(t.Context(), prepared, p); err != nil {
			t.Fatal(err)
		}
		s := newCrowd(t, 2, level6, 30)
		for _, c := range loads(t, prepared, "restore", p.Now) {
			c.GetLoad().CarryOn = p.CarryOn
			if res := s.entry(c)[0]; res.Code != command.Code_CODE_OK {
				t.Fatal(res)
			}
		}
		for _, job := range s.jobs {
			if _, st := s.state(job); st.NextDue == 0 || st.NextDueIsPacked {
				t.Errorf("CarryOn %t: %s is restored as %v", p.CarryOn, job, st)
			}
		}
		if err := s.audit(); err != nil {
			t.Errorf("CarryOn %t: %v", p.CarryOn, err)
		}
	}
}
