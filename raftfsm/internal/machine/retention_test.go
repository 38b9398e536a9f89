package machine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A deleted job with more versions than one entry may take away is forgotten in steps. One of
// the same name that is put between two of them goes on with its versions, and one that is put
// after the last begins anew. Nothing is left that it does not know of, and the digest is right.
func TestForgetManyVersions(t *testing.T) {
	s := newScenario(t, 1)
	version := uint64(0)
	put := func() uint64 {
		t.Helper()
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", BaseVersion: version, Definition: &store.Definition{
			Handler: "h", Priority: int32(len(s.logs)),
		}}}})[0]
		if res.Code != command.Code_CODE_OK || !res.Changed {
			t.Fatalf("put at version %d: %v", version, res)
		}
		version = res.Version
		return version
	}
	remove := func() {
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "j"}}})
		version = 0
	}
	prune := func() (gone bool) {
		s.now++
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: s.now}}})
		rec, _ := s.state("j")
		return rec == nil
	}
	for range command.MaxRecordsPerCommand + 10 {
		put()
	}
	remove()
	if prune() {
		t.Fatal("one entry took all versions away")
	}
	if n := put(); n != command.MaxRecordsPerCommand+12 { // the deletion is one, too
		t.Errorf("put between two steps is version %d", n)
	}
	remove()
	for !prune() {
		if len(s.logs) > 2*command.MaxRecordsPerCommand {
			t.Fatal("it is never forgotten")
		}
	}
	if n := put(); n != 1 {
		t.Errorf("put after the last step is version %d", n)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
	if err := s.f.st.Verify(t.Context()); err != nil {
		t.Error(err)
	}
}

// A Prune that has listed more records than one entry may remove leaves the rest to the next one, also
// if it remembers how many unfinished executions it has passed.
func TestPruneFindsTheRestAgain(t *testing.T) {
	s := newTriggering(t)
	s.trigger(2*skipsBeforeSavingPosition, "", func() int64 { return 1e6 * second }) // they wait at the front of the ledger
	for i := range 4 * attachmentsMax {                                              // each keeps its payload for another run
		s.now += second
		exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(i))
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "job-0", Execution: exec, HasPayload: true, Payload: []byte("p")}}},
			&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "job-0", Execution: exec, Terminate: true}}})
	}
	left, steps := s.prune(s.now+1, 0)
	if _, st := s.state("job-0"); len(left) != 0 || steps < 4 || st.PruneFrom == "" {
		t.Errorf("%d ended records are left after %d steps; the next one looks from %q", len(left), steps, st.PruneFrom)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// TestPruneVersions removes 1,200 versions in three steps, and keeps the one that an attempt uses.
func TestPruneVersions(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: level4}}})
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 1, Handlers: []string{"h"}, Features: command.Level}}})
	for v := range uint64(1_200) {
		s.now += 1e9
		put := &command.Put{Job: "j", BaseVersion: v, Definition: &store.Definition{Handler: "h", Priority: int32(v)}}
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: put}})
		if v == 99 {
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "j", Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "x")}}})
		}
	}
	prune := &command.Prune{Job: "j", KeepVersions: 10, ReplacedBefore: s.now - 19e9} // so the newest 21 stay
	var counts []uint64
	for range 3 {
		counts = append(counts, s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: prune}})[0].Count)
	}
	var kept []uint64
	err := s.f.st.View(func(r *store.Reader) error {
		return r.Versions("j", 0, func(n uint64, _ *store.Version) (bool, error) {
			kept = append(kept, n)
			return true, nil
		})
	})
	if err != nil || len(kept) != 22 || kept[0] != 100 || kept[1] != 1_180 || !slices.Equal(counts, []uint64{500, 500, 0}) {
		t.Errorf("the commands answer %v, and leave %v (%v)", counts, kept, err)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// triggering is a job whose triggers end in another order than they were made.
type triggering struct {
	*scenario
	ended map[string]*store.Execution
}

func newTriggering(t *testing.T) *triggering {
	s := &triggering{newScenario(t, 1), map[string]*store.Execution{}}
	def := &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL, Retry: &store.Retry{MaxAttempts: 1}}
	s.entry(
		&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 1e6, Handlers: []string{"h"}, Features: command.Level}}},
		&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}},
		&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "job-0", Definition: def}}},
	)
	return s
}

