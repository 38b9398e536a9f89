package notable

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func idOf(n *store.Notable) []byte { return []byte(store.NotableIDOf(n)) }

func (f *fixture) erase(job string, c *command.ErasedNotable) *command.Result {
	f.t.Helper()
	res, err := f.Erase(job, c)
	f.must(err)
	return res
}

// TestErasureRemovesOnlyWhatItNames erases more and more of one record.
func TestErasureRemovesOnlyWhatItNames(t *testing.T) {
	f := newFixture(t)
	want := &store.Notable{
		Kind: store.NotableKind_NOTABLE_DECLARED, At: 1, Count: 2, Jobs: []string{"a", "b"},
		Actor: "ada", Note: "why", Group: "g", Selection: "all", Owner: "web",
	}
	f.must(f.Tx.PutNotable(want))
	check := func(job string, c *command.ErasedNotable) {
		t.Helper()
		c.Id = idOf(want)
		if res, got := f.erase(job, c), f.records()[0]; !res.Changed || !proto.Equal(got, want) {
			t.Fatalf("the result is %v, and the record %v, want %v", res, got, want)
		}
	}
	want.Erased = true
	check("other", &command.ErasedNotable{})
	want.Jobs, want.MoreJobs = []string{"b"}, true
	check("a", &command.ErasedNotable{})
	want.Note, want.Group, want.Selection, want.Owner = "", "", "", ""
	check("a", &command.ErasedNotable{Texts: true})
	want.Actor = ""
	check("a", &command.ErasedNotable{Actor: true})
}

func TestErasureOfNoRecordChangesNothing(t *testing.T) {
	f := newFixture(t)
	if res := f.erase("j", &command.ErasedNotable{Id: []byte("short")}); res.Code != command.Code_CODE_INVALID || res.Changed {
		t.Errorf("a malformed ID: %v", res)
	}
	if res := f.erase("j", &command.ErasedNotable{Id: idOf(&store.Notable{})}); res.Code != command.Code_CODE_OK || res.Changed {
		t.Errorf("an unknown ID: %v", res)
	}
	f.want(summary, "")
}

func TestCountInMemoryBringsNoNameBack(t *testing.T) {
	f := newFixture(t)
	action := &store.Notable{Kind: store.NotableKind_NOTABLE_DECLARED}
	f.note(put("a", action), put("b", action))
	f.erase("b", &command.ErasedNotable{Id: idOf(action)})
	f.note(put("c", action))
	f.want(effect, "3 [a c]+")
}

func TestNoCallJoinsAnErasedSeries(t *testing.T) {
	f := newFixture(t)
	f.note(cancel("ada", "a"))
	f.erase("a", &command.ErasedNotable{Id: idOf(f.records()[0])})
	f.note(cancel("ada", "b"))
	f.want(effect, "1 [b]; 1 []+")
}
