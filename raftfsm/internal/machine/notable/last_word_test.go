package notable

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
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
