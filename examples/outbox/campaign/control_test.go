//go:build campaign

package campaign

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// The check finds each way in which a history can be wrong, and allows what the outbox does not promise.
func TestOutboxControl(t *testing.T) {
	// Transaction b overlaps a, c follows both, d is rolled back, and e has committed without an answer.
	transactions := []*transaction{
		{id: 0, rows: []row{{name: "a1", group: "g"}, {name: "a2", group: "g"}}, began: 1, wrote: 2, committed: 6},
		{id: 1, rows: []row{{name: "b", group: "g"}}, began: 3, wrote: 4, committed: 5},
		{id: 2, rows: []row{{name: "c", group: "g"}}, began: 7, wrote: 8, committed: 9},
		{id: 3, rows: []row{{name: "d", group: "g"}}, began: 10, wrote: 11, rollsBack: true},
		{id: 4, rows: []row{{name: "e", group: "g"}}, began: 12, wrote: 13},
	}
	for _, c := range []struct {
		calls  string // the IDs of items, which are the names of their rows, with a ' for a second item
		change func(*history)
		want   []string
	}{
		{calls: "a1 a2 b c e"},
		{calls: "b a1 a2 a1 c e"},
		{calls: "a1 a2 c e", want: []string{lost}},
		{calls: "a1 a2 b c", want: []string{lost}},
		{calls: "a1 a2 b c", change: func(h *history) { delete(h.committed, 4) }},
		{calls: "a1 a2 b b' c e", want: []string{doubled}},
		{calls: "a1 a2 b c e b'", change: func(h *history) { h.items = h.items[:5] }, want: []string{doubled}},
		{calls: "a2 a1 b c e", want: []string{outOfOrder}},
		{calls: "a1 a2 c b e", want: []string{outOfOrder}},
		{calls: "a1 a2 b e c", want: []string{outOfOrder}},
		{calls: "a1 a2 b c d e", want: []string{invented}},
		{calls: "a1 a2 b c e", change: func(h *history) { h.items[0].Group = "" }, want: []string{altered}},
		{calls: "a1 a2 b c e", change: func(h *history) { h.calls = h.calls[1:] }, want: []string{altered}},
		{calls: "a1 a2 c e", change: func(h *history) { delete(h.committed, 1) }, want: []string{unsound}},
	} {
		h := history{transactions: transactions, committed: map[int]bool{0: true, 1: true, 2: true, 4: true}}
		for id := range strings.FieldsSeq(c.calls) {
			name := strings.TrimSuffix(id, "'")
			h.calls = append(h.calls, call{item: id, payload: name})
			if x := (item{ID: id, Group: "g", Note: name, Status: chronos.StatusSucceeded}); !slices.Contains(h.items, x) {
				h.items = append(h.items, x)
			}
		}
		if c.change != nil {
			c.change(&h)
		}
		if found := h.violations(); !slices.Equal(slices.Sorted(maps.Keys(found)), c.want) {
			t.Errorf("%s: found %q, want %q", c.calls, found, c.want)
		}
	}
}

