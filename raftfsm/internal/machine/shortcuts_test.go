package machine

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// sameWithoutShortcuts fails unless each entry of a log has the same results, effects and bytes with and without the
// shortcuts of last_group.go and lone_group.go.
func sameWithoutShortcuts(t *testing.T, logs []logEntry) {
	t.Helper()
	with, without := newDigester(t), newDigester(t)
	defer with.st.Close()
	defer without.st.Close()
	without.takesNoShortcuts = true
	for _, l := range logs {
		got, err := with.next(l.Data)
		want, wantErr := without.next(l.Data)
		if err != nil || wantErr != nil || got != want {
			sameState(t, "shortcuts", dump(t, without.st), dump(t, with.st))
			t.Fatalf("entry %d: %v (%v) with shortcuts, %v (%v) without", with.st.Index(), got, err, want, wantErr)
		}
	}
}

// Otherwise sameWithoutShortcuts would compare the shortcut with itself.
func TestLoneGroupCanBeSwitchedOff(t *testing.T) {
	heads := []store.WaitingEntry{{Class: "h", Job: "j", Exec: "x"}}
	e := &entry{m: &Machine{}, applied: &store.Applied{Level: command.Level}}
	e.m.waitingForNode = map[string]int{queueOf(heads[0]): 1}
	for _, e.takesShortcuts = range []bool{true, false} {
		if e.isAlone(heads) != e.takesShortcuts {
			t.Errorf("with takesShortcuts %v, isAlone says the opposite", e.takesShortcuts)
		}
	}
}

func TestShortcutsChangeNoByte(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testlong.Size(6, 300)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			v := newVaried(t, seed, command.Level, 12)
			v.traits = append(v.traits, func(def *store.Definition) {
				def.Handler, def.Webhook, def.NodeLabels, def.Parallel = "h", nil, nil, int64(2+v.pick(8))
				def.PerGroup, def.Expires = int64(v.pick(6)), oneOf(v, 0, 0, 5*second)
				if !v.oneIn(5) {
					def.ConcurrencyKey, def.ConcurrencyLimit, def.RateLimit = "", 0, 0
					def.RatePerGroup, def.RatePeriod = oneOf[int64](v, 0, 0, 3), second
				}
			})
			v.jobs = v.jobs[:min(len(v.jobs), 2)]
			for range 12 {
				v.commit(announced("c", 8, "h"), v.putTyped(), v.resume())
				v.steps(18) // with bursts of triggers
				v.commit(append(v.results(), barrierCommand())...)
			}
			sameWithoutShortcuts(t, v.logs)
		})
	}
}

