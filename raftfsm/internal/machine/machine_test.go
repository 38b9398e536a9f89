package machine

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// watched is the part of a state of which a node learns from the effects of entries, and does not read again.
type watched struct {
	due      map[store.DueEntry]bool
	sessions map[string]*store.Session
	losses   map[ledgerKey]int32
	applied  *store.Applied
}

func (s *scenario) watched() watched {
	w := watched{map[store.DueEntry]bool{}, map[string]*store.Session{}, map[ledgerKey]int32{}, s.f.st.Applied()}
	s.view(func(r *store.Reader) error {
		return errors.Join(
			r.Due(math.MinInt64, func(d store.DueEntry) (bool, error) { w.due[d] = true; return true, nil }),
			r.Sessions(func(node string, sess *store.Session) (bool, error) { w.sessions[node] = sess; return true, nil }),
			r.AllExecutions("", "", func(job, exec string, x *store.Execution) (bool, error) {
				w.losses[ledgerKey{job, exec}] = x.Losses
				return true, nil
			}))
	})
	return w
}

// untold returns what has changed between two states, and is missing in the effects.
func untold(before, after watched, eff *command.Effects) (missing []string) {
	want := func(told bool, what ...any) {
		if !told {
			missing = append(missing, fmt.Sprint(what...))
		}
	}
	for d := range after.due {
		listed := slices.ContainsFunc(eff.DueEntries, func(e command.DueEntry) bool { return e.Entry == d })
		want(before.due[d] || listed && eff.Due != never && eff.Due <= d.At, "due entry ", d)
	}
	for node, sess := range after.sessions {
		old, named := before.sessions[node], func(o command.Opened) bool { return o.Node == node }
		want(old.GetIncarnation() == sess.Incarnation || eff.Unlocked && slices.ContainsFunc(eff.Opened, named), "start of ", node)
		want(old.GetExpired() || !sess.Expired || eff.Unlocked && slices.ContainsFunc(eff.Expired, named), "end of ", node)
	}
	for node := range before.sessions {
		want(after.sessions[node] != nil || slices.Contains(eff.Forgotten, node), "removal of ", node)
	}
	for x, losses := range after.losses {
		want(losses <= before.losses[x] || slices.ContainsFunc(eff.Changes, func(c command.Change) bool {
			return c.Kind == command.AttemptLost && c.Exec == x.exec
		}), "loss of ", x)
	}
	number := before.applied.GetEvents()
	for _, c := range eff.Changes {
		want(c.Definition != nil || c.Kind != command.AttemptLost && (c.Kind != command.ExecutionCreated || neverRan(c.Execution.Status)), "definition of ", c)
		if c.Kind != command.AttemptLost {
			number++
			want(c.Number == number && c.Check == after.applied.EventsCheck, "number of ", c)
		}
	}
	return missing
}

// The planner, the leader and the readers of events learn each change that concerns them from the effects.
func TestEffectsTellWhatHasChanged(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		v := newVaried(t, seed, level4, 0)
		v.kinds = append(v.kinds, v.nodeEnds, v.nodeEnds, v.announce, v.trigger)
		after := v.watched()
		for step := range 150 {
			before, entries := after, len(v.logs)
			if step == 50 {
				v.raise(command.Level)
			} else {
				v.steps(1)
			}
			after = v.watched()
			if len(v.logs) > entries {
				if missing := untold(before, after, v.last); len(missing) > 0 {
					t.Fatalf("seed %d, entry %d does not tell: %.1000v", seed, len(v.logs), missing)
				}
			}
		}
	}
}

// The planner waits for a busy job, and plans a withdrawn run again, only if it is told.
func TestPlannerIsToldWhenToLookAgain(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "absent"})
	due := b.now + second
	b.makeDue(due)
	b.commit(b.fireCommand(&command.Fire{Runs: []*command.Run{{Due: due, StartAt: due}}, NextDue: due + second}))
	b.commit(announced("a", 4, "absent"))
	a := b.last.Assigned[0]
	b.makeDue(due)
	res := b.commit(&command.Command{Body: &command.Command_HandBack{HandBack: &command.HandBack{Job: "j", Execution: a.Exec, Token: a.Execution.Token}}})[0]
	if b.last.Due != due || !slices.Equal(b.last.Freed, []string{"j"}) || res.Index != uint64(len(b.logs)) {
		t.Errorf("the answer is {%v}, and the effects are %+v", res, b.last)
	}
}

// If one entry of a commit leaves work, the effects ask for another entry, even if the commit's later entries leave
// none.
func TestLeftWorkOutlastsTheCommit(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	tx, eff := b.f.st.Begin(), &command.Effects{More: true}
	defer tx.Discard()
	b.applyBounded("Barrier", tx, eff, []*command.Command{barrierCommand()})
	if !eff.More {
		t.Error("it is forgotten")
	}
}

// A rehearsal answers as the higher level would, up to the first command that is accepted.
func TestRehearse(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, level4, &store.Definition{Handler: "absent", Overlap: allowAll})
	b.trigger(1, &command.Trigger{At: 1})
	move := &command.Command{Now: b.now, Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: "j", Execution: b.newest, At: b.now + minute}}}
	tx := b.f.st.Begin()
	results, err := Rehearse(tx, level5, []*command.Command{cancelCommand("none"), move, move})
	tx.Discard()
	if err != nil || len(results) != 2 || results[0].Code != command.Code_CODE_NOT_FOUND || results[1].Code != command.Code_CODE_OK {
		t.Errorf("%v, %v", results, err)
	}
	if res := b.commit(move)[0]; res.Code != command.Code_CODE_CONFLICT {
		t.Errorf("at the level in use, the answer is {%v}", res)
	}
}
