package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// companion finds a record that belongs to an execution which does not know of it.
func (a *auditor) companion(prefix, rest string) error {
	job, exec, _ := strings.Cut(rest, "\x00")
	x, err := a.r.Execution(job, exec)
	if err == nil && (x == nil || !x.HasLogs && prefix == "logs" || !x.HasPayload && prefix == "payloads" || !x.HasCheckpoint && prefix == "checkpoints") {
		err = fmt.Errorf("%s/%s:%s is left of an execution that does not have it", prefix, job, exec)
	}
	return err
}

// companions holds what an execution says of its companions against the records.
func (a *auditor) companions(job, exec string, x *store.Execution) error {
	p, err := a.r.Payload(job, exec)
	if err != nil {
		return err
	}
	c, err := a.r.Checkpoint(job, exec)
	if err != nil {
		return err
	}
	old := x.Status != store.Status_STATUS_PENDING && command.LevelOf(a.r.Applied()) < command.Level4
	if x.HasPayload != (p != nil) && !old || x.HasCheckpoint != (c != nil) {
		return fmt.Errorf("%s: payload %v, checkpoint %v, and the records: %v, %v", exec, x.HasPayload, x.HasCheckpoint, p != nil, c != nil)
	}
	return nil
}

// TestPruneManyPayloads: what one entry removes is bounded by what it has to read, too.
func TestPruneManyPayloads(t *testing.T) {
	const failed = 3 * companionsMax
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
		if removed := left - st.Rows; removed != companionsMax || st.Rows > 0 && res.Count < command.SweepMax {
			t.Fatalf("an entry removed %d records and left %d, and answered with %v", removed, st.Rows, res)
		}
		left = st.Rows
		if err := s.audit(); err != nil {
			t.Fatal(err)
		}
	}
}
