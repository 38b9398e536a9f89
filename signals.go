package chronos

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/agent/steps"
	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// ErrNoSignal means that the timeout of [Await] has passed without the signal. It comes as a [Permanent] error, because each
// later attempt gets it, too.
var ErrNoSignal = errs.ErrNoSignal

// Await returns the value of the signal with this name, which [TypedJob.Signal] or [Scheduler.Signal] sends to the handler's
// execution. Until that comes, the execution waits as in a [Sleep], whose rules apply: the handler returns the error, which
// matches ErrSleeping, and is called again. A signal that has come before the call is kept.
//
//	payment, err := chronos.Await[Payment](ctx, "paid", 15*time.Minute)
//	if errors.Is(err, chronos.ErrNoSignal) {
//		return release(ctx, order)
//	}
//	if err != nil {
//		return err
//	}
//
// The first call of a name sets the timeout. Zero means none, and a negative one has passed. Either the signal wins, or Await
// returns [ErrNoSignal] and the sender gets [ErrConflict]. Each later attempt gets the same result, also after a Redrive.
// RedriveOptions.StartOver lets the execution wait anew where it had no signal, and keeps the signals that it has.
//
// A wait may be longer than Job.Expires allows: the execution fails only when that has passed. The value is decoded from JSON.
// If no node can decode it, the error is Permanent and matches ErrInvalid.
func Await[T any](ctx context.Context, name string, timeout time.Duration) (T, error) {
	c, err := handlerFor(ctx, "Await")
	if err != nil {
		var none T
		return none, err
	}
	return steps.Await[T](ctx, &c.steps, name, timeout, func(isLate bool) (steps.Signal, error) { return c.findSignal(name, isLate) })
}

// findSignal returns what has become of the wait for a signal. If the wait is late, it has the log decide.
func (c *handlerCall) findSignal(name string, isLate bool) (steps.Signal, error) {
	signal, err := c.readSignal(name)
	if err != nil || signal.Accepted || signal.TimedOut {
		return signal, err
	}
	if err := c.enableWaits("Await"); err != nil || !isLate {
		return signal, err
	}
	job, exec, _ := store.SplitID(c.attempt.ID)
	body := &raftfsm.TimeOut{Job: job, Execution: exec, Token: c.attempt.Token, Name: name}
	const waitsForRoom = true // an error would use up an attempt
	err = c.persist(c.ctx, waitsForRoom, func() error {
		return c.node.commit(c.ctx, &raftfsm.Command{Body: &raftfsm.Command_TimeOut{TimeOut: body}})
	})
	if err != nil {
		return signal, err
	}
	return c.readSignal(name)
}

func (c *handlerCall) readSignal(name string) (signal steps.Signal, _ error) {
	err := c.viewAwaits(func(a *store.Awaits) bool {
		s := store.SignalNamed(a, name)
		return s.GetAccepted() || s.GetTimedOut()
	}, func(r *store.Reader, a *store.Awaits) error {
		s := store.SignalNamed(a, name)
		signal = steps.Signal{Accepted: s.GetAccepted(), TimedOut: s.GetTimedOut()}
		if s.GetSize() == 0 {
			return nil
		}
		job, exec, _ := store.SplitID(c.attempt.ID)
		value, err := r.SignalValue(job, exec, name)
		signal.Value = value.GetData()
		return err
	})
	return signal, err
}

// Signal sends a signal to the item with this TriggerRequest.Key, for its handler's [Await]. The value is stored as JSON.
// [Scheduler.Signal] has the rules.
//
// It also finds an item that is committed in an outbox whose relay runs on this scheduler. If that row does not pass at once,
// the signal waits in the outbox, too, and the call returns nil. It may then still lose to a short timeout, and its refusal is
// a finding.
func (j *TypedJob[T]) Signal(ctx context.Context, key, name string, value any) error {
	payload, err := typedjson.EncodeAny(value)
	if err != nil {
		return invalid("value", "%v", err)
	}
	if err := j.s.defined.errorOf(j.defined); err != nil {
		return err
	}
	return moduleCalls{j.s}.SignalItem(ctx, j.defined.job.ID, key, name, payload)
}

// Signal sends a signal to an execution, for its handler's [Await], and returns when it is on disk. payload is JSON, or empty
// for the zero value. The execution keeps a signal that it does not wait for yet.
//
// The first signal of a name counts. A repeat returns nil and changes nothing, also after the execution's end, for as long as
// its key or its record lasts. So the call is safe to repeat.
//
// A first signal gets [ErrConflict] if the wait for it has timed out, or if the execution has ended or is being canceled. The
// handler will not see it then. [ErrNotFound] means that there is no such execution, perhaps not yet.
//
// A name has at most 128 bytes. An execution takes at most 1,000 signals, with 256 KiB in all. Their values are removed when
// a payload would be.
func (s *Scheduler) Signal(ctx context.Context, id, name string, payload []byte) error {
	job, exec, err := splitExecution(id)
	return s.signal(ctx, &raftfsm.Signal{Job: job, Execution: exec, Name: name, Value: payload}, err)
}

// SignalItem is Scheduler.Signal for the item of a job that has a key.
func (m moduleCalls) SignalItem(ctx context.Context, job, key, name string, payload []byte) error {
	keyErr := checkText("key", key, maxKey)
	if key == "" {
		keyErr = invalid("key", "is required: it is the TriggerRequest.Key of the item")
	}
	body := &raftfsm.Signal{Job: job, Key: key, Name: name, Value: payload}
	err := m.s.signal(ctx, body, cmp.Or(checkID("job", job), keyErr))
	if errors.Is(err, ErrNotFound) {
		return m.s.signalWaitingItem(ctx, body, err)
	}
	return err
}

// signal commits a signal. receiverErr says what is wrong with the execution that it names.
func (s *Scheduler) signal(ctx context.Context, body *raftfsm.Signal, receiverErr error) error {
	c, err := s.beginCall(ctx, receiverErr, checkSignal(body))
	if err != nil {
		return err
	}
	if c.Needs.Level < raftfsm.Level10 {
		c.Needs = commit.Need{Level: raftfsm.Level10, Field: "Signal"}
	}
	_, err = c.Commit(ctx, commit.Fixed(&raftfsm.Command{Body: &raftfsm.Command_Signal{Signal: body}}))
	if errors.Is(err, ErrNotFound) {
		return s.signalShed(body, err)
	}
	return err
}

func checkSignal(body *raftfsm.Signal) error {
	switch {
	case body.Name == "":
		return invalid("name", "is required")
	case len(body.Value) > store.MaxStepBytes:
		return invalid("payload", "has %d bytes; at most %d are allowed: store it elsewhere and pass a reference", len(body.Value), store.MaxStepBytes)
	case len(body.Value) > 0 && !json.Valid(body.Value): // no Await could read it, and no later signal could take its place
		return invalid("payload", "is not JSON")
	}
	return checkText("name", body.Name, store.MaxStepName)
}

// signalShed answers a signal for a success whose key has outlived its record, and returns notFound for any other.
func (s *Scheduler) signalShed(body *raftfsm.Signal, notFound error) error {
	return s.view(func(r *store.Reader) error {
		k, err := ledger.BareKeyOf(r, body.Job, body.Execution, body.Key)
		if k == nil {
			return cmp.Or(err, notFound)
		}
		hash := store.BareHash(body.Name)
		if slices.ContainsFunc(k.Signals, func(accepted []byte) bool { return bytes.Equal(accepted, hash) }) {
			return nil
		}
		return fmt.Errorf("%w: execution %s has ended (succeeded)", ErrConflict, store.JoinID(body.Job, k.Execution))
	})
}
