package commit

import (
	"context"
	"errors"
	"fmt"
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

// The levels of this release and of the three after it.
const (
	inUse = raftfsm.Level + iota
	next
	second
	third
)

// A needy change needs a feature level.
type needy struct {
	Change
	level uint32
}

// needyList is listOf for changes that need levels.
func needyList(t *testing.T, list ...needy) (Changes, map[int]Outcome) {
	var changes []Change
	for _, c := range list {
		changes = append(changes, c.Change)
	}
	all, outcomes := listOf(t, changes...)
	all.Needs = func(i int) Need { return Need{Level: list[i].level, Field: "Field"} }
	return all, outcomes
}

// callNeeding returns a call whose changes all need a level.
func (f *fixture) callNeeding(level uint32) *Call {
	call := f.Call("")
	call.Needs = Need{Level: level, Field: "Field"}
	return call
}

func accepted(level uint32, id string) needy { return needy{appending(id, "x"), level} }

// refusedAt returns a change that needs a level, and that the state machine refuses.
func refusedAt(level uint32) needy {
	c := Fixed(pause("unknown"))
	c.Job = "unknown"
	return needy{c, level}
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
		at, got := highestNeed(c.inUse, len(c.levels), func(i int) Need { return Need{Level: c.levels[i]} })
		if at != c.at || got.Level != c.want {
			t.Errorf("%s: level %d at %d, want %d at %d", name, got.Level, at, c.want, c.at)
		}
	}
	if _, got := highestNeed(5, 1, nil); got.Level != 0 {
		t.Errorf("without needs: %v", got)
	}
}

