package machine

import (
	"bytes"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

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
		if many := command.MaxCells / command.Cells(c, len(data)); size < 48<<10 || many*size > store.MaxBytes {
			t.Errorf("an entry takes %d such reports, which write %d KiB", many, many*size>>10)
		}
	}
}
