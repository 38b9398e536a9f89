package upkeep

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestWhatAStateWithoutRoomRefuses(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putJobs(t)
		f.commit(t, func(tx *store.Tx) error {
			schedule := &store.GroupSchedule{State: &store.Schedule{}, PayloadSize: 10}
			return errors.Join(tx.PutTriggerKey("job", "known", "1"), tx.PutGroupSchedule("job", "known", schedule))
		})
		schedule := func(group string, payload int) *command.Command {
			return &command.Command{Body: &command.Command_ScheduleGroup{ScheduleGroup: &command.ScheduleGroup{Job: "job", Group: group, Payload: make([]byte, payload)}}}
		}
		for name, c := range map[string]struct {
			command         *command.Command
			atLimit, ifFull bool
		}{
			"an item":                   {trigger("job", ""), true, true},
			"an item with a new key":    {trigger("job", "new"), true, true},
			"a repeated call":           {trigger("job", "known"), false, false},
			"an item of the clean-up":   {trigger("cleanup", ""), false, false},
			"a new job":                 {put("new", &store.Definition{}), true, true},
			"an equal job":              {put("job", &store.Definition{Handler: "h"}), false, false},
			"an edit":                   {put("job", &store.Definition{Handler: "other"}), false, true},
			"an edit of the retention":  {put("job", &store.Definition{Handler: "h", KeepAge: 1}), false, false},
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
		f.files.Leave(-32 << 20)
		if f.dir.Guard.Check() == nil {
			t.Fatal("the disk is not full")
		}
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
