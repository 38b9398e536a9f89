package upkeep

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

func TestWhatAStateWithoutRoomRefuses(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putJobs(t)
		f.commit(t, func(tx *store.Tx) error {
			schedule := &store.GroupSchedule{State: &store.Schedule{}, PayloadSize: 10}
			return errors.Join(tx.PutTriggerKey("job", "known", "1"), tx.PutBareKey("job", &store.BareKey{Hash: store.BareHash("shed"), EndedAt: 1}),
				tx.PutJob("deleted", &store.Job{Deleted: true, Definition: &store.Definition{RunOnFullDisk: true}}), tx.PutGroupSchedule("job", "known", schedule))
		})
		schedule := func(group string, payload int) *command.Command {
			return &command.Command{Body: &command.Command_ScheduleGroup{ScheduleGroup: &command.ScheduleGroup{Job: "job", Group: group, Payload: make([]byte, payload)}}}
		}
		makeUp := func(due ...int64) *command.Command {
			return &command.Command{Body: &command.Command_MakeUp{MakeUp: &command.MakeUp{Job: "job", Due: due}}}
		}
		for name, c := range map[string]struct {
			command         *command.Command
			atLimit, ifFull bool
		}{
			"an item":                   {trigger("job", ""), true, true},
			"an item with a new key":    {trigger("job", "new"), true, true},
			"a repeated call":           {trigger("job", "known"), false, false},
			"one whose item was shed":   {trigger("job", "shed"), false, false},
			"a backfill":                {&command.Command{Body: &command.Command_Backfill{Backfill: &command.Backfill{Job: "job"}}}, true, true},
			"a missed due time":         {makeUp(1), false, false},
			"several of them":           {makeUp(1, 2), true, true},
			"a job that was deleted":    {put("deleted", &store.Definition{}), true, true},
			"an item of that job":       {trigger("deleted", ""), true, true},
			"an item of the clean-up":   {trigger("cleanup", ""), false, false},
			"a new job":                 {put("new", &store.Definition{}), true, true},
			"an equal job":              {put("job", &store.Definition{Handler: "h"}), false, false},
			"an edit":                   {put("job", &store.Definition{Handler: "other"}), false, true},
			"an edit of the retention":  {put("job", &store.Definition{Handler: "h", KeepAge: 1}), false, false},
			"of its count":              {put("job", &store.Definition{Handler: "h", KeepCount: 1}), false, false},
			"of its versions":           {put("job", &store.Definition{Handler: "h", KeepVersions: 1}), false, false},
			"a new group's schedule":    {schedule("new", 0), true, true},
			"an edit of a schedule":     {schedule("known", 10), false, false},
			"one with a larger payload": {schedule("known", 11), false, true},
			"a checkpoint":              {checkpoint("job"), false, true},
			"a cancellation":            {cancel("job"), false, false},
		} {
			cmds := []*command.Command{c.command}
			if atLimit, ifFull := f.refusesAny(cmds, false), f.refusesAny(cmds, true); atLimit != c.atLimit || ifFull != c.ifFull {
				t.Errorf("%s: refused at the limit: %v, and if the disk is full: %v", name, atLimit, ifFull)
			}
		}
	})
}

func TestNewWorkIsRefusedUntilThereIsRoom(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		must(t, f.files.Grow(2_000_000))
		f.start(t)
		propose := func(from Source) error {
			_, err := f.Propose(t.Context(), from, []*command.Command{trigger("job", "")})
			return err
		}
		must(t, propose(FromCaller))
		if f.NoRoom() != nil || f.RoomUse() != nil || f.Reading().LacksRoom() {
			t.Errorf("a healthy node says %v and %v", f.NoRoom(), f.RoomUse())
		}

		f.clusterRoom.Store(6 << 20) // the limit is a quarter
		f.MeasureSoon()
		synctest.Wait()
		if !f.Reading().LacksRoom() {
			t.Error("the survey has not decided at once")
		}
		if err := propose(FromCaller); !errors.Is(err, store.ErrDiskFull) || !strings.Contains(err.Error(), "the disk of node other allows 1 MiB") {
			t.Errorf("from a caller: %v", err)
		}
		must(t, propose(FromHandler)) // it may pass the limit by a third
		if w, use := f.NoRoom(), f.RoomUse(); w == nil || w.Node != "other" || use == nil || use.Limit != 6<<20/4 {
			t.Errorf("it says %v and %v", w, use)
		}

		f.clusterRoom.Store(5 << 20)
		time.Sleep(measureTightEvery + time.Millisecond)
		if err := propose(FromHandler); !errors.Is(err, store.ErrDiskFull) {
			t.Errorf("from a handler: %v", err)
		}
		must(t, propose(FromProgram))

		f.clusterRoom.Store(60 << 20)
		time.Sleep(measureTightEvery + time.Millisecond)
		must(t, propose(FromCaller))
		if got := f.proposed.Load(); got != 4 || f.NoRoom() != nil {
			t.Errorf("%d commands were proposed; %v", got, f.NoRoom())
		}
	})
}

