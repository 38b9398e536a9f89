package machine

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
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

// advanceQueues applies an empty command. Like the last part of a restore, that gives slots to the executions that have
// waited behind lost ones.
func advanceQueues(t *testing.T, st *store.Store, now int64) {
	m, err := New(st, command.Level)
	if err != nil {
		t.Fatal(err)
	}
	barrier := &command.Command{Now: now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}}
	data, err := command.Encode(&command.Batch{Commands: []*command.Command{barrier}})
	if err != nil {
		t.Fatal(err)
	}
	tx := st.Begin()
	_, err = m.Apply(tx, &command.Effects{}, st.Index()+1, 1, data)
	if err := errors.Join(err, tx.Commit()); err != nil {
		t.Fatal(err)
	}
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
			aborted := loadsOf(t, backup, "aborted", now, true)
			for _, upTo := range []int{1, len(aborted) - 1} { // with blocks that are staged, and unpacked
				load(aborted[:upTo])
				for s.entry(&command.Command{Now: now, Body: &command.Command_Unload{Unload: &command.Unload{Restore: []byte("aborted")}}})[0].Count > 0 {
				}
				sameRecords(t, memoryStore(t), s.f.st)
				if err := s.f.st.Verify(t.Context()); err != nil || !s.queryIndex().GetComplete() {
					t.Fatalf("after the abort, the query index is %v: %v", s.queryIndex(), err)
				}
			}

			load(loadsOf(t, backup, "restore", now, true))
			advanceQueues(t, backup, now)
			sameRecords(t, backup, s.f.st)
			if err := s.f.st.Verify(t.Context()); err != nil {
				t.Fatal(err)
			}
			for range testlong.Size(10, 100) {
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

// TestLastPartReadsNoQueue: the work of the part that ends a restore does not grow with the queues.
func TestLastPartReadsNoQueue(t *testing.T) {
	t.Parallel()
	const queued = 3_000
	s := newScenario(t, 1)
	s.entry(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.entry(&command.Command{Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Features: command.Level}}})
	backup := memoryStore(t)
	fill := backup.Begin()
	for i := range queued {
		if err := fill.PutWaiting(store.WaitingEntry{Class: "handler:h", Job: "j", Exec: fmt.Sprint(i)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := fill.Commit(); err != nil {
		t.Fatal(err)
	}
	for _, c := range loadsOf(t, backup, "restore", 1, true) {
		c.GetLoad().CarryOn = true
		data, _ := command.Encode(&command.Batch{Commands: []*command.Command{c}})
		tx := s.f.st.Begin()
		res, err := s.f.Apply(tx, &command.Effects{}, s.f.st.Index()+1, 1, data)
		if err != nil || res[0].Code != command.Code_CODE_OK || tx.Steps() > queued/10 {
			t.Fatalf("part %d: %v, %v, %d steps", c.GetLoad().Part, res, err, tx.Steps())
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
	}
	if s.waitingForNode() != queued {
		t.Errorf("%d wait, want %d", s.waitingForNode(), queued)
	}
}

// TestPartsOutOfTurn: no command sees a state whose records are half unpacked, however entries are packed.
func TestPartsOutOfTurn(t *testing.T) {
	t.Parallel()
	backup, now := busyBackup(t, 1)
	if err := carryOn(t, backup, now); err != nil {
		t.Fatal(err)
	}
	s := newScenario(t, 1)
	part := func(n uint64, l *command.Load) *command.Command {
		l.Restore, l.Node, l.Incarnation, l.Part = []byte("r"), "a", 1, n
		return &command.Command{Body: &command.Command_Load{Load: l}}
	}
	want := func(code command.Code, cmds ...*command.Command) {
		t.Helper()
		if res := s.entry(cmds...); res[len(res)-1].Code != code {
			t.Fatalf("%v, want %v", res, code)
		}
	}
	blocks := loadsOf(t, backup, "r", now, true)[0].GetLoad().Blocks
	s.entry(&command.Command{Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Features: command.Level}}})
	if s.f.st.Level() < level5 {
		want(command.Code_CODE_INVALID, part(0, &command.Load{Blocks: blocks}))
	}
	s.entry(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	want(command.Code_CODE_INVALID, part(0, &command.Load{Blocks: [][]byte{blocks[0][:len(blocks[0])/2]}}))
	want(command.Code_CODE_OK, part(0, &command.Load{Blocks: blocks}))
	want(command.Code_CODE_INVALID, part(1, &command.Load{Blocks: blocks})) // the same keys again
	want(command.Code_CODE_INVALID, part(1, &command.Load{Last: true}))
	unload := &command.Command{Body: &command.Command_Unload{Unload: &command.Unload{Restore: []byte("r")}}}
	res := s.entry(part(1, &command.Load{Unpack: true}), part(2, &command.Load{Last: true}), unload)
	if res[0].Code != command.Code_CODE_OK || res[1].Code != command.Code_CODE_INVALID || res[2].Count == 0 {
		t.Fatal(res)
	}
	for s.entry(unload)[0].Count > 0 {
	}
	sameRecords(t, memoryStore(t), s.f.st)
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

// A node that restarts between the parts of a restore comes to the same state.
func TestRestartDuringRestore(t *testing.T) {
	t.Parallel()
	b := triggered(keyed(&store.Definition{Handler: "h", Overlap: allowAll}), &command.Trigger{})(t, 30)
	backup, _ := b.restoredAfter(second, true)
	s := &backlog{scenario: newScenario(t, 1)}
	s.commit(announced("a", 4, "h"), &command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	parts := loadsOf(t, backup.f.st, "restore", s.now, true)
	for _, c := range parts {
		c.GetLoad().CarryOn, c.GetLoad().OnlyIfNew = true, true
		s.commit(c)
	}
	if len(parts) < 5 || len(s.live) != 2 {
		t.Errorf("after %d parts, %d attempts run", len(parts), len(s.live))
	}
	s.wantSameOnAllNodes()
}
