package findings

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

// A longList is a list of which each check costs as much as a hundred entries, so that a budget covers 400 checks.
type longList struct {
	finder      *Finder
	now         time.Duration
	length      int
	standsApart bool
	inTrouble   func(entry int) bool
	checks      int // of the last look
}

func newLongList(length int, inTrouble func(int) bool) *longList {
	all := &longList{length: length, inTrouble: inTrouble}
	all.finder = NewFinder(nil, func() time.Time { return epoch.Add(all.now) }, nil)
	return all
}

func (all *longList) look() *look {
	l := newLook(all.finder, Node{})
	all.checks = 0
	l.walk(list{
		name: "long", standsApart: all.standsApart,
		each: func(from string, visit visitor) error {
			i, _ := strconv.Atoi(from)
			for i < all.length && visit(strconv.Itoa(i), false) {
				i++
			}
			return nil
		},
		check: func(key string) {
			all.checks++
			l.cost += 99
			if i, _ := strconv.Atoi(key); all.inTrouble(i) {
				l.add(finding(fmt.Sprintf("paused job%04d", i)))
			}
		},
	})
	l.trimBookmarks()
	return l
}

func TestShortListIsReadAtOnce(t *testing.T) {
	all := newLongList(400, func(i int) bool { return i == 399 })
	if l := all.look(); len(l.found) != 1 || l.isCut || l.cutLists["long"] || all.checks != 400 {
		t.Errorf("%d checks have found %d troubles; cut: %v", all.checks, len(l.found), l.isCut)
	}
}

func TestHarmlessEntriesDelayAFindingButDoNotHideIt(t *testing.T) {
	isRepaired := false
	all := newLongList(2_000, func(i int) bool { return i == 0 || (i == 1_500 && !isRepaired) })
	var found []int
	for range 8 {
		l := all.look()
		found = append(found, len(l.found))
		if !l.isCut || !l.cutLists["long"] || l.hasOverflowed || all.checks > 802 {
			t.Fatalf("a look has made %d checks; cut: %v, overflowed: %v", all.checks, l.isCut, l.hasOverflowed)
		}
	}
	if !slices.Equal(found, []int{1, 1, 2, 2, 2, 2, 2, 2}) {
		t.Errorf("the looks have found %v troubles", found)
	}
	if isRepaired = true; len(all.look().found) != 1 {
		t.Error("the finding outlasts its repair")
	}
}

func TestListThatStandsApartCutsNoOtherCounts(t *testing.T) {
	all := newLongList(2_000, func(int) bool { return false })
	all.standsApart = true
	if l := all.look(); l.isCut || !l.cutLists["long"] {
		t.Errorf("the look is cut: %v; the lists that are cut: %v", l.isCut, l.cutLists)
	}
}

func TestLooksSpendLessOnTheirWayThroughAList(t *testing.T) {
	all := newLongList(9_000, func(int) bool { return false })
	want := func(checks int, why string) {
		t.Helper()
		if all.look(); all.checks != checks {
			t.Errorf("%s: %d checks, want %d", why, all.checks, checks)
		}
	}
	want(400+400, "the first look")
	want(40+400, "a further look")
	all.finder.floodAt = nanos(0)
	want(40+40, "right after a flood")
	all.now = minute
	want(40+400, "a minute later")
}

func TestFloodOfTroublesIsRememberedInPart(t *testing.T) {
	all := newLongList(9_000, func(int) bool { return true })
	for range 5 {
		all.look()
	}
	if l := all.look(); !l.hasOverflowed || all.checks != 40+rememberedMax+400 {
		t.Errorf("a look has made %d checks; overflowed: %v", all.checks, l.hasOverflowed)
	}
}

func TestFloodHidesNoOtherKind(t *testing.T) {
	s := newState(t)
	for i := range 2_500 {
		s.job(fmt.Sprintf("job%04d", i), &def{}).pause(0)
	}
	s.job("last", &def{Handler: "other"}).pause(0)
	var wanted string
	for i := range 10 {
		wanted += fmt.Sprintf("paused job%04d (warning), ", i)
	}
	for range 2 { // the second look remembers only some of the troubles
		s.want(day, wanted+"paused last (warning), paused (warning)")
	}
	if s.finder.floodAt != nanos(day) {
		t.Errorf("the flood is dated %v", timeOf(s.finder.floodAt))
	}
	s.now += second
	if s.wantFor(only("last"), "paused last (warning), incomplete (warning)"); s.finder.floodAt != nanos(day) {
		t.Error("a look with a small budget has dated the flood anew")
	}
}

// Otherwise the finding would end when the looks go on through a long list.
func TestEachTroubleIsRemembered(t *testing.T) {
	for name, build := range map[string]func(*state){
		"a failure":         func(s *state) { s.queue().item(0).fail(0) },
		"a removed failure": func(s *state) { s.scheduled().run(0).fail(0); prune(s.jobs[0], 0) },
		"a paused group":    func(s *state) { s.queue().pauseGroup("ann", 0, "support") },
		"a half-done run":   func(s *state) { s.scheduled().run(0).save(&store.Checkpoint{}).endByUntil() },
	} {
		rule(t, name, func(s *state) {
			build(s)
			s.lookAt(day)
			leads := 0
			for _, mark := range s.finder.bookmarks {
				leads += len(mark.troubled)
			}
			if leads != 1 {
				s.t.Errorf("the bookmarks have %d troubles", leads)
			}
		})
	}
}
