package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A trigger that was canceled before its time has no nodes yet. A redrive after that time chooses them.
func TestLateRedriveOnEveryNode(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.putNow("j", &store.Definition{Handler: "h", EveryNode: true, StartDeadline: second})
	s.triggerLater("j", 1, 3, s.now+second)
	exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "0")
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: exec}}})
	s.now += minute
	redrive := &command.Command{Now: s.now, Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: exec}}}
	if res := s.entry(redrive)[0]; res.Code != command.Code_CODE_CONFLICT {
		t.Errorf("without a node, the answer is %v", res)
	}
	res := s.entry(announced("a", 9, "h"), announced("b", 9, "h"), redrive)[2]
	var got []string
	for _, a := range s.last.Assigned {
		got = append(got, a.Execution.Node+":"+string(a.Payload))
	}
	if fmt.Sprint(got) != "[a:ppp b:ppp]" || res.Execution != store.TargetKey(exec, "a") || res.Status != store.Status_STATUS_PENDING {
		t.Errorf("%v run, and the answer is %v", got, res)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
	sameState(t, "restarts", dump(t, s.f.st), dump(t, replayRestarting(t, memoryStore(t), s.logs)))
}