// The check finds what a removal has missed or has wrongly reached, and allows what may go either way.
func TestOutboxControlOfRemovals(t *testing.T) {
	calls, cancels, all := []way{byCancel, byEndGroup, byErase}, []way{byCancel, byEndGroup}, ways[:]
	erase, cancelRow := []way{byErase}, []way{byRow}
	for _, c := range []struct {
		name   string
		ways   []way
		change func(controlStory)
		want   []string
	}{
		{"the earlier rows are void", all, func(controlStory) {}, nil},
		{"they were items before", []way{byCancel, byEndGroup, byRow}, func(s controlStory) {
			s.before(s.run("early"))
			s.before(s.item("reminder", chronos.StatusCanceled))
		}, nil},
		{"an overlapping row runs", all, func(s controlStory) { s.run("beside") }, nil},
		{"an overlapping row is lost without a removal", calls, func(s controlStory) { s.removals[0].returned = 6 }, []string{lost}},

		{"a row becomes an item and runs", cancels, func(s controlStory) { s.run("early") }, []string{notVoid, begunLate}},
		{"a row becomes an item just before the list", cancels, func(s controlStory) {
			s.run("early")
			s.items[0].Created, s.calls[0].created = 101, 101
			s.before(s.items[0])
		}, []string{notVoid, begunLate}},
		{"a row becomes a canceled item", cancels, func(s controlStory) { s.item("reminder", chronos.StatusCanceled) }, []string{notVoid}},
		{"an item gets a further attempt", cancels, func(s controlStory) {
			s.before(s.run("early"))
			s.calls[0].token++
		}, []string{begunLate}},
		{"a delayed item stays", []way{byCancel, byEndGroup, byRow}, func(s controlStory) { s.before(s.item("reminder", chronos.StatusPending)) }, []string{notCanceled}},
		{"a delayed item runs", cancelRow, func(s controlStory) { s.run("reminder") }, []string{altered}},
		{"the database has not answered", cancels, func(s controlStory) {
			s.removals[0].isBinding = false
			s.run("early")
			s.item("reminder", chronos.StatusPending)
		}, nil},
		{"a commit has had no answer", all, func(s controlStory) {
			s.transactions[0].committed = 0
			s.item("reminder", chronos.StatusPending)
		}, nil},
		{"the cancel row is rolled back", cancelRow, func(s controlStory) {
			s.transactions[2].rollsBack, s.transactions[2].committed = true, 0
			delete(s.committed, 2)
			s.forget("sequel")
		}, []string{lost}},

		{"an erased item enters its handler late", erase, func(s controlStory) { s.calls = append(s.calls, call{item: "x", payload: "early"}) }, nil},
		{"a row becomes an item that vanishes", erase, func(s controlStory) {
			s.calls = append(s.calls, call{item: "x", payload: "early", created: 101})
		}, []string{begunLate}},
		{"an item stays", erase, func(s controlStory) { s.run("early") }, []string{notErased}},
		{"an item of another job stays", erase, func(s controlStory) { s.item("other", chronos.StatusPending) }, []string{notErased}},
		{"an item goes too late", erase, func(s controlStory) { s.before(item{ID: "x", Note: "early"}) }, []string{notErased}},
		{"an earlier row runs twice", erase, func(s controlStory) { s.runErasedTwice("early") }, []string{doubled}},
		{"an overlapping row runs twice", erase, func(s controlStory) { s.runErasedTwice("beside") }, nil},
		{"a row runs twice between two tries", erase, func(s controlStory) {
			s.removals[0].tries++
			s.runErasedTwice("early")
		}, nil},

		{"a later row is void", all, func(s controlStory) { s.forget("late") }, []string{lost}},
		{"a later item is erased", all, func(s controlStory) {
			s.items = slices.DeleteFunc(s.items, func(x item) bool { return x.Note == "late" })
		}, []string{overreached}},
		{"a later item is canceled", all, func(s controlStory) { s.cancel("renewal") }, []string{overreached}},
		{"a later item of the same transaction is canceled", cancelRow, func(s controlStory) { s.cancel("sequel") }, []string{overreached}},
		{"an item of another job is canceled", []way{byCancel, byEndGroup, byRow}, func(s controlStory) { s.cancel("other") }, []string{overreached}},
		{"later rows change places", all, func(s controlStory) { slices.Reverse(s.calls) }, []string{outOfOrder}},
		{"a later row runs twice", all, func(s controlStory) { s.calls = append(s.calls, call{item: "x", payload: "late"}) }, []string{doubled}},
	} {
		for _, w := range c.ways {
			s := newControlStory(w)
			c.change(s)
			if found := s.violations(); !slices.Equal(slices.Sorted(maps.Keys(found)), c.want) {
				t.Errorf("%s, with %s: found %q, want %q", c.name, w, found, c.want)
			}
		}
	}
}

