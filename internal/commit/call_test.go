package commit

import (
	"bytes"
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// build returns the outcome that cmd would be proposed with, as one of count changes of a call. It proposes nothing.
func (f *fixture) build(c *Call, cmd *raftfsm.Command, count int) (out Outcome) {
	f.t.Helper()
	all := FixedAll([]*raftfsm.Command{proto.CloneOf(cmd)}, func(_ int, o Outcome) error {
		out = o
		return nil
	})
	all.Count = count
	built, err := c.buildCommand(&all, 0, planner.StoredJob{})
	must(f.t, err)
	out.Cmd = built
	return out
}

func scheduleGroup() *raftfsm.Command {
	return &raftfsm.Command{Body: &raftfsm.Command_ScheduleGroup{ScheduleGroup: &raftfsm.ScheduleGroup{}}}
}

func TestOutcomesOfAChange(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		for name, c := range map[string]struct {
			command    *raftfsm.Command
			check      error
			want       error
			isProposed bool
		}{
			"accepted":                     {command: appendText("new", planner.StoredJob{}, ""), isProposed: true},
			"refused by the state machine": {command: pause("unknown"), want: errs.ErrNotFound, isProposed: true},
			"refused by the call's check":  {command: emptyCommand(), check: errTest, want: errTest},
			"nothing to do":                {},
		} {
			var out Outcome
			var err error
			entries := f.entriesOf(func() {
				out, err = f.Call("").Commit(f.ctx, Change{Command: func(planner.StoredJob) (*raftfsm.Command, error) { return c.command, c.check }})
			})
			wantError(t, err, c.want, false)
			wantError(t, out.Err, c.want, false)
			if (entries > 0) != c.isProposed || (out.Cmd != nil) != c.isProposed || (out.Res != nil) != c.isProposed {
				t.Errorf("%s: %d entries, and the outcome %v", name, entries, out)
			}
		}
	})
}

func TestCommandKeepsItsOwnTimeActorAndID(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		if got := f.build(f.Call("ann"), pause("job"), 1).Cmd; got.Now != time.Now().UnixNano() || got.Actor != "ann" {
			t.Errorf("a command without them becomes %v", got)
		}
		own := pause("job")
		own.Now, own.Actor, own.Id = 7, "bob", []byte("0123456789abcdef")
		if got := f.build(f.Call("ann"), own, 1).Cmd; !proto.Equal(got, own) {
			t.Errorf("%v becomes %v", own, got)
		}
	})
}

func TestWhichCommandsGetAnID(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		for name, c := range map[string]struct {
			command       *raftfsm.Command
			alone, inList bool
		}{
			"an item":                      {trigger("job", 1), true, true},
			"a Put":                        {put(&raftfsm.Put{}), true, false},
			"a Put that expects a version": {put(&raftfsm.Put{HasExpect: true}), true, true},
			"a group's schedule":           {scheduleGroup(), true, false},
			"a checkpoint":                 {command: &raftfsm.Command{Body: &raftfsm.Command_Checkpoint{Checkpoint: &raftfsm.Checkpoint{}}}},
			"a checkpoint's payload":       {command: &raftfsm.Command{Body: &raftfsm.Command_KeepPayload{KeepPayload: &raftfsm.KeepPayload{}}}},
			"the request for a lock":       {command: &raftfsm.Command{Body: &raftfsm.Command_Acquire{Acquire: &raftfsm.Acquire{}}}},
		} {
			alone, inList := f.build(f.Call(""), c.command, 1).Cmd.Id, f.build(f.Call(""), c.command, 2).Cmd.Id
			if (len(alone) == 16) != c.alone || (len(inList) == 16) != c.inList || (c.alone && bytes.Equal(alone, inList)) {
				t.Errorf("%s: the ID is %x alone, and %x in a list", name, alone, inList)
			}
		}
	})
}

func TestErrorAfterAnEffectIsUncertain(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		canceled, cancel := context.WithCancel(f.ctx)
		cancel()
		call := f.Call("")
		commit := func(ctx context.Context, c *Call, one Change) error {
			_, err := c.Commit(ctx, one)
			return err
		}
		noEffect := func() Change { return Fixed(emptyCommand()) }
		must(t, commit(f.ctx, call, noEffect()))
		wantError(t, commit(canceled, call, noEffect()), context.Canceled, false)

		must(t, commit(f.ctx, call, appending("job", "x")))
		must(t, commit(f.ctx, call, noEffect()))
		wantError(t, commit(canceled, call, noEffect()), context.Canceled, true)
		wantError(t, commit(f.ctx, call, Fixed(pause("unknown"))), errs.ErrNotFound, false)
		wantError(t, commit(canceled, call.Part(), noEffect()), context.Canceled, false)
	})
}

func TestHandlerOfAnErasedExecutionAddsNoData(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		running, erased := f.Call(""), f.Call("")
		running.Sender = func() (string, error) { return "job/1", nil }
		erased.Sender = func() (string, error) { return "job/1", errTest }
		for name, c := range map[string]struct {
			command  *raftfsm.Command
			addsData bool
		}{
			"an item":            {trigger("job", 1), true},
			"a Put":              {put(&raftfsm.Put{}), true},
			"a group's pause":    {&raftfsm.Command{Body: &raftfsm.Command_PauseGroup{PauseGroup: &raftfsm.PauseGroup{}}}, true},
			"a group's schedule": {scheduleGroup(), true},
			"a job's pause":      {pause("job"), false},
			"a deletion":         {deletion("job"), false},
		} {
			if got := f.build(running.Part(), c.command, 1).Cmd.Sender; (got == "job/1") != c.addsData {
				t.Errorf("%s names the sender %q", name, got)
			}
			if got := f.build(erased, c.command, 1); (got.Err != nil) != c.addsData || (got.Cmd == nil) != c.addsData {
				t.Errorf("%s of an erased execution: %v", name, got)
			}
		}
	})
}

func TestCommandsOfACallShareOneNotableChange(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		call, other := f.Call(""), f.Call("")
		call.PartOf, other.PartOf = &store.Notable{}, &store.Notable{}
		first := proto.CloneOf(f.build(call, pause("job"), 1).Cmd.PartOf)
		if first.At != time.Now().UnixNano() || first.Index != f.position()+1 {
			t.Errorf("after entry %d, the change is %v", f.position(), first)
		}
		if got := f.build(other, pause("job"), 1).Cmd.PartOf; proto.Equal(got, first) {
			t.Errorf("two calls at the same instant share %v", got)
		}
		time.Sleep(time.Second)
		if got := f.build(call, pause("job"), 1).Cmd.PartOf; !proto.Equal(got, first) {
			t.Errorf("a later command has %v, want %v", got, first)
		}
	})
}