// trigger makes triggers, each a second after the one before.
func (s *triggering) trigger(n int, key string, after func() int64) {
	var cmds []*command.Command
	for i := range n {
		s.now += second
		body := &command.Trigger{Job: "job-0", Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(i))}
		if key != "" {
			body.Key = fmt.Sprint(key, s.now)
		}
		if wait := after(); wait > 0 {
			body.At = s.now + wait
		}
		cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: body}})
	}
	s.entry(cmds...)
}

// finish starts the triggers that are due, and ends all that run.
func (s *triggering) finish() {
	for {
		_, st := s.state("job-0")
		if st.NextTrigger == 0 || st.NextTrigger > s.now {
			break
		}
		s.entry(&command.Command{Now: s.now, Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: "job-0", ExpectAt: st.NextTrigger}}})
	}
	var cmds []*command.Command
	for _, key := range sortedKeys(s.live) {
		a := s.live[key]
		s.now++
		cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Finish{Finish: &command.Finish{
			Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Status: store.Status_STATUS_SUCCEEDED, Started: s.now, Ended: s.now,
		}}})
		s.ended[a.Exec] = &store.Execution{Key: a.Execution.Key, EndedAt: s.now}
	}
	clear(s.live)
	if len(cmds) > 0 {
		s.entry(cmds...)
	}
}

// prune repeats a Prune as the planner does, and returns the records that are left of those that ended.
func (s *triggering) prune(before int64, keep uint64) (left map[string]bool, steps int) {
	for more := true; more; steps++ {
		body := &command.Prune{Job: "job-0", Before: before, Keep: keep, Limit: 500}
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: body}})
		more = res[0].Count >= 500
	}
	left = map[string]bool{}
	err := s.f.st.View(func(r *store.Reader) error {
		return r.Executions("job-0", "", func(exec string, x *store.Execution) (bool, error) {
			if x.Status != store.Status_STATUS_PENDING {
				left[exec] = true
			}
			return true, nil
		})
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return left, steps
}

// An idempotency key lasts until its record is old enough, however many newer ones there are. Of the
// others the newest by their end stay, however long they had waited.
func TestKeysLastAndOthersGoByTheirEnd(t *testing.T) {
	t.Parallel()
	s := newTriggering(t)
	rnd := rand.New(rand.NewPCG(1, 2))
	some := func() int64 { return rnd.Int64N(2) * rnd.Int64N(3000) * second }
	for range 40 {
		s.trigger(25, "", some)
		s.trigger(10, "key-", some)
		s.finish()
		before, keep := s.now-1000*second, uint64(60)
		left, _ := s.prune(before, keep)
		others := 0
		for exec, x := range s.ended {
			switch old := x.EndedAt < before; {
			case x.Key != "" && old == left[exec]:
				t.Fatalf("%s with a key: old %v, kept %v", exec, old, left[exec])
			case x.Key == "" && left[exec]:
				others++
			}
			if !left[exec] {
				delete(s.ended, exec)
			}
		}
		if others > int(keep) {
			t.Fatalf("%d records without a key are left", others)
		}
		if err := s.audit(); err != nil {
			t.Fatal(err)
		}
	}
}

// Retention passes records that stay once, not at each look.
func TestRetentionPassesWaitingTriggersOnce(t *testing.T) {
	t.Parallel()
	s := newTriggering(t)
	for range 30 {
		s.trigger(400, "", func() int64 { return 1e6 * second })
	}
	s.trigger(300, "", func() int64 { return 0 })
	s.finish()
	left, steps := s.prune(0, 100)
	if _, st := s.state("job-0"); len(left) != 100 || steps < 3 || st.PruneFrom == "" || st.WaitingTriggers != 12_000 {
		t.Errorf("%d records left after %d steps, the next look begins at %q, %d triggers wait", len(left), steps, st.PruneFrom, st.WaitingTriggers)
	}
	s.trigger(50, "", func() int64 { return 0 })
	s.finish()
	if left, steps := s.prune(0, 100); len(left) != 100 || steps != 1 {
		t.Errorf("%d records left after %d more steps", len(left), steps)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// Below feature level 4, a Prune looks behind any number of unfinished executions, as older releases do.
func TestPruneLooksAtAllBelowLevel4(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level3}}})
	s.putNow("j", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL})
	var last string
	for range skipsBeforeStop/500 + 1 { // no node runs them
		var cmds []*command.Command
		for range 500 {
			s.now++
			last = store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "")
			cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "j", Execution: last}}})
		}
		s.entry(cmds...)
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: last}}})
	s.now++
	res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: s.now}}})[0]
	if _, st := s.state("j"); res.Count != 1 || st.Rows != skipsBeforeStop+499 || st.PruneFrom != "" {
		t.Errorf("a Prune answers with %v, and leaves %d records; the next one looks from %q", res, st.Rows, st.PruneFrom)
	}
}

