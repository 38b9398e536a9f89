package roster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/store"
)

// Nodes of different releases read each other's lists, so the stored form is frozen.
func TestStoredForm(t *testing.T) {
	list := List{Since: 7, Entries: []Entry{NewEntry("report", &store.Definition{Handler: "h"}), NewEntry("mail", nil)}}
	const want = "jobs:7:ANjT8Rc50vMAAAAAAAAAAIRekYMTGeic6edkpUTUSec"
	if got := list.String(); got != want {
		t.Fatalf("%q, want %q", got, want)
	}
	read, ok := parseList(want)
	for _, e := range list.Entries {
		if got, found := read.find(Entry{job: e.job}); !ok || read.Since != 7 || !found || got != e {
			t.Errorf("%v is read as %v", list, read)
		}
	}
	if _, found := read.find(NewEntry("other", nil)); found {
		t.Error("it has a job that was not listed")
	}
}

func TestOtherTextsAreNoLists(t *testing.T) {
	for _, text := range []string{"", "7:", "0e4a3c1e-5b1f-4d0e-9a57-0c5a1f3b7d21", "jobs::", "jobs:x:", "jobs:7:AAAA", "jobs:7:!"} {
		if list, ok := parseList(text); ok {
			t.Errorf("%q is read as %v", text, list)
		}
	}
}

func TestLongestListFitsIntoAnEntry(t *testing.T) {
	var list List
	for i := range 5_001 {
		list.Entries = append(list.Entries, NewEntry(fmt.Sprintf("%0128d", i), &store.Definition{}))
	}
	if n := len(list.String()); n > 128<<10 {
		t.Errorf("%d bytes", n)
	}
}

func FuzzParseList(f *testing.F) {
	f.Add(List{Since: 3, Entries: []Entry{{1, 2}, {3, 4}}}.String())
	f.Fuzz(func(t *testing.T, text string) {
		list, ok := parseList(text)
		if !ok {
			return
		}
		again, ok := parseList(list.String())
		if !ok || again.Since != list.Since || len(again.Entries) != len(list.Entries) || !slices.IsSortedFunc(again.Entries, byJob) {
			t.Errorf("%v is read again as %v", list, again)
		}
	})
}
