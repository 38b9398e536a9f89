package commit

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
)

func needing(level uint32, c Change) Change {
	c.Needs = Need{Level: level, Field: "Field"}
	return c
}

// refusedAt returns a change that needs a level, and that the state machine refuses.
func refusedAt(level uint32) Change {
	c := needing(level, Fixed(Need{}, pause("unknown")))
	c.Job = "unknown"
	return c
}

func TestHighestNeed(t *testing.T) {
	for name, c := range map[string]struct {
		inUse  uint32
		levels []uint32
		at     int
		want   uint32
	}{
		"all are met":              {5, []uint32{0, 5, 4}, 0, 0},
		"the first of the highest": {5, []uint32{6, 0, 7, 7, 6}, 2, 7},
	} {
		at, got := HighestNeed(c.inUse, len(c.levels), func(i int) Need { return Need{Level: c.levels[i]} })
		if at != c.at || got.Level != c.want {
			t.Errorf("%s: level %d at %d, want %d at %d", name, got.Level, at, c.want, c.at)
		}
	}
	if _, got := HighestNeed(5, 1, nil); got.Level != 0 {
		t.Errorf("without needs: %v", got)
	}
	HighestNeed(raftfsm.Level, 1, func(int) Need {
		t.Error("it reads the list although the newest level is in use")
		return Need{}
	})
}

func TestLevelRisesOnlyForAnAcceptedChange(t *testing.T) {
	accepted := func(level uint32, id string) Change { return needing(level, appending(id, "x")) }
	unproposed := func(level uint32, err error) Change {
		return needing(level, Change{Job: "job", Command: func(planner.StoredJob) (*raftfsm.Command, error) { return nil, err }})
	}
	for name, c := range map[string]struct {
		list             []Change
		level            uint32
		entries, changed uint64
	}{
		"the level in use is enough":    {[]Change{accepted(5, "a")}, 5, 1, 1},
		"accepted":                      {[]Change{accepted(7, "a")}, 7, 2, 1},
		"refused by the state machine":  {[]Change{refusedAt(7)}, 5, 0, 0},
		"refused by the call's check":   {[]Change{unproposed(7, errTest)}, 5, 0, 0},
		"nothing to do":                 {[]Change{unproposed(7, nil)}, 5, 0, 0},
		"one step for two levels":       {[]Change{accepted(6, "a"), accepted(8, "b")}, 8, 2, 2},
		"the highest need is refused":   {[]Change{refusedAt(8), accepted(6, "a")}, 6, 2, 1},
		"the only need is refused":      {[]Change{accepted(0, "a"), refusedAt(8)}, 5, 1, 1},
		"accepted after many refusals":  {append(slices.Repeat([]Change{refusedAt(7)}, BatchSize+1), accepted(7, "a")), 7, 2, 1},
		"accepted before a refusal":     {[]Change{accepted(7, "a"), refusedAt(7)}, 7, 2, 1},
		"accepted beside nothing to do": {[]Change{unproposed(7, nil), accepted(7, "a")}, 7, 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withLevels(t, raftfsm.Level5, raftfsm.Level, func(t *testing.T, f *fixture) {
				all, outcomes := listOf(t, c.list...)
				entries := f.entriesOf(func() { must(t, f.Call("").CommitEach(f.ctx, all)) })
				var changed uint64
				for _, o := range outcomes {
					if o.Res.GetChanged() {
						changed++
					}
				}
				if f.node.Level() != c.level || entries != c.entries || changed != c.changed || len(outcomes) != len(c.list) {
					t.Errorf("level %d after %d entries; %d of %d outcomes are changes", f.node.Level(), entries, changed, len(outcomes))
				}
			})
		})
	}
}

func TestErrorInARehearsalEndsTheCall(t *testing.T) {
	withLevels(t, raftfsm.Level5, raftfsm.Level, func(t *testing.T, f *fixture) {
		for _, refusals := range []int{1, BatchSize} { // the next change is rehearsed with the refused one, or after it
			all, _ := listOf(t, append(slices.Repeat([]Change{refusedAt(7)}, refusals), needing(7, appending("a", "x")), needing(6, appending("b", "x")))...)
			all.Done = func(_ int, o Outcome) error { return o.Err }
			if got := f.entriesOf(func() { wantError(t, f.Call("").CommitEach(f.ctx, all), errs.ErrNotFound, false) }); got != 0 {
				t.Errorf("%d entries after %d refusals", got, refusals)
			}
		}
	})
}

func TestStaleChangeIsRehearsedAgain(t *testing.T) {
	withLevels(t, raftfsm.Level5, raftfsm.Level, func(t *testing.T, f *fixture) {
		_, err := f.Call("").Commit(f.ctx, needing(7, f.overtaken("job", 2)))
		must(t, err)
		if got := f.description("job"); got != "oox" || f.node.Level() != 7 {
			t.Errorf("the job has %q at level %d", got, f.node.Level())
		}
	})
}

