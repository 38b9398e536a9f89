package notable

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// fixture stands in for the state machine: it gives its Writer one log entry after another.
type fixture struct {
	Writer
	t  *testing.T
	st *store.Store
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	st, err := store.Open(store.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler), NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{Writer{Tx: st.Begin(), Unsaved: &Unsaved{}, Index: 1, Now: 1000 * minute, CountsSingleCalls: true}, t, st}
	t.Cleanup(func() {
		f.Tx.Discard()
		_ = st.Close()
	})
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// note reports commands that have changed something.
func (f *fixture) note(cmds ...*command.Command) {
	f.t.Helper()
	for _, c := range cmds {
		f.must(f.NoteCommand(c, &command.Result{Changed: true}))
	}
}

// endEntry commits the log entry, and begins the next.
func (f *fixture) endEntry() {
	f.t.Helper()
	f.must(f.SaveBulkAction())
	f.Tx.Applied().Index = f.Index
	f.must(f.Tx.Commit())
	f.Tx, f.Unsaved, f.Index = f.st.Begin(), &Unsaved{}, f.Index+1
}

// records ends the log entry, and returns the notable changes by kind, each kind newest first.
func (f *fixture) records() (all []*store.Notable) {
	f.t.Helper()
	f.endEntry()
	f.must(f.st.View(func(r *store.Reader) (err error) {
		for kind := store.NotableKind(0); kind <= store.NotableKind_NOTABLE_SIGNALED && err == nil; kind++ {
			err = r.NotableReverse(kind, store.NotableIDAbove(math.MaxInt64), func(n *store.Notable) bool {
				all = append(all, n)
				return true
			})
		}
		return err
	}))
	return all
}

// want ends the log entry, and compares the records as show prints them.
func (f *fixture) want(show func(*store.Notable) string, want string) {
	f.t.Helper()
	var lines []string
	for _, n := range f.records() {
		lines = append(lines, show(n))
	}
	if got := strings.Join(lines, "; "); got != want {
		f.t.Errorf("the records are %q, want %q", got, want)
	}
}

// summary prints the kind, actor, note and group of a record, as far as it has them, and then its effect.
func summary(n *store.Notable) string {
	kind := strings.TrimPrefix(n.Kind.String(), "NOTABLE_")
	return strings.Join(strings.Fields(fmt.Sprintln(kind, n.Actor, n.Note, n.Group, effect(n))), " ")
}

// effect prints the count and the jobs of a record, with a plus if it has changed further jobs.
func effect(n *store.Notable) string {
	if n.MoreJobs {
		return fmt.Sprintf("%d %v+", n.Count, n.Jobs)
	}
	return fmt.Sprintf("%d %v", n.Count, n.Jobs)
}

// TestRecordsCountEachCallOnce: however calls and bulk actions mix, and wherever entries end, the records of each actor
// add up to that actor's commands. No other record is written.
func TestRecordsCountEachCallOnce(t *testing.T) {
	f, rnd := newFixture(t), testseed.Rand(t)
	want := map[string]uint64{}
	for range 1000 {
		number := rnd.Uint64N(joinableKept + 4)
		c := cancel(fmt.Sprint("actor-", number), fmt.Sprint("job-", rnd.IntN(2*jobsNamed)))
		if rnd.IntN(2) == 0 {
			c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_DECLARED, At: minute, Number: number}
		}
		f.note(c)
		want[c.Actor]++
		f.Now += rnd.Int64N(minute/4) - minute/10 // the clocks of nodes differ
		if rnd.IntN(10) == 0 {
			f.endEntry()
		}
	}
	got := map[string]uint64{}
	for _, n := range f.records() {
		got[n.Actor] += n.Count
		if len(n.Jobs) > jobsNamed || n.LastAt < n.At {
			t.Errorf("a record is %v", n)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the records count %v, want %v", got, want)
	}
	f.must(f.st.Dump(func(key, _ []byte) error {
		switch prefix, _, _ := strings.Cut(string(key), "/"); prefix {
		case "actions", "actiontotals", "meta":
			return nil
		}
		return fmt.Errorf("%q is no record of the audit log", key)
	}))
}
