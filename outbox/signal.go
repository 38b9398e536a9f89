package outbox

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/store"
)

// A signal waits until its item exists, so it need not know where the item's row is. The signals for one key are a line of
// their own, which keeps their order and holds up nothing else. orphans.go says when the wait ends without an item.

var (
	errNoItem       = errors.New("outbox: the signal waits for its item")
	errBehindSignal = errors.New("outbox: waits behind an earlier signal for its item")
)

// Signal writes a row that sends a signal to the item with this TriggerRequest.Key, if the transaction commits. The value is
// stored as JSON, for the handler's [chronos.Await]. [chronos.Scheduler.Signal] has the rules and limits.
//
// The signal waits for its item: as long as a row of the outbox has that key, and otherwise for five minutes. The signals for
// one key keep their order, as the items of a group do. One that is written before the timeout of Await wins, unless that
// timeout has taken effect before a relay passes the row.
//
// The call cannot tell you that the signal is too late, or has no item. Such a row stays in the table without its value, and
// [chronos.Scheduler.Findings] reports "signal-refused" until you delete it. So store in tx what a refund would need.
//
// It needs feature level 10, to which the relay raises the scheduler.
func (j *TypedJob[T]) Signal(ctx context.Context, tx Tx, key, name string, value any) error {
	payload, err := typedjson.EncodeAny(value)
	if err != nil {
		return invalid("value", "%v", err)
	}
	if err := cmp.Or(checkTx(tx), checkJob(j.id), checkSignal(key, name, payload)); err != nil {
		return err
	}
	return j.box.write(ctx, tx, signalVersion, signalLine(j.id, key), storedRequest{Key: key, Name: name}, payload)
}

func signalLine(job, key string) line { return relays.SignalLine(job, store.BareHash(key)) }

// signal returns the signal of a row.
func (r *row) signal(now time.Time) (bridge.SignalRow, error) {
	s, err := r.storedRequest()
	if err == nil && r.size > 0 && len(r.body.payload) == 0 { // somebody has revived a refused row
		err = invalid("row", "has lost its value")
	}
	return bridge.SignalRow{
		Job: r.job, Key: s.Key, Name: s.Name, Value: r.body.payload, Actor: s.Actor, At: r.calledAt(now),
	}, cmp.Or(err, checkSignal(s.Key, s.Name, r.body.payload), checkText("actor", s.Actor, maxName))
}

// A relayedSignal is a row in a pass.
type relayedSignal struct {
	*row
	bridge.SignalRow
	isBehind bool // an earlier signal of its line waits outside the page
	isOrphan bool // it has waited long enough, and no row has its key
	hasItem  bool // the scheduler has answered, and has found the item
}

// storeSignals gives the scheduler what readSignals has returned. It does not ask the database.
func (p *pass) storeSignals(ctx context.Context, signals []*relayedSignal) {
	if mayBeVoid := p.reading.BeginStoring(); mayBeVoid(relays.Signals) {
		return
	}
	// An item may appear between two commands. So a line goes on only after its first signal has found the item.
	var firsts, others []*relayedSignal
	firstOf := map[line]*relayedSignal{}
	for _, s := range signals {
		if s.isBehind {
			s.err = errBehindSignal
		} else if firstOf[s.line()] != nil {
			others = append(others, s)
		} else {
			firstOf[s.line()] = s
			firsts = append(firsts, s)
			if s.isHeld && !s.isOrphan && !bridge.CallsOf(p.s).HasItem(s.Job, s.Key) { // so that waiting writes nothing
				s.err = errNoItem
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, p.storeWithin)
	defer cancel()
	p.send(ctx, firsts)
	for _, s := range others {
		if first := firstOf[s.line()]; errors.Is(first.err, chronos.ErrFenced) {
			s.err = first.err
		} else if s.isOrphan && errors.Is(first.err, errOrphan) {
			s.err, s.isRefused = errOrphan, true
		} else if !first.hasItem {
			s.err = errBehindSignal
		}
	}
	p.send(ctx, others)
}

// readSignals returns the rows that are still there, and refuses those that are damaged.
func (p *pass) readSignals(ctx context.Context) (signals []*relayedSignal, _ error) {
	if err := p.table.readBodies(ctx, p.notVoid(p.rows)); err != nil {
		return nil, err
	}
	blockers, err := p.table.firstOutside(ctx, p.page, p.rows)
	if err != nil {
		return nil, err
	}
	for _, r := range p.rows {
		if r.body == nil {
			continue
		}
		id, has := blockers[r.line()]
		s := &relayedSignal{row: r, isBehind: has && id < r.id}
		if s.SignalRow, r.err = r.signal(time.Now()); r.err != nil {
			r.isRefused = true
			continue
		}
		signals = append(signals, s)
	}
	return signals, p.findOrphans(ctx, signals)
}

// send gives the scheduler those of some signals that have not failed, in one call.
func (p *pass) send(ctx context.Context, signals []*relayedSignal) {
	signals = slices.DeleteFunc(slices.Clone(signals), func(s *relayedSignal) bool { return s.err != nil })
	if len(signals) == 0 {
		return
	}
	rows := make([]bridge.SignalRow, len(signals))
	for i, s := range signals {
		rows[i] = s.SignalRow
	}
	answers, err := bridge.CallsOf(p.s).PassSignals(ctx, p.reading, rows)
	for i, s := range signals {
		if s.err = err; err == nil {
			s.note(answers[i])
		} else if s.isOrphan { // whoever enqueues the item has not reached the scheduler either
			p.orphans.waitAgain(s.row)
		}
	}
}

// executionID is left out of a refusal, so that one statement stores those of many rows.
var executionID = regexp.MustCompile(`execution \S+`)

func (s *relayedSignal) note(answer error) {
	switch {
	case answer == nil:
		s.isPassed, s.hasItem = true, true
	case errors.Is(answer, chronos.ErrNotFound) && s.isOrphan:
		s.err, s.isRefused = errOrphan, true
	case errors.Is(answer, chronos.ErrNotFound):
		s.err = errNoItem
	case errors.Is(answer, chronos.ErrConflict), errors.Is(answer, chronos.ErrInvalid):
		s.err = errors.New(executionID.ReplaceAllLiteralString(answer.Error(), "the item"))
		s.isRefused, s.hasItem = true, true
	default:
		s.err = answer
	}
}
