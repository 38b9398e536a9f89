package machine

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// carryOn prepares a state for a scheduler whose only node is "a".
func carryOn(t *testing.T, st *store.Store, now int64) error {
	missed := func(_ string, _ *store.Job, st *store.Schedule) (*command.Span, int64, error) {
		return &command.Span{From: st.NextDue, To: now, Count: 1, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_RESTORE}, now + second, nil
	}
	_, err := CarryOn(t.Context(), st, now, missed, func(node string) bool { return node == "a" })
	return err
}

// busyBackup returns the state after a random log at the newest feature level, and the time of its end.
func busyBackup(t *testing.T, seed uint64) (*store.Store, int64) {
	old := newScenario(t, seed)
	old.follows, old.grouped = seed%2 == 1, seed%3 > 0
	old.entry(&command.Command{Now: old.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	for range 300 {
		old.step()
	}
	copied := memoryStore(t)
	copySnapshot(t, old.f.st, copied)
	return copied, old.now
}

// TestCarryOn: all that a random log has left unfinished is brought into another state machine, after a first
// try that is aborted. Every index and counter is right, at once and while that machine goes on. A node that
// restarts during the restore comes to the same bytes.
func TestCarryOn(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= *carryOnSeeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			backup, now := busyBackup(t, seed)
			if err := carryOn(t, backup, now); err != nil {
				t.Fatal(err)
			}
			s := newScenario(t, seed+100)
			s.now, s.inc["a"], s.follows, s.grouped = now, 1, seed%2 == 1, seed%3 > 0
			s.entry(&command.Command{Now: now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
			open := &command.Open{Node: "a", Incarnation: 1, Features: command.Level, Handlers: []string{"h", "k"}}
			s.entry(&command.Command{Now: now, Body: &command.Command_Open{Open: open}})
			load := func(parts []*command.Command) {
				for _, c := range parts {
					c.GetLoad().CarryOn, c.GetLoad().OnlyIfNew = true, true
					if res := s.entry(c)[0]; res.Code != command.Code_CODE_OK {
						t.Fatalf("part %d: %v", c.GetLoad().Part, res)
					}
				}
			}
			aborted := loads(t, backup, "aborted", now)
			load(aborted[:len(aborted)-1])
			for s.entry(&command.Command{Now: now, Body: &command.Command_Unload{Unload: &command.Unload{Restore: []byte("aborted")}}})[0].Count > 0 {
			}
			sameRecords(t, memoryStore(t), s.f.st)

			load(loads(t, backup, "restore", now))
			sameRecords(t, backup, s.f.st)
			for range 100 {
				if err := s.audit(); err != nil {
					t.Fatalf("after entry %d: %v", len(s.logs), err)
				}
				s.step()
			}
			rnd := rand.New(rand.NewPCG(seed, 2))
			sameState(t, "other batches", dump(t, s.f.st), dump(t, replay(t, memoryStore(t), s.logs, rnd)))
		})
	}
}

// TestCarryOnRefusesStrayEntries: the state machine would stop at an entry of a queue without an execution.
func TestCarryOnRefusesStrayEntries(t *testing.T) {
	t.Parallel()
	for name, add := range map[string]func(*store.Tx) error{
		"queue": func(tx *store.Tx) error {
			return tx.PutWaiting(store.WaitingEntry{Class: "handler:h", Job: "j", Exec: "x"})
		},
		"due": func(tx *store.Tx) error {
			return tx.PutDue(store.DueEntry{At: 1, Kind: store.DueReady, Job: "j", Exec: "x"})
		},
		"active": func(tx *store.Tx) error { return tx.PutActive("j", "x", &store.Active{}) },
		"execution": func(tx *store.Tx) error {
			return tx.PutExecution("j", "x", &store.Execution{Status: store.Status_STATUS_PENDING})
		},
	} {
		st := memoryStore(t)
		tx := st.Begin()
		if err := errors.Join(add(tx), tx.Commit()); err != nil {
			t.Fatal(err)
		}
		if err := carryOn(t, st, second); !errors.Is(err, store.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

var carryOnSeeds = flag.Uint64("carry-on", 1, "how many random logs TestCarryOn restores")