// On a full disk no history can be shed, so a call gets the node's answer at once.
func TestNewWorkWaitsForADecisionUnlessTheDiskIsFull(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.last.Store(&Reading{admissionPending: true})
		propose := func() error {
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			_, err := f.Propose(ctx, FromCaller, []*command.Command{trigger("job", "")})
			return err
		}
		if err := propose(); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		_, err := f.Propose(t.Context(), FromCaller, []*command.Command{checkpoint("job")}) // no decision would refuse it
		must(t, err)
		f.setDiskFull(t, true)
		must(t, propose())
	})
}

func TestWhatWaitsWhileSpaceIsFreed(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		waits := func(c *command.Command) bool {
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			return errors.Is(f.AwaitSpace(ctx, []*command.Command{c}), context.DeadlineExceeded)
		}
		result := finish(&command.Finish{})
		f.node.FreesSpace = yes
		if !waits(trigger("job", "")) || waits(result) || waits(cancel("job")) {
			t.Error("only new data must wait for another member")
		}
		if err := f.AwaitSpace(t.Context(), []*command.Command{trigger("job", "")}); !errors.Is(err, store.ErrDiskFull) {
			t.Errorf("if that never ends: %v", err)
		}
		f.node.Err = func() error { return errBroken }
		if err := f.AwaitSpace(t.Context(), []*command.Command{trigger("job", "")}); !errors.Is(err, errBroken) {
			t.Errorf("if the node has stopped: %v", err)
		}
		f.node.Err = func() error { return nil }
		f.last.Store(&Reading{MustWait: true})
		if !waits(result) {
			t.Error("a result does not wait for the own disk")
		}
		f.node.IsStopping = yes
		if waits(result) {
			t.Error("a node that stops would lose a result")
		}
	})
}

func TestOneRefusedCommandRefusesItsWholeBatch(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putJobs(t)
		f.last.Store(&Reading{IsFull: true})
		refused, allowed := trigger("job", ""), trigger("cleanup", "")
		for name, c := range map[string]struct {
			batch []*command.Command
			want  error
		}{
			"first": {[]*command.Command{refused, allowed}, store.ErrDiskFull},
			"last":  {[]*command.Command{allowed, refused}, store.ErrDiskFull},
			"none":  {[]*command.Command{allowed, allowed}, nil},
		} {
			_, err := f.Propose(t.Context(), FromHandler, c.batch)
			if proposed := f.proposed.Swap(0); !errors.Is(err, c.want) || (proposed > 0) != (c.want == nil) {
				t.Errorf("%s: %d commands were proposed; %v", name, proposed, err)
			}
		}
	})
}

// A result that does not fit waits in FitResults. Its caller could do nothing with a refusal.
func TestBatchWithoutNewDataIsNeverRefused(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.last.Store(&Reading{IsFull: true})
		_, err := f.Propose(t.Context(), FromCaller, []*command.Command{finish(&command.Finish{Job: "job", Output: make([]byte, 1000)})})
		must(t, err)
	})
}

