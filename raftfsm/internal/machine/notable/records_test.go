package notable

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/store"
)

func TestRecordNamesItsFirstJobs(t *testing.T) {
	f := newFixture(t)
	for _, job := range "abcdea" {
		f.note(cancel("ada", string(job)))
	}
	f.want(effect, "6 [a b c d e]")
	f.note(cancel("ada", "f"))
	f.want(effect, "7 [a b c d e]+")
}

func TestOldestRecordOfAFullKindGoes(t *testing.T) {
	f := newFixture(t)
	f.note(pauseGroup("ada", "", "g"))
	f.must(f.Tx.PutNotableList(store.NotableKind_NOTABLE_CANCELED, &store.NotableList{Added: 4_998})) // saves writing them
	f.note(cancel("ada", "first"), cancel("bob", "second"))
	f.want(effect, "1 [j]; 1 [second]; 1 [first]")
	f.note(cancel("eve", "third"))
	f.want(effect, "1 [j]; 1 [third]; 1 [second]")
	if list, err := f.Tx.NotableList(store.NotableKind_NOTABLE_CANCELED); err != nil || list.Added != 5_001 || list.Removed != 1 {
		t.Errorf("the list is %v: %v", list, err)
	}
}

func TestEightSeriesGoOnSideBySide(t *testing.T) {
	for actors, want := range map[int]int{8: 8, 9: 18} {
		f := newFixture(t)
		for call := range 2 * actors {
			f.note(cancel(fmt.Sprint(call%actors), "j"))
		}
		if got := len(f.records()); got != want {
			t.Errorf("%d actors with two calls each have %d records, want %d", actors, got, want)
		}
	}
}

// A backup can bring a list whose IDs are malformed, or name no record.
func TestBrokenListIsPassedOver(t *testing.T) {
	const kind = store.NotableKind_NOTABLE_CANCELED
	f := newFixture(t)
	f.note(cancel("ada", "j"))
	list, err := f.Tx.NotableList(kind)
	f.must(err)
	list.Joinable = append([][]byte{[]byte("short"), []byte(store.NotableIDOf(&store.Notable{Kind: kind}))}, list.Joinable...)
	f.must(f.Tx.PutNotableList(kind, list))
	f.note(cancel("ada", "j"))
	f.want(effect, "2 [j]")
}

// Each kind numbers its own records, so only the log orders those of one instant across kinds.
func TestRecordsOfOneInstantSortAsTheLog(t *testing.T) {
	f := newFixture(t)
	f.note(cancel("ada", "j"), cancel("bob", "j"))
	f.endEntry()
	f.note(pauseGroup("eve", "", "g"))
	ids := map[string]store.NotableID{}
	for _, n := range f.records() {
		ids[n.Actor] = store.NotableIDOf(n)
	}
	if len(ids) != 3 || ids["ada"] >= ids["bob"] || ids["bob"] >= ids["eve"] {
		t.Errorf("the IDs are %x, want them in the order ada, bob, eve", ids)
	}
}
