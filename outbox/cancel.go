package outbox

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

// cancel passes rows that cancel a group. They need not wait for the earlier rows of their lines, because they make them void.
// They do that even if their job does not exist, or those rows would start with it.
func (p *pass) cancel(ctx context.Context) error {
	for _, r := range p.rows {
		r.err = cmp.Or(checkGroup(r.group), p.checkKnown(r.job)) // an empty group would select all
	}
	untried := slices.DeleteFunc(slices.Clone(p.rows), func(r *row) bool { return r.err != nil && (r.isHeld || !errors.Is(r.err, errNoJob)) })
	if err := p.table.readBodies(ctx, p.notVoid(untried)); err != nil {
		return err
	}
	if err := p.voidEarlier(ctx, slices.DeleteFunc(untried, func(r *row) bool { return r.body == nil })); err != nil {
		return err
	}
	var rows []*row
	var cancels []bridge.CancelRow
	for _, r := range p.beginStoring() {
		var request storedRequest
		if request, r.err = r.storedRequest(); r.err == nil {
			rows = append(rows, r)
			cancels = append(cancels, bridge.CancelRow{Line: r.line(), Key: keyPrefix + r.token, Actor: request.Actor})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.storeWithin)
	defer cancel()
	refusals, err := bridge.CallsOf(p.s).PassCancels(ctx, p.reading, cancels)
	for i, r := range rows {
		if r.err = err; err == nil {
			r.err = refusals[i]
		}
		r.isPassed = r.err == nil
	}
	return nil
}

// checkKnown fails for a job that the scheduler has no record of. A deleted one has nothing to cancel, so its rows need not
// wait for its return.
func (p *pass) checkKnown(job string) error {
	return bridge.Of(p.s).Source.View(func(r *store.Reader) error {
		record, err := r.Job(job)
		if record == nil {
			return cmp.Or(err, errNoJob)
		}
		return nil
	})
}

// voidEarlier deletes the items that come before some cancels in their lines.
func (p *pass) voidEarlier(ctx context.Context, cancels []*row) (err error) {
	lastCancel := map[line]int64{}
	for _, r := range cancels {
		lastCancel[r.line()] = max(lastCancel[r.line()], r.id)
	}
	ended := bridge.Of(p.s).Relays.WhileVoid(ctx, slices.Collect(maps.Keys(lastCancel)), func() { err = p.deleteBefore(ctx, lastCancel) })
	return cmp.Or(err, ended)
}

// deleteBefore deletes the items of some lines before an ID for each, and refuses their signals before it. Short lines share
// a deletion.
func (p *pass) deleteBefore(ctx context.Context, ends map[line]int64) error {
	var void []*row
	signals := signalEnds{}
	deleteVoid := func() error {
		if _, err := p.table.remove(ctx, void); err != nil {
			return err
		}
		return p.table.refuseSignals(ctx, signals)
	}
	for l, end := range ends {
		for more := true; more; {
			rows, err := p.table.readLine(ctx, l, end)
			if err != nil {
				return err
			}
			signal(p.progress)
			more = len(rows) == pageRows
			signals.add(rows, end)
			if void = append(void, rows...); len(void) >= pageRows {
				if err := deleteVoid(); err != nil {
					return err
				}
				void = nil
				clear(signals)
			}
		}
	}
	return deleteVoid()
}