// The limit is 1 MiB, and the calls in flight may pass it by another.
func TestCallsInFlightShareTheRoom(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.last.Store(&Reading{Room: 4 * mib})
		f.node.Propose = func(context.Context, []*command.Command) ([]*command.Result, error) {
			time.Sleep(time.Second)
			return nil, nil
		}
		propose := func() error {
			item := trigger("job", "")
			item.GetTrigger().Payload = make([]byte, 3*mib/4)
			_, err := f.Propose(t.Context(), FromCaller, []*command.Command{item, item})
			return err
		}
		first := make(chan error)
		go func() { first <- propose() }()
		synctest.Wait()
		if err := propose(); !errors.Is(err, store.ErrDiskFull) || !strings.Contains(err.Error(), "the state needs 3 MiB") {
			t.Errorf("beside the first call: %v", err)
		}
		must(t, <-first)
		must(t, propose())
	})
}

func TestCallNoticesThatTheStateHasCrossedItsLimit(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.clusterRoom.Store(6 * mib)
		f.start(t)
		must(t, f.files.Grow(2_000_000)) // the next regular measurement is a minute away
		_, err := f.Propose(t.Context(), FromCaller, []*command.Command{trigger("job", "")})
		if !errors.Is(err, store.ErrDiskFull) || f.NoRoom() == nil {
			t.Errorf("the call gets %v, and the status says %v", err, f.NoRoom())
		}
		f.clusterRoom.Store(60 * mib)
		time.Sleep(measureTightEvery + time.Millisecond)
		if w := f.NoRoom(); w != nil {
			t.Errorf("the call's measurement has not shortened the interval: %v", w)
		}
	})
}

func TestCallMeasuresNothingWhileTheDecisionHolds(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		must(t, f.files.Grow(2_000_000))
		for name, r := range map[string]*Reading{
			"no limit is known":     {},
			"below the limit":       {Room: 60 * mib},
			"above it":              {Room: 6 * mib, refuses: true},
			"a decision is pending": {Room: 6 * mib, admissionPending: true},
			"history is the excess": {Room: 7 * mib, LastingRoom: 7 * mib, survey: &lastSurvey{bytes: 2 * mib}},
		} {
			f.last.Store(r)
			if got := f.currentReading(); f.last.Load() != r || got.state.Bytes < 2_000_000 {
				t.Errorf("%s: it has measured, or missed the growth: %+v", name, got)
			}
		}
	})
}

func TestWarningNamesEffectSizeAndDisk(t *testing.T) {
	for name, c := range map[string]struct {
		state                       space.State
		isFull                      bool
		node, effect, sizes, advice string
	}{
		"at the limit": {space.State{Bytes: 30 * mib, History: mib, Unfinished: 2}, false,
			"other", "new work is refused", "needs 29 MiB with 2 due and 3 delayed or sleeping executions, and the disk of node other allows 25 MiB", "let the backlog run"},
		"failures would not fit": {space.State{Bytes: 30 * mib, Unfinished: 30_000}, false,
			"other", "new work is refused, and errors are cut short", "needs 30 MiB", "let the backlog run"},
		"outputs would not fit": {space.State{Bytes: 50 * mib}, false,
			"other", "new work is refused, errors are cut short, and large outputs of items wait", "needs 50 MiB", "let the backlog run"},
		"the own disk is full": {space.State{Bytes: 32 * mib, History: mib}, true,
			"own", "new work, checkpoints and large outputs are refused, and schedules and failed attempts wait", "needs 32 MiB with 0 due and 3 delayed or sleeping executions, and the disk of node own allows 10 MiB", "let the backlog run"},
		"a shortage that may be brief": {space.State{Bytes: 35 * mib, History: 30 * mib}, false,
			"other", "new work is refused", "needs 35 MiB", "the disk has had more room"},
	} {
		w := Reading{Room: 100 * mib, RoomNode: "other", LastingRoom: 400 * mib, OwnRoom: 40 * mib, node: "own", delayed: 3, state: c.state, refuses: !c.isFull, IsFull: c.isFull}.warning()
		if store.Narrow && c.node == "own" {
			c.effect += " (a 32-bit program uses at most 1 GiB of a disk)"
		}
		if w.Node != c.node || !strings.HasPrefix(w.Problem, c.effect+": the state "+c.sizes) || !strings.HasPrefix(w.Advice, c.advice) {
			t.Errorf("%s: %+v", name, w)
		}
	}
}
