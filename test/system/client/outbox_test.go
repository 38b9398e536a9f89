package client

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// oneRow is the table of an outbox that always has a row for each group.
type oneRow struct{ voided atomic.Int64 }

func (t *oneRow) Void(context.Context, relays.Line, bool) ([]string, error) {
	t.voided.Add(1)
	return []string{"key"}, nil
}

func (*oneRow) FindItem(context.Context, string, string) (*relays.WaitingItem, error) {
	return nil, nil
}
func (*oneRow) EraseSignals(context.Context, []relays.Line) error { return nil }
func (*oneRow) Refusals() []relays.Refusals                       { return nil }

func TestCancelGroupReachesAnOutbox(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		p := proxied{r.T, r.Ctx, r.Scheduler, c, "ann", b.repeat}
		p.putTheirs()
		table := &oneRow{}
		defer bridge.Of(r.Scheduler).Relays.Add(&relays.Relay{Table: table, PassWaiting: func(context.Context) {}})()
		p.book(false)
		equal(t, "an item and a row", must(c.CancelGroup(r.Ctx, p.name, p.name)), 2)
		equal(t, "only a row", must(c.CancelGroup(r.Ctx, p.name, p.name)), 1)

		p.repeat(true, func() { p.book(false) })
		must(c.CancelGroup(r.Ctx, p.name, p.name))
		p.wantPending(1)
		equal(t, "deletions, with a repeat", table.voided.Load(), 3)

		p.repeat(true, func() {
			p.book(false)
			forgetRequests(r)
		})
		p.wantConflict(errOf(c.CancelGroup(r.Ctx, p.name, p.name)), true)
		p.wantPending(1)
	})
}
