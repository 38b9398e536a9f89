package machine

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func pruneExpiredCommand(before int64, ids ...string) *command.Command {
	return &command.Command{Body: &command.Command_PruneExpired{PruneExpired: &command.PruneExpired{Before: before, Executions: ids}}}
}

// pruneExpired names some executions, whether they may go or not, and some of them twice.
func (s *scenario) pruneExpired(before int64) *command.Command {
	var ids []string
	for i, id := range sortedKeys(s.allExecutions()) {
		ids = append(ids, slices.Repeat([]string{id}, (i+len(s.logs))%3)...)
	}
	return pruneExpiredCommand(before, append(ids, "unknown:x", "malformed")...)
}

// allExecutions returns the records of all jobs, by ID.
func (s *scenario) allExecutions() map[string]*store.Execution {
	all := map[string]*store.Execution{}
	s.view(func(r *store.Reader) error {
		return r.AllExecutions("", "", func(job, exec string, x *store.Execution) (bool, error) {
			all[store.JoinID(job, exec)] = x
			return true, nil
		})
	})
	return all
}

// fork returns a scenario with a copy of the state.
func (s *scenario) fork() *scenario {
	other, st := newScenario(s.t, 1), memoryStore(s.t)
	copySnapshot(s.t, s.f.st, st)
	other.f, other.logs, other.now = newApplier(s.t, st, other.observe), slices.Clone(s.logs), s.now
	return other
}

// pruneEachJob repeats a Prune for each job that exists, until it is done.
func (s *scenario) pruneEachJob(before int64) {
	for _, job := range s.jobs {
		prune := &command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: job, Before: before}}}
		for rec, _ := s.state(job); command.HasDefaultAge(rec) && s.entry(prune)[0].Count == pruneAgain; {
		}
	}
}

// pruneByIndex names all records that the query index lists as ended before a time. It returns the number of commands.
func (s *scenario) pruneByIndex(before int64) (commands int) {
	for scan := store.NewEndedScan(store.Period{From: store.Always.From, To: before - 1}); !scan.Done(); {
		var ids []string
		s.view(func(r *store.Reader) (err error) {
			ids, err = scan.Next(r, 100)
			return err
		})
		for ; len(ids) > 0; commands++ {
			if commands > 1_000 {
				s.t.Fatal("PruneExpired does not come to an end")
			}
			prune := pruneExpiredCommand(before, ids...)
			prune.Now = s.now
			ids = ids[s.entry(prune)[0].Count:]
		}
	}
	return commands
}

// retained returns the state without what only Prune changes: the records of changes, bare keys, and where its search begins.
// It also leaves out the pages of the query index, which split by the order of changes.
func (s *scenario) retained() map[string]string {
	state := dump(s.t, s.f.st)
	maps.DeleteFunc(state, func(key, _ string) bool {
		kind, _, _ := strings.Cut(key, "/")
		return slices.Contains([]string{"changes", "changed", "bare", "order", "meta"}, kind)
	})
	for _, job := range s.jobs {
		_, st := s.state(job)
		st.PruneFrom = ""
		st.BareKeys = 0
		state["schedule/"+job] = st.String()
	}
	return state
}

// Both ways of retention leave the same state. There is one difference: the search of a Prune ends at the first record
// that is too young, so older ones behind it wait.
func TestPruneExpiredLeavesWhatPruneLeaves(t *testing.T) {
	t.Parallel()
	removed := 0
	enough := testlong.Size(40, 100)
	minLogs := uint64(*replayEntries / 50)
	maxLogs := 10 * minLogs // some random logs leave little to remove
	for n := range maxLogs {
		if n >= minLogs && removed >= enough {
			break
		}
		seed := testseed.Seed(t)*1_000 + n
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			v := newVaried(t, seed, []uint32{command.Level, level5, level4}[n%3], 0)
			began := v.now
			v.steps(60)
			v.raise(command.Level)
			v.steps(90)
			for v.entry(&command.Command{Now: v.now, Body: &command.Command_IndexFailures{IndexFailures: &command.IndexFailures{}}})[0].Changed || v.last.More {
			}
			before := []int64{(began + v.now) / 2, v.now + 60*minute}[n%2]
			byJob, byIndex := v.fork(), v.fork()
			byJob.pruneEachJob(before)
			byIndex.pruneByIndex(before)
			left, leftByJob := byIndex.allExecutions(), byJob.allExecutions()
			removed += len(v.allExecutions()) - len(left)
			young := map[string]bool{} // jobs in which the search has met a record that is too young
			for _, id := range sortedKeys(leftByJob) {
				job, _, _ := store.SplitID(id)
				x := leftByJob[id]
				if left[id] == nil && (isUnfinished(x) || x.EndedAt >= before || !young[job]) {
					t.Errorf("only PruneExpired removes %s: %v", id, x)
				}
				young[job] = young[job] || x.EndedAt >= before && !x.InEndedTriggers
			}
			if len(left) >= len(leftByJob) {
				sameState(t, "by the index", byJob.retained(), byIndex.retained())
			}
			for id := range left {
				if leftByJob[id] == nil {
					t.Errorf("only Prune removes %s", id)
				}
			}
			if err := byIndex.audit(); err != nil && !v.isCramped {
				t.Error(err)
			}
		})
	}
	if removed < enough {
		t.Errorf("only %d records were removed", removed)
	}
}

// One command does limited work, however many records it names and whatever hangs on them.
func TestPruneExpiredIsBounded(t *testing.T) {
	for hasPayload, want := range map[bool]uint64{true: attachmentsMax, false: command.MaxRecordsPerCommand} {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "absent", Overlap: allowAll})
		var ids []string
		b.add(command.MaxRecordsPerCommand+1, func(exec string) *command.Command {
			ids = append(ids, "j:"+exec)
			return triggerCommand(&command.Trigger{Job: "j", Execution: exec, Key: exec, Group: exec, HasPayload: hasPayload})
		})
		var cancels []*command.Command
		for _, id := range ids {
			cancels = append(cancels, cancelCommand(id[len("j:"):]))
		}
		b.commit(cancels...)
		res := b.bounded("PruneExpired", pruneExpiredCommand(b.now+1, ids...))
		if left := len(b.allExecutions()); res.Count != want || !res.Changed || left != len(ids)-int(want) {
			t.Errorf("with payloads %t: the answer is %v, and %d records are left", hasPayload, res, left)
		}
	}
}

// The idempotency keys of the newest success expire, although its record stays. There may be more than one
// command removes.
func TestPruneExpiredFreesKeysOfNewestSuccess(t *testing.T) {
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	b.commit(announced("a", 0, "h"))
	b.add(command.MaxRecordsPerCommand+10, func(exec string) *command.Command {
		return triggerCommand(&command.Trigger{Job: "j", Execution: exec, Key: exec, Group: "g", Replace: true})
	})
	b.commit(announced("a", 4, "h"))
	b.finish(succeeded)
	if commands := b.pruneByIndex(b.now + 1); commands != 2 || b.ledger()[succeeded] != 1 {
		t.Errorf("%d commands leave %v", commands, b.ledger())
	}
	for key := range dump(t, b.f.st) {
		if strings.HasPrefix(key, "keys/") || strings.HasPrefix(key, "formerkeys/") {
			t.Fatalf("%q is left", key)
		}
	}
}
