package notable

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestCallsByHandAreNotable(t *testing.T) {
	for hasLastWord, want := range map[bool]string{false: "", true: "CANCELED ada 1 [unstarted]; TRIGGERED ada why g 1 [triggered]; MOVED ada 1 [moved]; SIGNALED ada 1 [signaled]"} {
		f := newFixture(t)
		f.HasLastWord = hasLastWord
		for _, byHand := range []bool{false, true} {
			for _, c := range []*command.Command{
				{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "unstarted", UnlessStarted: true}}},
				{Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "triggered", Group: "g"}}},
				{Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: "moved"}}},
				{Body: &command.Command_Signal{Signal: &command.Signal{Job: "signaled"}}},
			} {
				c.Actor, c.Note, c.ByHand = "ada", "why", byHand
				f.note(c)
			}
		}
		f.want(summary, want)
	}
}

func TestSeriesEndsAtItsOpposite(t *testing.T) {
	for hasLastWord, want := range map[bool]string{
		false: "GROUP_PAUSED ada g 3 [j]; GROUP_RESUMED ada g 1 [j]",
		true:  "GROUP_PAUSED ada g 2 [j]; GROUP_PAUSED ada g 1 [j]; GROUP_RESUMED ada g 1 [j]",
	} {
		f := newFixture(t)
		f.HasLastWord = hasLastWord
		pause := pauseGroup("ada", "", "g")
		f.note(pause, &command.Command{Actor: "ada", Body: &command.Command_ResumeGroup{ResumeGroup: &command.ResumeGroup{Job: "j", Group: "g"}}}, pause, pause)
		f.want(summary, want)
	}
}

// Such a program must not push the records of others out of the log.
func TestProgramThatKeepsPausingAndResuming(t *testing.T) {
	f := newFixture(t)
	f.HasLastWord = true
	f.note(pauseGroup("ada", "", "g"))
	for range 50 {
		f.Now += minute / 2
		f.note(pauseGroup("shop", "", "g"), &command.Command{Actor: "shop", Body: &command.Command_ResumeGroup{ResumeGroup: &command.ResumeGroup{Job: "j", Group: "g"}}})
	}
	f.want(summary, "GROUP_PAUSED shop g 1 [j]; GROUP_PAUSED shop g 1 [j]; GROUP_PAUSED shop g 48 [j]; GROUP_PAUSED ada g 1 [j]; "+
		"GROUP_RESUMED shop g 1 [j]; GROUP_RESUMED shop g 1 [j]; GROUP_RESUMED shop g 48 [j]")
	if list, err := f.Tx.NotableList(store.NotableKind_NOTABLE_GROUP_PAUSED); err != nil || list.Added-list.Removed != 4 {
		t.Errorf("the list is {%v}: %v", list, err)
	}

	f.Now += 2 * minute // the calls from here on are another series
	for range 3 {
		f.note(pauseGroup("shop", "", "g"), &command.Command{Actor: "shop", Body: &command.Command_ResumeGroup{ResumeGroup: &command.ResumeGroup{Job: "j", Group: "g"}}})
	}
	if n := len(f.records()); n != 9 {
		t.Errorf("%d records, want that of ada, and for each kind three new ones and that of the first series", n)
	}
}

func TestOnlyPartsWithTheSameJobsAreMerged(t *testing.T) {
	for _, c := range []struct {
		parts []string
		want  int
	}{
		{slices.Repeat([]string{"a b"}, 5), 3},
		{slices.Repeat([]string{"a", "b"}, 20), 6},
		{[]string{"a", "a", "b", "c"}, 4},       // the second has the last word on a
		{[]string{"a b", "a b", "a", "a"}, 4},   // and here on b
		{[]string{"a b", "a c", "a c", "a"}, 4}, // the first is about b
		{[]string{"a", "b", "b", "c", "d"}, 5},
		{slices.Repeat([]string{"a b c d e f"}, 6), 6},
	} {
		f := newFixture(t)
		f.HasLastWord = true
		for _, jobs := range c.parts {
			f.Now++
			for job := range strings.FieldsSeq(jobs) {
				f.must(f.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_JOBS_PAUSED}, job))
			}
			f.must(f.endUndoneSeries(store.NotableKind_NOTABLE_JOBS_RESUMED))
		}
		if got := len(f.records()); got != c.want {
			t.Errorf("%q are in %d records, want %d", c.parts, got, c.want)
		}
	}
}
