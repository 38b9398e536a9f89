package commit

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

// newRequest returns a request that begins now, after an entry whose answer the state machine keeps.
func (f *fixture) newRequest(id byte) bridge.Request {
	f.t.Helper()
	must(f.t, f.Sync(f.ctx))
	return bridge.Request{ID: [12]byte{id}, Since: f.Requests().Position()}
}

// copyOf begins the call that serves one copy of a request.
func (f *fixture) copyOf(r bridge.Request) *Call {
	c := f.Call("")
	c.Scope.Request = &r
	return c
}

func (f *fixture) commit(c *Call, cmd *raftfsm.Command) Outcome {
	f.t.Helper()
	out, err := c.Commit(f.ctx, Fixed(cmd))
	must(f.t, err)
	return out
}

func TestWhichCommandsGetTheIDOfTheirRequest(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		r := f.newRequest(1)
		withID := func(c *raftfsm.Command) *raftfsm.Command {
			c.Id = []byte("0123456789abcdef")
			return c
		}
		for name, c := range map[string]struct {
			command *raftfsm.Command
			want    bool
		}{
			"an item":                        {withID(trigger("job", 1)), true},
			"a deletion":                     {deletion("job"), true},
			"a Put":                          {put(&raftfsm.Put{}), true},
			"a Put whose ID other calls use": {withID(put(&raftfsm.Put{})), false},
			"a pause":                        {pause("job"), false},
		} {
			if id := f.build(f.copyOf(r), c.command, 1).Cmd.Id; bytes.HasPrefix(id, r.ID[:]) != c.want {
				t.Errorf("%s has the ID %x", name, id)
			}
		}
	})
}

// Only the first copy raises the level, so its rehearsal must not shift the IDs.
func TestCopiesOfARequestTakeEffectOnce(t *testing.T) {
	for _, needed := range []uint32{inUse, next} {
		t.Run(fmt.Sprint("needs level ", needed), func(t *testing.T) {
			withLevels(t, next, func(t *testing.T, f *fixture) {
				f.edit("job", "")
				r := f.newRequest(1)
				for n := 0; n < 4; n += 2 { // each copy makes its own keys
					items := []*raftfsm.Command{delayedTrigger("job", n), delayedTrigger("job", n+1)}
					call := f.copyOf(r)
					call.Needs.Level = needed
					must(t, call.CommitEach(f.ctx, FixedAll(items, func(i int, o Outcome) error {
						if o.Res.Execution != item(i) {
							t.Errorf("item %d is answered with %v", n+i, o.Res)
						}
						return o.Err
					})))
				}
				if got := f.job("job").State.WaitingTriggers; got != 2 {
					t.Errorf("%d items, want 2", got)
				}
			})
		})
	}
}

func TestEffectOfARequest(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		f.edit("job", "")
		for i, c := range []struct {
			name string
			play func(r *bridge.Request)
			want bridge.Effect
		}{
			{"no copy", func(*bridge.Request) {}, bridge.EffectNone},
			{"another request", func(*bridge.Request) { f.commit(f.copyOf(f.newRequest(99)), trigger("job", 1)) }, bridge.EffectNone},
			{"a command without effect", func(r *bridge.Request) { f.commit(f.copyOf(*r), appendText("job", f.job("job"), "")) }, bridge.EffectNone},
			{"a change", func(r *bridge.Request) { f.commit(f.copyOf(*r), trigger("job", 2)) }, bridge.EffectBegun},
			{"a mark", func(r *bridge.Request) { must(t, f.copyOf(*r).MarkBegun(f.ctx)) }, bridge.EffectBegun},
			{"completed work", func(r *bridge.Request) { must(t, f.Requests().Once(f.ctx, r, func() error { return nil })) }, bridge.EffectFinished},
			{"answers since its start may be forgotten", func(r *bridge.Request) { r.Since = 0 }, bridge.EffectUnknown},
			{"but its own is kept", func(r *bridge.Request) {
				r.Since = 0
				f.commit(f.copyOf(*r), trigger("job", 3))
			}, bridge.EffectBegun},
		} {
			r := f.newRequest(byte(i))
			c.play(&r)
			if got, err := f.Requests().EffectOf(&r); err != nil || got != c.want {
				t.Errorf("%s: the effect is %d, want %d; %v", c.name, got, c.want, err)
			}
		}
		if got := f.entriesOf(func() { must(t, f.Call("").MarkBegun(f.ctx)) }); got != 0 {
			t.Errorf("the mark of a call without a request takes %d entries", got)
		}
	})
}

func TestOnceRepeatsWorkUntilACopyCompletesIt(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		r := f.newRequest(1)
		for i, c := range []struct {
			ofWork, want      error
			runs, isUncertain bool
		}{
			{errs.ErrNotFound, errs.ErrNotFound, true, false},
			{errs.ErrNotFound, errs.ErrNotFound, true, true}, // the first copy may have deleted what this one misses
			{nil, nil, true, false},
			{errs.ErrNotFound, nil, false, false},
		} {
			ran := false
			err := f.Requests().Once(f.ctx, &r, func() error {
				ran = true
				return c.ofWork
			})
			wantError(t, err, c.want, c.isUncertain)
			if ran != c.runs {
				t.Errorf("copy %d has run: %t", i, ran)
			}
		}
	})
}

// Most requests of chronosclient have no position, so the search for an earlier copy passes all kept answers.
func TestEffectOfARequestDecodesNoOtherAnswers(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		f.edit("job", "")
		const others = 1000
		var items []*raftfsm.Command
		for n := range others {
			items = append(items, delayedTrigger("job", n))
		}
		must(t, f.copyOf(f.newRequest(1)).CommitEach(f.ctx, FixedAll(items, func(_ int, o Outcome) error { return o.Err })))
		allocations := testing.AllocsPerRun(5, func() {
			_, err := f.Requests().EffectOf(&bridge.Request{ID: [12]byte{2}})
			must(t, err)
		})
		if allocations > others/5 {
			t.Errorf("%v allocations among %d answers to another request", allocations, others)
		}
	})
}
