package machine

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recordsWith counts the records with a prefix.
func (s *scenario) recordsWith(prefix string) (n int) {
	for key := range dump(s.t, s.f.st) {
		if strings.HasPrefix(key, prefix) {
			n++
		}
	}
	return n
}

// Lock modes change no result and no effect of the logs that a release without them has recorded.
func TestLockModesChangeNoOutcome(t *testing.T) {
	t.Parallel()
	prefix := testlong.Size("level5-random", "level5-")
	otherStates := 0
	for _, file := range recordedLogs(t) {
		if !strings.HasPrefix(filepath.Base(file), prefix) {
			continue
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			d := newDigester(t)
			d.earlyRule = attemptsHaveLockModes
			for i, want := range readRecording(t, file) {
				got, err := d.next(want.data)
				if err != nil || got.outcome != want.outcome {
					t.Fatalf("entry %d has other results or effects; error: %v", i+1, err)
				}
				if got.state != want.state {
					otherStates++
				}
			}
			sameDerived(t, d.applier)
		})
	}
	if otherStates < testlong.Size(100, 1_000) {
		t.Errorf("only %d states had an attempt with a lock mode", otherStates)
	}
}

// An edit forbids overlaps while two executions wait for a node. Then only the lock keeps them apart, whichever
// form it has.
func TestLockExcludesAcrossLevels(t *testing.T) {
	for name, c := range map[string]struct {
		level       uint32
		job         string
		lockRecords int
	}{
		"with a lock mode": {level6, "j", 0},
		"from level 5":     {level5, "j", 1},
		"with a long ID":   {level6, strings.Repeat("j", 1_100), 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, 1)
			s.entry(announced("a", 1, "other"))
			s.raiseTo(c.level)
			s.putNow(c.job, &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL})
			s.triggerNow(c.job, "1")
			s.triggerNow(c.job, "2")
			edit := &command.Put{Job: c.job, BaseVersion: 1, Definition: &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_SKIP}}
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: edit}}, announced("b", 1, "h"))
			s.raiseTo(level6)
			s.f = newApplier(t, s.f.st, s.observe) // a restart
			s.entry(announced("c", 1, "h"))
			if len(s.live) != 1 || s.recordsWith("locks/j") != c.lockRecords || s.recordsWith("active/") != c.lockRecords {
				t.Fatalf("%d attempts run, with %d records of locks and %d in active/", len(s.live), s.recordsWith("locks/j"), s.recordsWith("active/"))
			}
			if first, second := s.finishAll(c.job), s.finishAll(c.job); first != 1 || second != 1 || s.recordsWith("locks/j")+s.recordsWith("active/") > 0 {
				t.Errorf("%d and %d attempts have ended, and left %d records", first, second, s.recordsWith("locks/j")+s.recordsWith("active/"))
			}
			sameDerived(t, s.f)
		})
	}
}
