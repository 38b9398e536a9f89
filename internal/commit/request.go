package commit

import (
	"bytes"
	"context"
	"encoding/binary"
	"math"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// The state machine keeps its answers to recent commands, and applies an ID only once. The ID of a command of a
// bridge.Request consists of the request's ID and a number. So each copy of the request gets the answers of the first, on any node.

// These numbers belong to marks: empty commands that record the progress of work whose own commands differ between copies.
const (
	markBegun uint32 = math.MaxUint32 - iota
	markFinished
)

func idInRequest(r *bridge.Request, number uint32) []byte {
	return binary.BigEndian.AppendUint32(bytes.Clone(r.ID[:]), number)
}

// identifyByRequest gives cmd the next ID of the call's request, if each copy sends such commands in the same order.
func (c *Call) identifyByRequest(cmd *raftfsm.Command) {
	r := c.Scope.Request
	isOwnPut := cmd.GetPut() != nil && cmd.Id == nil // other callers may share the ID of a Put
	if r != nil && (isOwnPut || cmd.GetDelete() != nil || cmd.GetTrigger() != nil) {
		cmd.Id = idInRequest(r, r.Commands)
		r.Commands++
	}
}

// MarkBegun records that the call's request, if it has one, is about to send a command that lacks its ID.
func (c *Call) MarkBegun(ctx context.Context) error {
	if c.Scope.Request == nil {
		return nil
	}
	return c.log.barrier(ctx, idInRequest(c.Scope.Request, markBegun))
}

// Requests returns the functions with which chronoshttp recognizes the copies of a request.
func (l *Log) Requests() bridge.Requests {
	return bridge.Requests{Position: l.position, EffectOf: l.effectOf, Once: l.once}
}

func (l *Log) once(ctx context.Context, r *bridge.Request, work func() error) error {
	if err := l.CatchUp(ctx); err != nil {
		return err
	}
	earlier, err := l.effectOf(r)
	if err != nil || earlier == bridge.EffectFinished {
		return err
	}
	err = l.barrier(ctx, idInRequest(r, markBegun))
	if err == nil {
		err = work()
	}
	switch {
	case err == nil:
		_ = l.barrier(ctx, idInRequest(r, markFinished)) // the work is done even without the mark
	case earlier == bridge.EffectBegun:
		return errs.Uncertain(err)
	}
	return err
}

func (l *Log) position() uint64 { return l.Node().Store().Applied().GetIndex() }

func (l *Log) effectOf(r *bridge.Request) (bridge.Effect, error) {
	effect := bridge.EffectNone
	isComplete, err := l.answersSince(r.Since, r.ID[:], func(id []byte, res *raftfsm.Result) {
		switch number := binary.BigEndian.Uint32(id[len(r.ID):]); {
		case number == markFinished:
			effect = bridge.EffectFinished
		case number == markBegun || res.Changed:
			effect = max(effect, bridge.EffectBegun)
		}
	})
	if effect == bridge.EffectNone && !isComplete {
		return bridge.EffectUnknown, err
	}
	return effect, err
}

// answersSince calls fn with the kept answers to the commands after a position in the log whose IDs begin with idPrefix.
// isComplete reports whether none of them is forgotten.
func (l *Log) answersSince(position uint64, idPrefix []byte, fn func(id []byte, res *raftfsm.Result)) (isComplete bool, err error) {
	err = l.View(func(r *store.Reader) (err error) {
		isComplete, err = r.AnswersSince(position, idPrefix, func(one *store.Answer) error {
			res, err := raftfsm.DecodeResult(one.Result)
			if err == nil {
				fn(one.Command, res)
			}
			return err
		})
		return err
	})
	return isComplete, err
}
