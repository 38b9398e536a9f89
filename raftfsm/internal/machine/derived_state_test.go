package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Backlog has one row for each key, and for each kind of node with all its lanes, dated by the first that waits.
func TestBacklog(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Overlap: allowAll})
	b.trigger(4, &command.Trigger{}) // they fill the node
	since := map[string]int64{}
	for _, job := range []struct {
		id  string
		def *store.Definition
	}{
		{"plain", &store.Definition{Handler: "h"}},
		{"urgent", &store.Definition{Handler: "h", Priority: 2}},
		{"less urgent", &store.Definition{Handler: "h", Priority: 3 - priorityLanes}},
		{"labeled", &store.Definition{Handler: "h", NodeLabels: labels("zone:x")}},
		{"webhook", &store.Definition{Webhook: &store.Webhook{}}},
		{"slot", &store.Definition{Handler: "k", ConcurrencyKey: "q", ConcurrencyLimit: 1}},
		{"rate", &store.Definition{Handler: "k", ConcurrencyKey: "p", RateLimit: 1, RatePeriod: minute}},
	} {
		job.def.Overlap = allowAll
		b.putNow(job.id, job.def)
		b.add(3, func(exec string) *command.Command {
			return triggerCommand(&command.Trigger{Job: job.id, Execution: exec})
		})
		since[job.id] = b.now
	}
	got, err := b.f.Backlog(map[string]*store.Session{
		"a":    b.f.sessions["a"].Session,
		"gone": {Handlers: []string{"h"}, Labels: labels("zone:x"), Capacity: 1, Expired: true},
	})
	want := []Backlog{
		{Key: "p", Count: 2, Since: since["rate"]},
		{Key: "q", Count: 2, Since: since["slot"]},
		{Handler: "h", Count: 9, Since: since["urgent"]},
		{Handler: "h", Labels: labels("zone:x"), Count: 3, Nobody: true, Since: since["labeled"]},
		{Handler: "k", Count: 2, Since: since["slot"]},
		{Count: 3, Since: since["webhook"]},
	}
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%v\ngot  %+v\nwant %+v", err, got, want)
	}
	if b.f.Load("a", 1) != 4 || b.f.Load("a", 2) != 0 {
		t.Errorf("the node has %d attempts, and its next incarnation %d", b.f.Load("a", 1), b.f.Load("a", 2))
	}
}
