package machine

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// companion finds a record that belongs to an execution which does not know of it.
func (a *auditor) companion(prefix, rest string) error {
	job, exec, _ := strings.Cut(rest, "\x00")
	x, err := a.r.Execution(job, exec)
	if err == nil && (x == nil || !x.HasLogs && prefix == "logs" || !x.HasPayload && !x.PayloadKept && prefix == "payloads" || !x.HasCheckpoint && prefix == "checkpoints") {
		err = fmt.Errorf("%s/%s:%s is left of an execution that does not have it", prefix, job, exec)
	}
	return err
}

// companions holds what an execution says of its companions against the records.
func (a *auditor) companions(job, exec string, x *store.Execution) error {
	payload, checkpoint := a.attached["payloads/"+job+"\x00"+exec], a.attached["checkpoints/"+job+"\x00"+exec]
	old := x.Status != store.Status_STATUS_PENDING && a.level < level4
	if (x.HasPayload || x.PayloadKept) != payload && !old || x.HasCheckpoint != checkpoint {
		return fmt.Errorf("%s: payload %v, checkpoint %v, and the records: %v, %v", exec, x.HasPayload, x.HasCheckpoint, payload, checkpoint)
	}
	return nil
}

// TestPruneManyPayloads: what one entry removes is bounded by what it has to read, too.
func TestPruneManyPayloads(t *testing.T) {
	const failed = 3 * attachmentsMax
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", Definition: &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL}}}})
	for i := range failed {
		exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(i))
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "j", Execution: exec, HasPayload: true, Payload: []byte("mine")}}},
			&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: exec}}})
	}
	s.now++
	for left := uint64(failed); left > 0; {
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: s.now}}})[0]
		_, st := s.state("j")
		if removed := left - st.Rows; removed != attachmentsMax || st.Rows > 0 && res.Count < command.MaxRecordsPerCommand {
			t.Fatalf("an entry removed %d records and left %d, and answered with %v", removed, st.Rows, res)
		}
		left = st.Rows
		if err := s.audit(); err != nil {
			t.Fatal(err)
		}
	}
}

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
			if s.saved%2 == 0 {
				report.Log = &store.AttemptLog{Text: s.logged(), Output: c.Data}
			}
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
	t.Parallel()
	for seed := range testlong.Size[uint64](1, 3) {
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

// What an attempt has logged is kept with what those before it have, in one record. An entry that is full of
// such reports fits into one transaction, however short the newest logs are.
func TestLogsOfManyAttemptsFit(t *testing.T) {
	for _, back := range []bool{false, true} {
		s := newScenario(t, 1)
		s.entry(announced("a", 1, "h"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
		s.putNow("j", &store.Definition{Handler: "h"})
		s.triggerNow("j", "x")
		report := func(text []byte) *command.Command {
			a := s.live[sortedKeys(s.live)[0]]
			clear(s.live)
			if back {
				return &command.Command{Now: s.now, Body: &command.Command_HandBack{HandBack: &command.HandBack{Job: "j", Execution: a.Exec, Token: a.Execution.Token, Started: true, StartedAt: s.now, Log: text}}}
			}
			return &command.Command{Now: s.now, Body: &command.Command_Finish{Finish: &command.Finish{
				Job: "j", Execution: a.Exec, Token: a.Execution.Token, Status: store.Status_STATUS_FAILED, Started: s.now, Ended: s.now, Log: text}}}
		}
		for range logsKept {
			last := report(bytes.Repeat([]byte("l"), 16<<10))
			s.entry(last)
			if !back {
				f := last.GetFinish()
				s.entry(&command.Command{Now: s.now, Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: f.Execution}}})
			}
		}
		c := report([]byte("one line"))
		data, err := command.Encode(&command.Batch{Commands: []*command.Command{c}})
		if err != nil {
			t.Fatal(err)
		}
		tx := s.f.st.Begin()
		defer tx.Discard()
		if _, err := s.f.Apply(tx, &command.Effects{}, uint64(len(s.logs)+1), 1, data); err != nil {
			t.Fatal(err)
		}
		_, size := tx.Size()
		if many := command.MaxWeight / command.Weight(c, len(data)); size < 48<<10 || many*size > store.MaxBytes {
			t.Errorf("an entry takes %d such reports, which write %d KiB", many, many*size>>10)
		}
	}
}
