package planner

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Whatever is added in whatever order comes out once, unchanged, and not before its time.
func TestLineupLosesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var l lineup
	waiting := map[task]int64{}
	for now := int64(0); now < 300 || len(waiting) > 0; now++ {
		for n := random.IntN(100); now < 300 && n > 0; n-- {
			e := task{
				store.DueEntry{At: int64(random.Uint64()), Kind: store.DueKind(random.IntN(7)), Job: fmt.Sprint(random.Uint64()), Exec: "exec"[:random.IntN(5)]},
				rank{random.Int32N(3) - 1, uint8(random.IntN(2))},
			}
			waiting[e] = now + random.Int64N(20) - 5
			l.add(e, waiting[e])
		}
		const limit = 40
		taken := l.take(now, limit)
		for _, e := range taken {
			if from, ok := waiting[e]; !ok || from > now {
				t.Fatalf("at %d came %v, which waits: %v, until %d", now, e, ok, from)
			}
			delete(waiting, e)
		}
		if len(taken) < limit && l.firstTime() <= now || len(taken) > limit || now > 10_000 {
			t.Fatalf("at %d came %d tasks; %d wait, from %d on", now, len(taken), len(waiting), l.firstTime())
		}
	}
}

// The best rank goes first, but cannot keep the oldest tasks waiting.
func TestLineupShares(t *testing.T) {
	var l lineup
	for i := range 10_000 {
		l.add(task{store.DueEntry{Job: fmt.Sprintf("old %05d", i)}, rank{period: 17}}, 1)
		l.add(task{store.DueEntry{Job: "frequent"}, rank{period: 1}}, 2)
	}
	l.add(task{store.DueEntry{Job: "important"}, rank{priority: 1, period: 17}}, 3)
	var got []string
	for _, e := range l.take(3, oldestShare) {
		got = append(got, e.Job)
	}
	if want := []string{"old 00000", "important", "frequent"}; !slices.Equal(slices.Compact(got), want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if rest := l.take(1, 10_000); !slices.IsSortedFunc(rest, func(a, b task) int { return cmp.Compare(a.Job, b.Job) }) || len(rest) != 9_999 {
		t.Errorf("%d of a crowd came out, or not in order", len(rest))
	}
}

// An entry that the state machine adds during a read is not overlooked, on either side of the horizon.
func TestAgendaDuringRead(t *testing.T) {
	var a agenda
	a.reset()
	read, _ := a.startRead(100)
	a.observe(&raftfsm.Effects{DueEntries: []raftfsm.DueEntry{{Entry: tickOf("near", 50).DueEntry}, {Entry: tickOf("far", 150).DueEntry}}}, 0)
	a.endRead(read, tickOf("later", 200).DueEntry)
	if added := a.takeAdded(); len(added) != 1 || added[0].Entry.Job != "near" {
		t.Errorf("added: %v", added)
	}
	if at := a.wakeAt(10); at != 140 {
		t.Errorf("the planner wakes at %d, want 140", at)
	}
	read, _ = a.startRead(160)
	a.reset()
	a.endRead(read, tickOf("later", 200).DueEntry)
	if read, _ = a.startRead(160); read.from.At != minTime {
		t.Errorf("after a reset, reading begins at %d", read.from.At)
	}
}

// A job that is put aside comes up at its time, or when it is free or edited, and once.
func TestAgendaPutAside(t *testing.T) {
	for name, eff := range map[string]*raftfsm.Effects{
		"free":   {Freed: []string{"j"}},
		"edited": {Changes: []raftfsm.Change{{Kind: raftfsm.JobPut, Job: "j"}}},
	} {
		var a agenda
		a.reset()
		tick := tickOf("j", 150)
		a.lineUp([]task{tick}, 100)
		a.revisitAt(tick, 150)
		if tasks, _ := a.take(100, 10); len(tasks) != 0 {
			t.Errorf("%s: %v came up before its time", name, tasks)
		}
		if !a.observe(eff, 100) {
			t.Errorf("%s: the planner does not wake", name)
		}
		a.planAgain(tick, 100)
		if tasks, _ := a.take(100, 10); !slices.Equal(tasks, []task{tick}) {
			t.Errorf("%s: %v came up", name, tasks)
		}
	}
}
