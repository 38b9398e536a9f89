package sim

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/chronos-go/chronos"
)

// jobModel is a job without a schedule, as its callers know it.
type jobModel struct {
	version uint64
	exists  bool
	paused  bool
	seq     string
}

// checkLinear checks that the concurrent calls on each "register/" job are linearizable: each seems
// to take effect at one point between its begin and its end. The porcupine library searches for such
// an order. A call with an uncertain outcome may take effect later, or never.
func (k *checker) checkLinear() {
	for id, calls := range k.byJob {
		if !strings.HasPrefix(id, "register/") {
			continue
		}
		var ops []porcupine.Operation
		for i, c := range calls {
			if op, ok := operation(c); ok {
				op.ClientId = i
				ops = append(ops, op)
			}
		}
		k.log.count("calls checked for linearizability", len(ops))
		switch porcupine.CheckOperationsTimeout(model(), ops, 20*time.Second) {
		case porcupine.Illegal:
			k.violation("linear", id, calls[len(calls)/2].begin, "its calls cannot have happened in any order")
		case porcupine.Unknown:
			k.log.count("registers too complex to check", 1)
		}
	}
}

// operation converts a call into an input of porcupine, the linearizability checker. Positions in
// the timeline serve as times. It returns false for a call that neither changed nor revealed the
// job's state.
func operation(c *call) (porcupine.Operation, bool) {
	op := porcupine.Operation{Input: c, Output: c, Call: int64(c.beginPos), Return: int64(c.endPos)}
	if c.endPos == 0 || c.uncertain {
		op.Return = math.MaxInt64 // it may take effect at any later time
	}
	switch {
	case c.uncertain && c.op == "get":
		return op, false
	case c.refused() && !errors.Is(c.err, chronos.ErrNotFound) && !errors.Is(c.err, chronos.ErrConflict):
		return op, false // unlike these two errors, others reveal nothing about the job
	}
	return op, true
}

// model returns the specification of a job for porcupine, the linearizability checker. It is
// nondeterministic, because a call with an uncertain outcome leads to two possible states.
func model() porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{jobModel{}} },
		Step: func(state, input, _ any) (out []any) {
			for _, r := range step(state.(jobModel), input.(*call)) {
				out = append(out, r)
			}
			return out
		},
		Hash: func(state any) uint64 { return state.(jobModel).version },
	}
	return m.ToModel()
}

// step returns the states that the model r of a job can have after call c. It returns none if the
// model contradicts the call's result.
func step(r jobModel, c *call) []jobModel {
	next, wantErr := apply(r, c)
	switch {
	case c.uncertain && wantErr == nil: // it may or may not have taken effect
		return []jobModel{r, next}
	case c.uncertain: // it would have failed anyway
		return []jobModel{r}
	case !errors.Is(c.err, wantErr):
		return nil
	case c.err == nil && c.op == "put" && c.version != next.version:
		return nil
	case c.op == "get" && *c.read != reading{exists: r.exists, version: visibleVersion(r), seq: r.seq, paused: r.paused}:
		return nil
	}
	return []jobModel{next}
}

// visibleVersion is the version that a read shows.
func visibleVersion(r jobModel) uint64 {
	if r.exists {
		return r.version
	}
	return 0
}

// apply applies call c to r, the model of one job. It returns the next state, and the error that a
// correct scheduler returns.
func apply(r jobModel, c *call) (jobModel, error) {
	switch c.op {
	case "put":
		if !r.meets(c.expect) {
			return r, chronos.ErrConflict
		}
		return jobModel{version: r.version + 1, exists: true, paused: r.paused && r.exists, seq: c.id}, nil
	case "get":
		return r, nil
	}
	if !r.exists {
		return r, chronos.ErrNotFound
	}
	switch c.op {
	case "delete":
		return jobModel{version: r.version + 1}, nil
	case "pause":
		r.paused = true
	case "resume":
		r.paused = false
	default:
		panic(fmt.Sprintf("no such call: %s", c.op))
	}
	return r, nil
}

// meets reports whether the register is at the version that a put expects. 0 accepts any.
func (r jobModel) meets(expect uint64) bool {
	if expect == chronos.MustNotExist {
		return !r.exists
	}
	return expect == 0 || expect == visibleVersion(r)
}
