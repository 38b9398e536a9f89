package machine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// However often an execution fails, its record has the first attempt and the newest, and only their logs are kept.
func TestHistoryOfManyAttempts(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	b.commit(b.edit(func(d *store.Definition) { d.Retry.MaxAttempts = 20 }))
	b.trigger(1, &command.Trigger{})
	for i := range 13 {
		report := b.finishes(store.Status_STATUS_FAILED)[0]
		report.GetFinish().Log = fmt.Append(nil, "line ", i+1)
		clear(b.live)
		b.commit(report, readyCommand(&command.Ready{Execution: b.newest, ReadyAt: report.GetFinish().RetryAt}))
	}
	var numbers, logged []int32
	x := b.record(b.newest)
	for _, a := range x.History {
		numbers = append(numbers, a.Number)
	}
	b.view(func(r *store.Reader) error {
		logs, err := r.Logs("j", b.newest)
		for _, l := range logs.GetAttempts() {
			logged = append(logged, l.Number)
		}
		return err
	})
	if !slices.Equal(numbers, []int32{1, 5, 6, 7, 8, 9, 10, 11, 12, 13}) || x.Elided != 3 || !slices.Equal(logged, []int32{10, 11, 12, 13}) {
		t.Errorf("the history has %v and leaves out %d; there are logs of %v", numbers, x.Elided, logged)
	}
}

func TestShortHistoryKeepsTwoAttempts(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	b.commit(b.edit(func(d *store.Definition) { d.Retry.MaxAttempts = 20 }))
	b.trigger(1, &command.Trigger{})
	for _, short := range []bool{true, false, false, false, true} {
		report := b.finishes(store.Status_STATUS_FAILED)[0]
		report.GetFinish().ShortHistory = short
		clear(b.live)
		b.commit(report, readyCommand(&command.Ready{Execution: b.newest, ReadyAt: report.GetFinish().RetryAt}))
	}
	if x := b.record(b.newest); len(x.History) != 2 || x.History[0].Number != 1 || x.History[1].Number != 5 || x.Elided != 3 {
		t.Errorf("the history has %v and leaves out %d", x.History, x.Elided)
	}
}

// A Ready that comes again after the next failure does not cut that attempt's delay short.
func TestReadyForAnEarlierRetryIsStale(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	b.trigger(1, &command.Trigger{})
	b.finish(store.Status_STATUS_FAILED)
	ready := readyCommand(&command.Ready{Execution: b.newest, ReadyAt: b.record(b.newest).ReadyAt})
	b.commit(ready)
	b.finish(store.Status_STATUS_FAILED)
	if res := b.commit(ready)[0]; res.Code != command.Code_CODE_STALE || len(b.live) > 0 {
		t.Errorf("%v; %d attempts run", res, len(b.live))
	}
}

// A node rests for the handler or the webhooks that fail on it, unless no other node could take over, or a wrong
// clock has set the end of its rest.
func TestWhenAFailingNodeRests(t *testing.T) {
	t.Parallel()
	unschedulable := &command.Command{Body: &command.Command_Hold{Hold: &command.Hold{Node: "b", Incarnation: 1, Term: 1, Held: true}}}
	for name, c := range map[string]struct {
		before func(*backlog)
		want   string
	}{
		"the other takes over":   {func(*backlog) {}, "b"},
		"the other gets no work": {func(b *backlog) { b.commit(unschedulable) }, "a"},
		"the clock is set back":  {func(b *backlog) { b.now -= 5 * minute }, "a"},
	} {
		b := newBacklog(t, command.Level, &store.Definition{Webhook: &store.Webhook{Url: "http://example.com"}, Overlap: allowAll})
		b.trigger(failuresUntilRest, &command.Trigger{})
		b.commit(announced("b", 4))
		b.finish(store.Status_STATUS_FAILED)
		c.before(b)
		b.trigger(1, &command.Trigger{})
		if got := b.record(b.newest).Node; got != c.want {
			t.Errorf("%s: the next attempt goes to %q, want %q", name, got, c.want)
		}
	}
}
