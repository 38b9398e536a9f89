package outbox

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/internal/bridge"
)

// cancel passes rows that cancel a group. They need not wait for the earlier rows of their lines, because they make them void.
// They do that even if their job does not exist, or those rows would start with it.
func (p *pass) cancel(ctx context.Context) error {
	p.findJobs(ctx)
	for _, r := range p.rows {
		r.err = cmp.Or(checkGroup(r.group), r.err) // an empty one would select all
	}
	untried := slices.DeleteFunc(slices.Clone(p.rows), func(r *row) bool { return r.err != nil && (r.isHeld || !errors.Is(r.err, errNoJob)) })
	if err := p.table.readBodies(ctx, untried); err != nil {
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
	ctx, cancel := context.WithTimeout(ctx, p.patience)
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

// voidEarlier deletes the items that come before some cancels in their lines.
func (p *pass) voidEarlier(ctx context.Context, cancels []*row) (err error) {
	lastCancel := map[line]int64{}
	for _, r := range cancels {
		lastCancel[r.line()] = max(lastCancel[r.line()], r.id)
	}
	ended := bridge.Of(p.s).Relays.WhileVoid(ctx, slices.Collect(maps.Keys(lastCancel)), func() { err = p.deleteBefore(ctx, lastCancel) })
	return cmp.Or(err, ended)
}

// deleteBefore deletes the items of some lines before an ID for each. Short lines share a deletion.
func (p *pass) deleteBefore(ctx context.Context, ends map[line]int64) error {
	var void []*row
	for l, end := range ends {
		for more := true; more; {
			rows, err := p.table.readLine(ctx, l, end)
			if err != nil {
				return err
			}
			signal(p.progress)
			more = len(rows) == pageRows
			if void = append(void, rows...); len(void) >= pageRows {
				if _, err := p.table.remove(ctx, void); err != nil {
					return err
				}
				void = nil
			}
		}
	}
	_, err := p.table.remove(ctx, void)
	return err
}
