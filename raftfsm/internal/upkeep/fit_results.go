package upkeep

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// FitResults adapts the results among cmds to the room of the state. It truncates failures, because a backlog can drain
// only if its failed attempts are recorded and retried. It never truncates the output of a success. Results that do not
// fit are returned as later, and all other commands as now.
func (k *Keeper) FitResults(cmds []*command.Command) (now, later []*command.Command) {
	r := k.last.Load()
	if !r.cutsFailures() && !r.holdsResults() {
		return cmds, nil
	}
	for _, c := range cmds {
		f := c.GetFinish()
		if f != nil && r.cutsFailures() && (f.Status != store.Status_STATUS_SUCCEEDED || r.IsFull) {
			c = withoutDetails(c)
			c.GetFinish().ShortHistory = true
		}
		if f != nil && r.holdsResults() && k.refusesAny([]*command.Command{c}, r.IsFull) {
			later = append(later, c)
		} else {
			now = append(now, c)
		}
	}
	return now, later
}

const (
	shortErrorBytes = 40
	shortErrorMark  = " [cut: disk full]"
)

// withoutDetails returns a copy of a result without its log. If it is a failure, it also loses its stack, its
// output and most of its error.
func withoutDetails(c *command.Command) *command.Command {
	c = proto.CloneOf(c)
	f := c.GetFinish()
	hasDetails := len(f.Error) > shortErrorBytes+len(shortErrorMark) || len(f.Stack)+len(f.Log)+len(f.Output) > 0
	f.Log = nil
	if f.Error == "" || !hasDetails {
		return c
	}
	f.Error = strings.ToValidUTF8(f.Error[:min(len(f.Error), shortErrorBytes)], "") + shortErrorMark
	f.Stack = ""
	f.Output = nil
	return c
}

// HoldsResults reports whether FitResults may return results as later.
func (k *Keeper) HoldsResults() bool { return k.last.Load().holdsResults() }

func (r Reading) holdsResults() bool {
	return r.IsFull || (r.Room > 0 && r.state.HoldsOutputs(r.Room))
}

func (r Reading) cutsFailures() bool {
	return r.IsFull || (r.refuses && r.state.CutsFailures(r.Room))
}

// mustResultWait reports whether a result would make its execution grow by more than the disk allows.
func mustResultWait(state *store.Reader, f *command.Finish, isFull bool) (bool, error) {
	const (
		smallOutput  = 512     // the limit leaves this much space for each execution
		largePayload = 8 << 10 // compared with such a payload, a failure adds little
	)
	x, err := state.Execution(f.Job, f.Execution)
	keepsSchedule := x.GetOrigin() == store.Origin_ORIGIN_SCHEDULE && !isFull
	if keepsSchedule || x.GetCancel() || err != nil { // a cancellation has to free its slot
		return false, err
	}
	payload, err := state.Payload(f.Job, f.Execution)
	size := len(payload.GetData())
	if f.Status == store.Status_STATUS_FAILED || f.Status == store.Status_STATUS_TIMED_OUT {
		return isFull && size < largePayload, err
	}
	return len(f.Output) > max(size, smallOutput), err
}
