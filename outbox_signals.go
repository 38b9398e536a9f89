package chronos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file has the scheduler's side of the signals in package outbox.

// PassSignals commits the signals of at most commit.BatchSize rows, in their order. It returns the answer to each, which is
// that of Scheduler.Signal, or matches ErrFenced if the row may be erased.
func (m moduleCalls) PassSignals(ctx context.Context, r *relays.Reading, rows []bridge.SignalRow) (answers []error, _ error) {
	s := m.s
	c, err := s.beginCall(ctx)
	if err != nil {
		return nil, err
	}
	if s.node.Level() < raftfsm.Level10 {
		if err := c.RaiseLevel(ctx, commit.Need{Level: raftfsm.Level10, Field: "Signal of an outbox"}); err != nil {
			return nil, err
		}
	}
	var guard *raftfsm.Guard
	if s.hasFences() {
		guard = &raftfsm.Guard{Fences: []uint32{relays.Signals.Fence()}, ReadAt: r.Sequence}
	}
	commands := make([]*raftfsm.Command, len(rows))
	for i, row := range rows {
		body := &raftfsm.Signal{Job: row.Job, Key: row.Key, Name: row.Name, Value: row.Value, At: row.At.UnixNano()}
		commands[i] = &raftfsm.Command{Actor: row.Actor, Guard: guard, Body: &raftfsm.Command_Signal{Signal: body}}
	}
	answers = make([]error, len(rows))
	return answers, c.CommitEach(ctx, commit.FixedAll(commands, func(i int, o commit.Outcome) error {
		if answers[i] = o.Err; errors.Is(o.Err, ErrNotFound) {
			answers[i] = s.signalShed(commands[i].GetSignal(), o.Err)
		}
		return nil
	}))
}

// HasItem reports whether a signal by key would find its item, as far as this node knows. It does if the state cannot be read,
// so that the signal meets that error.
func (m moduleCalls) HasItem(job, key string) (has bool) {
	err := m.s.view(func(r *store.Reader) error {
		ref, err := r.TriggerKey(job, key)
		if err != nil {
			return err
		}
		if ref == nil {
			bare, err := ledger.BareKeyOf(r, job, "", key)
			has = bare != nil
			return err
		}
		x, err := r.Execution(job, ref.Execution)
		record, jobErr := r.Job(job)
		has = x != nil && x.Generation == record.GetGeneration()
		return errors.Join(err, jobErr)
	})
	return has || err != nil
}

// relayTime is how long a signal waits for a relay to pass the row of its item.
const relayTime = 250 * time.Millisecond

// signalWaitingItem answers a signal by key that has found no item. If the item's row waits in an outbox and does not pass
// at once, the signal becomes a row, too. To pass the item from here would break the order of its group.
func (s *Scheduler) signalWaitingItem(ctx context.Context, body *raftfsm.Signal, notFound error) error {
	item, hasTables, unanswered := s.relays.FindItem(ctx, body.Job, body.Key)
	if !hasTables {
		return notFound
	}
	if item != nil && !item.IsHeld {
		s.awaitItem(ctx, body.Job, body.Key)
	}
	switch err := s.signal(ctx, body, nil); { // even without a row: a relay may have passed it since the first try
	case !errors.Is(err, ErrNotFound):
		return err
	case item != nil:
		return s.addSignalRow(ctx, item, body)
	case unanswered != nil:
		err = fmt.Errorf("chronos: the item may still wait in the outbox, so repeat the call; inside a transaction, use Signal of the outbox's job: %w", unanswered)
		return errs.Also(err, bridge.ErrOutboxUnavailable)
	default:
		return err
	}
}

// addSignalRow puts a signal behind the row of its item.
func (s *Scheduler) addSignalRow(ctx context.Context, item *relays.WaitingItem, body *raftfsm.Signal) error {
	c, err := s.beginCall(ctx)
	if err != nil {
		return err
	}
	// Otherwise the relay raises the level, although the caller may have asked to keep it.
	if err := c.RaiseLevel(ctx, commit.Need{Level: raftfsm.Level10, Field: "Signal"}); err != nil {
		return err
	}
	isAdded, err := item.AddSignal(ctx, body.Name, body.Value)
	switch {
	case err != nil:
		return errs.Also(err, bridge.ErrOutboxUnavailable)
	case !isAdded: // the row has become an item, or never will
		return s.signal(ctx, body, nil)
	}
	return nil
}

func (s *Scheduler) awaitItem(ctx context.Context, job, key string) {
	ctx, cancel := context.WithTimeout(ctx, relayTime)
	defer cancel()
	backoff := sleep.Backoff{First: time.Millisecond, Max: relayTime / 10}
	for !(moduleCalls{s}).HasItem(job, key) {
		if sleep.For(ctx, backoff.Next()) != nil {
			return
		}
	}
}

// eraseSignalRows deletes the rows of signals for the items and keys that some commands are about to erase. Only the keys lead
// to those rows, so they must go first.
func (s *Scheduler) eraseSignalRows(ctx context.Context, c *commit.Call, erasures []*raftfsm.Erase) error {
	if !s.relays.HasTables() {
		return nil
	}
	readPage := func(r *store.Reader) (page []relays.Line, more bool, err error) {
		some := erasures[:min(len(erasures), ledger.PageSize)]
		erasures = erasures[len(some):]
		for i := 0; i < len(some) && err == nil; i++ {
			page, err = appendSignalLines(page, r, some[i])
		}
		return page, len(erasures) > 0, err
	}
	var lines []relays.Line
	for l, err := range ledger.Pages(ctx, s.source(), readPage) {
		if err != nil {
			return err
		}
		lines = append(lines, l)
	}
	if len(lines) == 0 {
		return nil
	}
	if err := s.relays.EraseSignals(ctx, lines); err != nil {
		return errs.Uncertain(fmt.Errorf("chronos: the outbox may still have signals for the items, so repeat the call: %w", err))
	}
	return s.raiseFences(ctx, c.Part(), relays.Signals)
}

// appendSignalLines appends the lines of all keys that a command erases.
func appendSignalLines(lines []relays.Line, r *store.Reader, e *raftfsm.Erase) ([]relays.Line, error) {
	if hash := e.GetBareKey(); hash != nil {
		return append(lines, relays.SignalLine(e.Job, hash)), nil
	}
	if e.GetExecution() == "" {
		return lines, nil
	}
	x, err := r.Execution(e.Job, e.GetExecution())
	if x.GetKey() != "" {
		lines = append(lines, relays.SignalLine(e.Job, store.BareHash(x.Key)))
	}
	for key := x.GetFormerKey(); key != "" && err == nil; {
		lines = append(lines, relays.SignalLine(e.Job, store.BareHash(key)))
		var ref *store.Reference
		ref, err = r.FormerKey(e.Job, e.GetExecution(), key)
		key = ref.GetEarlierKey()
	}
	return lines, err
}