// Removed records stay in the way of a search for a while. Each step of retention begins behind them.
func TestRetentionOfManyItemsTakesLinearWork(t *testing.T) {
	t.Parallel()
	const items, perStep = 2_000, 100
	for name, with := range map[string]*command.Trigger{"plain": {}, "timed": {At: 1}} {
		b := newBacklog(t, level5, &store.Definition{Handler: "absent", Overlap: allowAll})
		b.trigger(items, with)
		for b.commit(&command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: "j", DropTriggers: true}}})[0].Count > 0 {
		}
		tx := b.f.st.Begin()
		var steps []int
		for range items / perStep {
			before := tx.Steps()
			prune := &command.Command{Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Keep: 1, Limit: perStep}}}
			b.applyBounded("Prune", tx, &command.Effects{}, []*command.Command{prune})
			steps = append(steps, tx.Steps()-before)
		}
		tx.Discard()
		if steps[len(steps)-2] > steps[2]+2*perStep {
			t.Errorf("%s: the work of the steps is %v", name, steps)
		}
	}
}

// The planner sets the pace of retention by that number, because the result only says whether to go on.
func TestPruneCountsWhatItRemoves(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "absent", Overlap: allowAll})
	b.trigger(30, &command.Trigger{})
	b.commit(&command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: "j", DropTriggers: true}}})
	tx := b.f.st.Begin()
	defer tx.Discard()
	var eff command.Effects
	b.applyBounded("Prune", tx, &eff, []*command.Command{{Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Keep: 10}}}})
	if eff.Pruned != 20 {
		t.Errorf("it has counted %d of 20", eff.Pruned)
	}
}

// Retention comes back to a record that was unfinished at its last scan, and to a record that did not fit into its
// budget.
func TestRetentionComesBackToWhatItHasPassed(t *testing.T) {
	t.Parallel()
	const n = skipsBeforeSavingPosition + 20
	b := triggered(&store.Definition{Handler: "absent", Overlap: allowAll}, &command.Trigger{})(t, n)
	b.commit(pruneCommand(&command.Prune{Before: b.now}))
	if _, st := b.state("j"); st.PruneFrom <= b.oldest {
		t.Fatal("retention has not passed them")
	}
	b.commit(cancelCommand(b.oldest))
	b.commit(pruneCommand(&command.Prune{Before: b.now + second}))
	if x := b.record(b.oldest); x != nil {
		t.Errorf("the canceled one stays: {%v}", x)
	}

	b = triggered(&store.Definition{Handler: "h", Overlap: allowAll}, &command.Trigger{})(t, n)
	for len(b.live) > 0 {
		reports := b.finishes(store.Status_STATUS_CANCELED)
		for _, c := range reports {
			c.GetFinish().Log = []byte("a line")
		}
		clear(b.live)
		b.commit(reports...)
	}
	for b.commit(pruneCommand(&command.Prune{Before: b.now + second}))[0].Count == pruneAgain {
	}
	if left := b.ledger(); len(left) > 0 {
		t.Errorf("of those with logs, %v stay", left)
	}
}

// A Prune that has removed as many versions as it may asks for another.
func TestPruneManyVersionsInSteps(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	var edits []*command.Command
	for version := range uint64(command.MaxRecordsPerCommand + 5) {
		def := &store.Definition{Handler: "h", Description: fmt.Sprint(version)}
		edits = append(edits, &command.Command{Body: &command.Command_Put{Put: &command.Put{Job: "j", BaseVersion: version + 1, Definition: def}}})
	}
	b.commit(edits...)
	for _, want := range []struct{ count, versions uint64 }{{pruneAgain, 6}, {0, 1}} {
		res, versions := b.commit(pruneCommand(&command.Prune{Before: 1, KeepVersions: 1, ReplacedBefore: b.now + second}))[0], uint64(0)
		b.view(func(r *store.Reader) error {
			return r.Versions("j", 0, func(uint64, *store.Version) (bool, error) { versions++; return true, nil })
		})
		if res.Count != want.count || versions != want.versions {
			t.Errorf("%v leaves %d versions, want %+v", res, versions, want)
		}
	}
}