// Each case has a backlog in the plain group, and then frees all slots at once.
func TestLoneGroupMeetsWhatAQueueChecks(t *testing.T) {
	t.Parallel()
	other := func(def *store.Definition) func(*backlog) {
		return func(b *backlog) {
			b.putNow("k", def)
			b.add(3, func(exec string) *command.Command { return triggerCommand(&command.Trigger{Job: "k", Execution: exec}) })
		}
	}
	edit := func(change func(*store.Definition)) func(*backlog) {
		return func(b *backlog) {
			b.trigger(3, &command.Trigger{At: b.now - 10*minute})
			b.commit(b.edit(change))
		}
	}
	for name, prepare := range map[string]func(*backlog){
		"nothing else":   func(*backlog) {},
		"another job":    other(&store.Definition{Handler: "k", Parallel: 4}),
		"the same queue": other(&store.Definition{Handler: "h", Overlap: allowAll}),
		"another group":  func(b *backlog) { b.trigger(3, &command.Trigger{Group: "g"}) },
		"a deadline":     edit(func(def *store.Definition) { def.StartDeadline = minute }),
		"an expiry":      edit(func(def *store.Definition) { def.Expires = minute }),
		"a key":          edit(func(def *store.Definition) { keyed(def) }),
		"a batch":        edit(func(def *store.Definition) { def.Batch = &store.Batch{Size: 2} }),
		"a lower limit":  edit(func(def *store.Definition) { def.Parallel = 2 }),
		"a second node":  func(b *backlog) { b.commit(announced("b", 3, "h")) },
		"a missed deadline releases urgent work": func(b *backlog) {
			one := func(job string) {
				b.add(1, func(exec string) *command.Command { return triggerCommand(&command.Trigger{Job: job, Execution: exec}) })
			}
			b.putNow("holder", &store.Definition{Handler: "k", ConcurrencyKey: "x", ConcurrencyLimit: 1, Priority: 10})
			b.putNow("k", &store.Definition{Handler: "k", ConcurrencyKey: "x", ConcurrencyLimit: 1, Overlap: oneByOne, StartDeadline: minute, Priority: 10})
			one("holder")
			b.trigger(10, &command.Trigger{})
			b.finish(store.Status_STATUS_SUCCEEDED)
			one("k")
			b.now += 50 * second
			one("k")
			b.now += 11 * second
		},
		"the work limit": func(b *backlog) {
			b.trigger(workMax+10, &command.Trigger{})
			b.commit(b.edit(func(def *store.Definition) { def.Parallel = 2 * workMax }), announced("b", 2*workMax, "h"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Parallel: 4})
			b.trigger(6, &command.Trigger{})
			prepare(b)
			b.trigger(6, &command.Trigger{})
			for range 5 {
				b.finish(store.Status_STATUS_SUCCEEDED)
			}
			sameWithoutShortcuts(t, b.logs)
		})
	}
}

// A step is a read or a write of a record. The case without shortcuts shows that the tests above compare two ways.
func TestStepsOfAnItemInABacklog(t *testing.T) {
	t.Parallel()
	const slots, most = 200, 14
	for _, takesShortcuts := range []bool{true, false} {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "m", Parallel: slots})
		b.f.takesNoShortcuts = !takesShortcuts
		b.commit(announced("b", slots, "m"))
		b.trigger(3*slots, &command.Trigger{HasPayload: true, Payload: []byte("{}")})
		tx := b.f.st.Begin()
		eff := &command.Effects{}
		b.applyBounded("results", tx, eff, b.finishes(store.Status_STATUS_SUCCEEDED))
		if steps := tx.Steps() / slots; len(eff.Assigned) != slots || (steps <= most) != takesShortcuts {
			t.Errorf("with shortcuts %v: %d items end and %d start in %d steps each", takesShortcuts, slots, len(eff.Assigned), steps)
		}
		tx.Discard()
	}
}

func TestSmallPayloadComesWithItsAssignment(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "m", Parallel: 2 * unreadAfterLarge})
	b.commit(announced("b", 2*unreadAfterLarge, "m"))
	carried := func(size int) int {
		b.trigger(1, &command.Trigger{HasPayload: true, Payload: make([]byte, size)})
		return len(b.last.Assigned[0].Payload)
	}
	if small, large := carried(assignedPayloadMax), carried(assignedPayloadMax+1); small != assignedPayloadMax || large != 0 {
		t.Fatalf("%d bytes of the small payload come along, and %d of the large one", small, large)
	}
	b.trigger(unreadAfterLarge-1, &command.Trigger{HasPayload: true, Payload: []byte("x")})
	if soon, later := carried(1), carried(1); soon != 0 || later != 1 {
		t.Errorf("after the large one, %d bytes come along, and later %d", soon, later)
	}
}

func TestCopyGroupHasAllFields(t *testing.T) {
	g := &store.Group{}
	fields := g.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		value := map[protoreflect.Kind]any{
			protoreflect.Uint64Kind: uint64(i + 1), protoreflect.Int64Kind: int64(i + 1), protoreflect.BoolKind: true, protoreflect.StringKind: "text",
		}
		if f := fields.Get(i); f.Name() != "calls" {
			g.ProtoReflect().Set(f, protoreflect.ValueOf(value[f.Kind()]))
		}
	}
	if got := copyGroup(g); !proto.Equal(got, g) {
		t.Errorf("the copy is %v, want %v", got, g)
	}
}
