package machine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// checkpoint saves one of an attempt, sometimes of a stale attempt, and sometimes late.
func (s *scenario) checkpoint() *command.Command {
	for _, key := range sortedKeys(s.live) {
		if s.pick(3) > 0 {
			continue
		}
		a := s.live[key]
		s.saved++
		c := &command.Checkpoint{Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Number: s.saved, Data: fmt.Append(nil, s.saved)}
		switch s.pick(8) {
		case 2:
			report := &command.ReportProgress{Job: c.Job, Execution: c.Execution, Token: c.Token, Progress: &store.Progress{Done: int64(s.saved), At: s.now}}
			return &command.Command{Body: &command.Command_ReportProgress{ReportProgress: report}}
		case 0:
			c.Token--
		case 1:
			c.Number -= uint64(s.pick(3))
		}
		return &command.Command{Body: &command.Command_Checkpoint{Checkpoint: c}}
	}
	return nil
}

// logged is what an attempt has logged.
func (s *scenario) logged() []byte {
	if !s.saves {
		return nil
	}
	return fmt.Append(nil, "a line of entry ", len(s.logs))
}

// acknowledged is what the callers of a log know of the checkpoints: the newest of each execution.
type acknowledged struct {
	data    map[string]string
	numbers map[string]uint64 // by execution and token
	fenced  int
}

// hear takes in the answers to the newest entry.
func (a *acknowledged) hear(t *testing.T, l logEntry, results []*command.Result) {
	batch, err := command.Decode(l.Data)
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range batch.Commands {
		switch res := results[i]; {
		case res.Code == command.Code_CODE_FENCED && c.GetCheckpoint() != nil:
			a.fenced++
		case res.Code != command.Code_CODE_OK:
		case c.GetCheckpoint() != nil:
			c := c.GetCheckpoint()
			id := store.JoinID(c.Job, c.Execution)
			if attempt := fmt.Sprint(id, c.Token); c.Number > a.numbers[attempt] {
				a.numbers[attempt], a.data[id] = c.Number, string(c.Data)
			}
		case c.GetRedrive().GetStartOver():
			delete(a.data, store.JoinID(c.GetRedrive().Job, c.GetRedrive().Execution))
		}
	}
}

// check holds the state against what the callers know.
func (a *acknowledged) check(st *store.Store) error {
	return st.View(func(r *store.Reader) error {
		for _, id := range sortedKeys(a.data) {
			job, exec, _ := store.SplitID(id)
			rec, err := r.Job(job)
			if err != nil {
				return err
			}
			x, err := r.Execution(job, exec)
			if err != nil {
				return err
			}
			if x == nil || x.Status != store.Status_STATUS_PENDING && !canRunAgain(x.Status) || rec.Deleted || rec.Generation != x.Generation {
				delete(a.data, id) // it does not run again
				continue
			}
			c, err := r.Checkpoint(job, exec)
			if err != nil {
				return err
			}
			if string(c.GetData()) != a.data[id] {
				return fmt.Errorf("%s has the checkpoint %q, and %q was acknowledged", id, c.GetData(), a.data[id])
			}
		}
		return nil
	})
}

// TestCheckpointsSurvive: whatever happens to nodes and attempts, the state has each checkpoint that was
// acknowledged until its execution has succeeded, starts over or cannot run again.
func TestCheckpointsSurvive(t *testing.T) {
	for seed := range uint64(3) {
		s := newScenario(t, seed+100)
		s.saves = true
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
		known, most := &acknowledged{data: map[string]string{}, numbers: map[string]uint64{}}, 0
		exercised := func() bool { return most >= 3 && known.fenced > 0 }
		// A short run continues until its log has what the test is about.
		for step := 0; step < *replayEntries/2 || !exercised() && step < 1_000; step++ {
			results := s.step()
			if results == nil {
				continue
			}
			known.hear(t, s.logs[len(s.logs)-1], results)
			if err := errors.Join(known.check(s.f.st), s.audit()); err != nil {
				t.Fatalf("seed %d, after entry %d: %v", seed, len(s.logs), err)
			}
			most = max(most, len(known.data))
		}
		if !exercised() {
			t.Errorf("seed %d: at most %d executions had a checkpoint, and %d were refused: it shows nothing", seed, most, known.fenced)
		}
		want := dump(t, s.f.st)
		sameState(t, "other batches", want, dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(seed, 3)))))
	}
}