func TestLevelRisesOnlyForAnAcceptedChange(t *testing.T) {
	unproposed := func(level uint32, err error) needy {
		return needy{Change{Job: "job", Command: func(planner.StoredJob) (*raftfsm.Command, error) { return nil, err }}, level}
	}
	for name, c := range map[string]struct {
		list             []needy
		level            uint32
		entries, changed uint64
	}{
		"the level in use is enough":    {[]needy{accepted(inUse, "a")}, inUse, 1, 1},
		"accepted":                      {[]needy{accepted(second, "a")}, second, 2, 1},
		"refused by the state machine":  {[]needy{refusedAt(second)}, inUse, 0, 0},
		"refused by the call's check":   {[]needy{unproposed(second, errTest)}, inUse, 0, 0},
		"nothing to do":                 {[]needy{unproposed(second, nil)}, inUse, 0, 0},
		"one step for two levels":       {[]needy{accepted(next, "a"), accepted(third, "b")}, third, 2, 2},
		"the highest need is refused":   {[]needy{refusedAt(third), accepted(next, "a")}, next, 2, 1},
		"the only need is refused":      {[]needy{accepted(0, "a"), refusedAt(third)}, inUse, 1, 1},
		"accepted after many refusals":  {append(slices.Repeat([]needy{refusedAt(second)}, BatchSize+1), accepted(second, "a")), second, 2, 1},
		"accepted before a refusal":     {[]needy{accepted(second, "a"), refusedAt(second)}, second, 2, 1},
		"accepted beside nothing to do": {[]needy{unproposed(second, nil), accepted(second, "a")}, second, 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withLevels(t, third, func(t *testing.T, f *fixture) {
				all, outcomes := needyList(t, c.list...)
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
	withLevels(t, third, func(t *testing.T, f *fixture) {
		for _, refusals := range []int{1, BatchSize} { // the next change is rehearsed with the refused one, or after it
			all, _ := needyList(t, append(slices.Repeat([]needy{refusedAt(second)}, refusals), accepted(second, "a"), accepted(next, "b"))...)
			all.Done = func(_ int, o Outcome) error { return o.Err }
			if got := f.entriesOf(func() { wantError(t, f.Call("").CommitEach(f.ctx, all), errs.ErrNotFound, false) }); got != 0 {
				t.Errorf("%d entries after %d refusals", got, refusals)
			}
		}
	})
}

func TestStaleChangeIsRehearsedAgain(t *testing.T) {
	withLevels(t, third, func(t *testing.T, f *fixture) {
		_, err := f.callNeeding(second).Commit(f.ctx, f.overtaken("job", 2))
		must(t, err)
		if got := f.description("job"); got != "oox" || f.node.Level() != second {
			t.Errorf("the job has %q at level %d", got, f.node.Level())
		}
	})
}

// A follower may lack the job that the change needs.
func TestMemberCatchesUpBeforeARehearsal(t *testing.T) {
	withLevels(t, third, func(t *testing.T, f *fixture) {
		f.Clustered = true
		for level, want := range map[uint32]uint64{inUse: 0, second: 1} {
			var atCheck uint64
			before := f.position()
			_, err := f.callNeeding(level).Commit(f.ctx, Change{Command: func(planner.StoredJob) (*raftfsm.Command, error) {
				atCheck = f.position()
				return nil, nil
			}})
			if err != nil || atCheck-before != want {
				t.Errorf("for level %d, %d entries precede the check, want %d; %v", level, atCheck-before, want, err)
			}
		}
	})
}

func TestScopeThatKeepsTheLevelRefusesToRaiseIt(t *testing.T) {
	withLevels(t, third, func(t *testing.T, f *fixture) {
		call := f.callNeeding(inUse)
		call.Scope.KeepLevel = true
		_, err := call.Commit(f.ctx, appending("other", "x"))
		must(t, err)
		call.Needs.Level = second
		_, err = call.Commit(f.ctx, refusedAt(second).Change)
		wantError(t, err, errs.ErrNotFound, false)
		_, err = call.Commit(f.ctx, appending("job", "x"))
		var refusal *bridge.LevelError
		if !errors.As(err, &refusal) || *refusal != (bridge.LevelError{InUse: inUse, Needed: second, Cause: "Field"}) || f.node.Level() != inUse || f.job("job").Job != nil {
			t.Errorf("%v at level %d", err, f.node.Level())
		}
	})
}

func TestOlderMemberPreventsALevel(t *testing.T) {
	withLevels(t, next, func(t *testing.T, f *fixture) {
		problem := fmt.Sprintf(`chronos: invalid: Field needs feature level %d, and member "a" runs an older Chronos, which knows level %d`, second, next)
		tooNew := accepted(second, "new")
		commit := func(list ...needy) error {
			all, _ := needyList(t, list...)
			return f.Call("").CommitEach(f.ctx, all)
		}
		before := f.position()
		for name, c := range map[string]struct {
			err    error
			prefix string
		}{
			"one change":          {commit(tooNew), ""},
			"a list":              {commit(accepted(next, "old"), tooNew), "job new: "},
			"a list without jobs": {commit(needy{Fixed(emptyCommand()), second}, needy{Fixed(emptyCommand()), 0}), ""},
			"RaiseLevel":          {f.RaiseLevel(f.ctx, Need{Level: second, Field: "Field"}), ""},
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
	withLevels(t, third, func(t *testing.T, f *fixture) {
		for i, c := range []struct {
			level uint32
			want  uint64
		}{{inUse, 0}, {next, 1}, {next, 0}} {
			if got := f.entriesOf(func() { must(t, f.RaiseLevel(f.ctx, Need{Level: c.level})) }); got != c.want || f.node.Level() != c.level {
				t.Errorf("call %d: level %d after %d entries", i, f.node.Level(), got)
			}
		}
	})
}

func TestCallWaitsUntilAMemberAnnouncesItsLevel(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fixture, _ *pipenet.Network) {
		const patience = 20 * time.Second
		need := Need{Level: next, Field: "Field"}
		timed := func(limit time.Duration) (time.Duration, error) {
			ctx, cancel := context.WithTimeout(f.ctx, limit)
			defer cancel()
			began := time.Now()
			err := f.AwaitMembers(ctx, need, patience)
			return time.Since(began).Truncate(100 * time.Millisecond), err
		}
		if took, err := timed(time.Second); took != time.Second || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a short context: %v after %v", err, took)
		}
		if took, err := timed(time.Minute); took != patience || err == nil || !strings.Contains(err.Error(), `member "b" has not said yet`) {
			t.Errorf("with a silent member: %v after %v", err, took)
		}
		must(t, f.checkMembers(Need{Level: f.node.Level()})) // a level in use needs no announcement

		time.AfterFunc(time.Second, func() {
			_, _ = f.Propose(f.ctx, &raftfsm.Command{Body: &raftfsm.Command_Open{Open: &raftfsm.Open{Node: "b", Incarnation: 1, Features: next}}})
		})
		if took, err := timed(time.Minute); took != time.Second || err != nil {
			t.Errorf("with an announcement after a second: %v after %v", err, took)
		}
	})
}

func TestNeedOfACallAddsToThoseOfItsChanges(t *testing.T) {
	for own, want := range map[uint32]uint32{0: second, next: second, third: third} {
		withLevels(t, third, func(t *testing.T, f *fixture) {
			all, _ := needyList(t, accepted(own, "a"))
			must(t, f.callNeeding(second).Part().CommitEach(f.ctx, all))
			if got := f.node.Level(); got != want {
				t.Errorf("a change that needs %d has raised the level to %d, want %d", own, got, want)
			}
		})
	}
}
