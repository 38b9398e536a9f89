package chronoshttp

import (
	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// addPresentCall is addCalls for a list. It spares the read for an execution that neither runs nor waits for a call.
func (c *call) addPresentCall(x *apijson.Execution) {
	if x.Status == chronos.StatusRunning || x.Waiting == apijson.WaitingBatch {
		c.addCalls(x)
	}
}

// addCalls adds how an item of a BatchQueue shares calls with others. It adds nothing if the record cannot be read again.
func (c *call) addCalls(x *apijson.Execution) {
	calls, err := bridge.Of(c.sched()).CallsOfItem(x.ID)
	if err != nil {
		return
	}
	if x.Status == chronos.StatusRunning { // it may have moved on since it was read
		x.CallSize = calls.Size
	}
	if x.Waiting == apijson.WaitingBatch {
		x.CallAt = calls.FillsUntil
		x.CallWaiting = chronos.Waiting(calls.Waiting)
	}
	for i := range x.Attempts {
		a := &x.Attempts[i]
		a.CallSize = calls.Ended[a.FencingToken].Size
		a.Spared = calls.Ended[a.FencingToken].Spared
	}
}