// A campaign proves too little if the earlier rows of one way were all items, or all void.
func TestOutboxControlOfEffects(t *testing.T) {
	byWay := map[way]effects{}
	for _, w := range ways {
		s := newControlStory(w)
		allVoid := s.effects()[w]
		s.item("reminder", chronos.StatusCanceled)
		if w == byErase {
			s.forget("reminder")
			s.removals[0].Erased = 1
		}
		byWay[w] = s.effects()[w]
		if got := byWay[w]; allVoid.stopped != 0 || got.stopped != 1 || got.void != allVoid.void-1 || got.later < 3 {
			t.Errorf("%s: got %+v, and with one item %+v", w, allVoid, got)
		}
	}
	if !provesEnough(byWay) {
		t.Errorf("%+v proves too little", byWay)
	}
	for _, e := range []effects{{0, 1, 1}, {1, 0, 1}, {1, 1, 0}} {
		if byWay[byErase] = e; provesEnough(byWay) {
			t.Errorf("%+v proves enough", byWay)
		}
	}
}

// A controlStory is a history of one group. Its removal has returned at 100 by the machine's clock.
type controlStory struct{ *history }

// newControlStory returns a correct history in which all rows are void that may be.
func newControlStory(w way) controlStory {
	now := func(name string) row { return row{name: name, job: "mail", group: "g"} }
	delayed := func(name string) row { return row{name: name, job: "mail", group: "g", isDelayed: true} }
	other := row{name: "other", job: "bill", group: "g", isDelayed: true}
	s := controlStory{&history{committed: map[int]bool{0: true, 1: true, 2: true, 3: true}, transactions: []*transaction{
		{id: 0, rows: []row{now("early"), delayed("reminder"), other}, began: 1, wrote: 2, committing: 3, committed: 4},
		{id: 1, rows: []row{now("beside")}, began: 5, wrote: 6, committing: 7, committed: 11},
		{id: 2, began: 5, wrote: 8, committing: 9, committed: 10},
		{id: 3, rows: []row{now("late"), now("last"), delayed("renewal")}, began: 12, wrote: 13, committing: 14, committed: 15},
	}}}
	if w == byRow {
		s.transactions[2].rows = []row{{name: "cancel", job: "mail", group: "g", cancels: true}, delayed("sequel")}
		s.item("sequel", chronos.StatusPending)
	} else {
		s.removals = []*removal{{order: order{Way: w, Job: "mail", Group: "g"}, began: 5, returned: 10, tries: 1, isBinding: true, outcome: outcome{Returned: time.Unix(0, 100)}}}
	}
	if w != byErase {
		s.item("other", chronos.StatusPending)
	}
	s.item("renewal", chronos.StatusPending)
	s.run("last")
	s.run("late")
	return s
}

// item puts an item for a row before all others.
func (s controlStory) item(name string, status chronos.Status) item {
	rows, _ := s.committedRows()
	s.items = slices.Insert(s.items, 0, item{ID: name, Job: rows[name].job, Group: "g", Note: name, Status: status, Token: 1})
	return s.items[0]
}

// run lets a row run before all others.
func (s controlStory) run(name string) item {
	s.calls = slices.Insert(s.calls, 0, call{item: name, payload: name, token: 1})
	return s.item(name, chronos.StatusSucceeded)
}

func (s controlStory) runErasedTwice(name string) {
	s.calls = append(s.calls, call{item: "x", payload: name}, call{item: "y", payload: name})
}

// before lets the call see an item.
func (s controlStory) before(x item) {
	for _, r := range s.removals {
		r.Items = append(r.Items, x)
	}
}

func (s controlStory) cancel(name string) {
	s.forget(name)
	s.item(name, chronos.StatusCanceled)
}

func (s controlStory) forget(name string) {
	s.items = slices.DeleteFunc(s.items, func(x item) bool { return x.Note == name })
	s.calls = slices.DeleteFunc(s.calls, func(c call) bool { return c.payload == name })
}
