package tally

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/store"
)

func host(i int) *store.Definition { return webhook(fmt.Sprint("https://host-", i)) }

func (f *fixture) numberFor(def *store.Definition) uint32 {
	f.t.Helper()
	number, err := f.NumberFor(def)
	f.must(err)
	return number
}

func (f *fixture) wantNumber(def *store.Definition, want uint32) {
	f.t.Helper()
	if got := f.numberFor(def); got != want {
		f.t.Errorf("%s has the number %d, want %d", kindName(def), got, want)
	}
}

func (f *fixture) table() *store.Kinds {
	f.t.Helper()
	table, err := f.Tx.Kinds()
	f.must(err)
	return table
}

func (f *fixture) wantNames(want string) {
	f.t.Helper()
	var names []string
	for _, kind := range f.table().GetList() {
		names = append(names, kind.Name)
	}
	if got := fmt.Sprintf("%q", names); got != want {
		f.t.Errorf("the table has %s, want %s", got, want)
	}
}

func TestKindsKeepTheirNumbers(t *testing.T) {
	f := newFixture(t)
	for range 2 {
		f.wantNumber(handler("mail"), 1)
		f.wantNumber(webhook("https://a/one"), 2)
		f.wantNumber(webhook("https://A/other"), 2)
		f.wantNumber(handler(""), store.OtherKind)
		f.endEntry()
	}
	f.wantNames(`["mail" "webhook:a"]`)
}

func TestEntryReadsAKindOnce(t *testing.T) {
	f := newFixture(t)
	f.numberFor(handler("mail"))
	before := f.Tx.Steps()
	f.wantNumber(handler("mail"), 1)
	if steps := f.Tx.Steps() - before; steps != 0 {
		t.Errorf("the second call has read or written %d records", steps)
	}
}

func TestLastPutIsExactToTheHour(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct{ now, want int64 }{
		{minute, minute},
		{minute + hour - 1, minute},
		{minute + hour, minute + hour},
		{hour, hour}, // the clock is set back
	} {
		f.Now = c.now
		f.numberFor(handler("mail"))
		f.endEntry()
		if list := f.table().GetList(); len(list) != 1 || list[0].LastPut != c.want {
			t.Errorf("at %d the table has %v, want LastPut %d", c.now, list, c.want)
		}
	}
}

func TestHostsAndHandlersHaveTheirOwnLimits(t *testing.T) {
	f := newFixture(t)
	for i := range 100 {
		f.wantNumber(host(i), uint32(1+i))
	}
	f.wantNumber(host(100), store.OtherKind)
	for i := range 200 {
		f.wantNumber(handler(fmt.Sprint(i)), uint32(101+i))
	}
	f.wantNumber(handler("one more"), store.OtherKind)
}

func TestFullTableForgetsAnIdleKind(t *testing.T) {
	f := newFixture(t)
	f.completeQueryIndex()
	f.numberFor(handler("idle, but no host"))
	for i := range hostKindsMax {
		f.numberFor(host(i))
	}
	f.must(f.Tx.PutJob("j", &store.Job{Kind: 2}))
	f.must(f.Tx.PutExecution("j", key(1), waiting(3)))
	f.endEntry()
	f.Now += 24*hour - 1
	f.wantNumber(host(hostKindsMax), store.OtherKind)
	f.Now++
	f.wantNumber(host(hostKindsMax), 4+store.KindPlaces) // the place of the first idle host, with a new number
}

func TestOnlyUnusedHostsAreForgotten(t *testing.T) {
	f := newFixture(t)
	f.completeQueryIndex()
	f.must(f.ForgetUnusedHosts())
	if table := f.table(); table != nil {
		t.Errorf("a state without kinds has got the table %v", table)
	}
	f.numberFor(handler("unused"))
	f.numberFor(webhook("https://unused"))
	f.must(f.Tx.PutJob("a", &store.Job{Kind: f.numberFor(webhook("https://job"))}))
	f.must(f.Tx.PutJob("b", &store.Job{Kind: f.numberFor(webhook("https://deleted")), Deleted: true}))
	f.must(f.Tx.PutExecution("a", key(1), waiting(f.numberFor(webhook("https://execution")))))
	f.endEntry()
	f.must(f.ForgetUnusedHosts())
	f.wantNames(`["unused" "" "webhook:job" "webhook:deleted" "webhook:execution"]`)
	f.wantNumber(handler("next"), 2+store.KindPlaces)
}
