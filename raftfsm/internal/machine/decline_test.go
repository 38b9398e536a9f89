package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Items that the old nodes have declined, in whatever order, wait in one queue for the new one, and say why.
func TestDeclinedItemsWaitTogether(t *testing.T) {
	t.Parallel()
	const items = 60
	b := newBacklog(t, level6, &store.Definition{Handler: "mail", Overlap: allowAll})
	for i, room := range []int64{4, 4, 4, 1} {
		node := announced(fmt.Sprint("n", i), room, "mail")
		node.GetOpen().Incarnation = uint64(10 + i)
		b.commit(node)
	}
	b.add(items, func(exec string) *command.Command { return triggerCommand(&command.Trigger{Job: "j", Execution: exec}) })
	for declined := true; declined; {
		declined = false
		for _, key := range sortedKeys(b.live) {
			if a := b.live[key]; a.Execution.Node != "n3" {
				delete(b.live, key)
				declined = true
				b.commit(&command.Command{Body: &command.Command_Finish{Finish: &command.Finish{
					Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Status: store.Status_STATUS_FAILED,
					Started: b.now, Ended: b.now, Permanent: true, Declined: true, Error: "not an order",
				}}})
			}
		}
	}
	sameDerived(t, b.f)
	if queues := b.f.waitingForNode; len(queues) != 1 {
		t.Errorf("queues: %v", queues)
	}
	var waiting int
	err := b.f.st.View(func(r *store.Reader) error {
		return r.ExecutionsReverse("j", "", func(_ string, x *store.Execution) (bool, error) {
			if x.Wait == waitsForNode && x.Attempts == 0 && x.Failures == 0 && len(x.History) == 0 && x.Error == "not an order" {
				waiting++
			}
			return true, nil
		})
	})
	if err != nil || waiting != items-1 {
		t.Errorf("%d wait without an attempt (%v)", waiting, err)
	}
}