// A follower may lack the job that the change needs.
func TestMemberCatchesUpBeforeARehearsal(t *testing.T) {
	withLevels(t, raftfsm.Level5, raftfsm.Level, func(t *testing.T, f *fixture) {
		f.Clustered = true
		for level, want := range map[uint32]uint64{5: 0, 7: 1} {
			var atCheck uint64
			before := f.position()
			_, err := f.Call("").Commit(f.ctx, needing(level, Change{Command: func(planner.StoredJob) (*raftfsm.Command, error) {
				atCheck = f.position()
				return nil, nil
			}}))
			if err != nil || atCheck-before != want {
				t.Errorf("for level %d, %d entries precede the check, want %d; %v", level, atCheck-before, want, err)
			}
		}
	})
}

func TestScopeThatKeepsTheLevelRefusesToRaiseIt(t *testing.T) {
	withLevels(t, raftfsm.Level5, raftfsm.Level, func(t *testing.T, f *fixture) {
		call := f.Call("")
		call.Scope.KeepLevel = true
		must(t, call.RefuseIfLevelIsKept(Need{Level: 5}))
		_, err := call.Commit(f.ctx, refusedAt(7))
		wantError(t, err, errs.ErrNotFound, false)
		_, err = call.Commit(f.ctx, needing(7, appending("job", "x")))
		var refusal *bridge.LevelError
		if !errors.As(err, &refusal) || *refusal != (bridge.LevelError{InUse: 5, Needed: 7, Cause: "Field"}) || f.node.Level() != 5 || f.job("job").Job != nil {
			t.Errorf("%v at level %d", err, f.node.Level())
		}
	})
}

func TestOlderMemberPreventsALevel(t *testing.T) {
	withLevels(t, raftfsm.Level5, raftfsm.Level6, func(t *testing.T, f *fixture) {
		const problem = `chronos: invalid: Field needs feature level 7, and member "a" runs an older Chronos, which knows level 6`
		tooNew := needing(7, appending("new", "x"))
		commit := func(list ...Change) error {
			all, _ := listOf(t, list...)
			return f.Call("").CommitEach(f.ctx, all)
		}
		before := f.position()
		for name, c := range map[string]struct {
			err    error
			prefix string
		}{
			"one change":          {commit(tooNew), ""},
			"a list":              {commit(needing(6, appending("old", "x")), tooNew), "job new: "},
			"a list without jobs": {commit(Fixed(tooNew.Needs, emptyCommand()), Fixed(Need{}, emptyCommand())), ""},
			"RaiseLevel":          {f.RaiseLevel(f.ctx, tooNew.Needs), ""},
			"RaiseLevelSoon":      {f.RaiseLevelSoon(f.ctx, tooNew.Needs), ""},
		} {
			if !errors.Is(c.err, errs.ErrInvalid) || !strings.HasPrefix(c.err.Error(), c.prefix+problem) {
				t.Errorf("%s: %v", name, c.err)
			}
		}
		if got := f.position() - before; got != 0 {
			t.Errorf("%d entries", got)
		}
	})
}

func TestRaiseOfALevelInUseCostsNoEntry(t *testing.T) {
	withLevels(t, raftfsm.Level5, raftfsm.Level, func(t *testing.T, f *fixture) {
		for i, c := range []struct {
			raise func(context.Context, Need) error
			level uint32
			want  uint64
		}{{f.RaiseLevel, 6, 1}, {f.RaiseLevel, 6, 0}, {f.RaiseLevelSoon, 7, 1}, {f.RaiseLevelSoon, 7, 0}} {
			if got := f.entriesOf(func() { must(t, c.raise(f.ctx, Need{Level: c.level})) }); got != c.want || f.node.Level() != c.level {
				t.Errorf("call %d: level %d after %d entries", i, f.node.Level(), got)
			}
		}
	})
}

func TestCallWaitsUntilAMemberAnnouncesItsLevel(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fixture, network *pipenet.Network) {
		need := Need{Level: 7, Field: "Field"}
		timed := func(work func(context.Context, Need) error, limit time.Duration) (time.Duration, error) {
			ctx, cancel := context.WithTimeout(f.ctx, limit)
			defer cancel()
			began := time.Now()
			err := work(ctx, need)
			return time.Since(began).Truncate(100 * time.Millisecond), err
		}
		if took, err := timed(f.AwaitMembers, time.Second); took != time.Second || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a short context: %v after %v", err, took)
		}
		if took, err := timed(f.AwaitMembers, time.Minute); took != LevelPatience || err == nil || !strings.Contains(err.Error(), `member "b" has not said yet`) {
			t.Errorf("with a silent member: %v after %v", err, took)
		}
		must(t, f.CheckMembers(Need{Level: f.node.Level()})) // a level in use needs no announcement

		time.AfterFunc(time.Second, func() {
			_, _ = f.Propose(f.ctx, &raftfsm.Command{Body: &raftfsm.Command_Open{Open: &raftfsm.Open{Node: "b", Incarnation: 1, Features: 7}}})
		})
		if took, err := timed(f.AwaitMembers, time.Minute); took != time.Second || err != nil {
			t.Errorf("with an announcement after a second: %v after %v", err, took)
		}

		network.Isolate("a")
		if took, err := timed(f.RaiseLevelSoon, time.Minute); took != raiseSoonLimit || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("RaiseLevelSoon without a leader: %v after %v", err, took)
		}
	})
}
