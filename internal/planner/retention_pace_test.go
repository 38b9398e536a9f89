package planner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const keptRecords = 1_000

// busyLog is a log in which each command waits for its turn, while executions end.
type busyLog struct {
	turn       time.Duration
	endsInTurn int // of each job
	perCommand int // how many records a Prune removes
	isBehind   func() bool

	mu               sync.Mutex
	excess           map[string]int // by job
	calls, mostCalls int
}

// prune returns how long retention takes to remove the excess of all jobs.
func (l *busyLog) prune(t *testing.T) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	var j *janitor
	j = newJanitor(Config{Propose: func(ctx context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
		return l.propose(j, cmds), ctx.Err()
	}}, func() time.Duration {
		if l.isBehind != nil && l.isBehind() {
			return time.Second
		}
		return 0
	})
	j.setRunning(true)
	j.patience = giveWayMax
	var queue []*raftfsm.Command
	for job := range l.excess {
		queue = append(queue, &raftfsm.Command{Body: &raftfsm.Command_Prune{Prune: &raftfsm.Prune{Job: job, Keep: keptRecords, Limit: 500}}})
	}
	var ending sync.WaitGroup
	ending.Go(func() {
		for time.Sleep(l.turn / 2); ctx.Err() == nil; time.Sleep(l.turn) {
			l.endSome(j)
		}
	})
	defer ending.Wait()
	defer cancel()
	began := time.Now()
	if err := j.commitUntilDone(ctx, queue); err != nil {
		t.Fatalf("%v, with an excess of %v", err, l.excess)
	}
	return time.Since(began)
}

func (l *busyLog) endSome(j *janitor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for job := range l.excess {
		l.excess[job] += l.endsInTurn
		j.observe(&raftfsm.Effects{Changes: slices.Repeat([]raftfsm.Change{{Kind: raftfsm.ExecutionEnded, Job: job, Execution: &store.Execution{}}}, l.endsInTurn)})
	}
}

func (l *busyLog) propose(j *janitor, cmds []*raftfsm.Command) (results []*raftfsm.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls++
	l.mostCalls = max(l.mostCalls, l.calls)
	for _, c := range cmds { // each fills an entry
		l.mu.Unlock()
		time.Sleep(l.turn)
		l.mu.Lock()
		job := c.GetPrune().Job
		removed := min(max(l.excess[job]+keptRecords-int(c.GetPrune().Keep), 0), l.perCommand)
		l.excess[job] -= removed
		j.observe(&raftfsm.Effects{Pruned: removed})
		if removed == l.perCommand {
			removed = 500
		}
		results = append(results, &raftfsm.Result{Count: uint64(removed)})
	}
	l.calls--
	return results
}

// The excess is that of a minute, as at the beginning of a round.
func TestRetentionCatchesUpWithABusyLog(t *testing.T) {
	const turn = 250 * time.Millisecond
	for name, c := range map[string]struct{ jobs, endsInTurn, perCommand, mostCalls int }{
		"one job":                  {jobs: 1, endsInTurn: 2_500, perCommand: 500, mostCalls: 11},
		"three jobs":               {jobs: 3, endsInTurn: 800, perCommand: 500, mostCalls: 12},
		"records with attachments": {jobs: 1, endsInTurn: 400, perCommand: 32, mostCalls: 26},
		"a quiet service":          {jobs: 1, endsInTurn: 100, perCommand: 500, mostCalls: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &busyLog{turn: turn, endsInTurn: c.endsInTurn, perCommand: c.perCommand, excess: map[string]int{}}
				for i := range c.jobs {
					l.excess[fmt.Sprint(i)] = c.endsInTurn * int(time.Minute/turn)
				}
				if took := l.prune(t); took > 75*time.Second || l.mostCalls > c.mostCalls {
					t.Errorf("it takes %v with up to %d calls at once; want about a minute, with at most %d", took, l.mostCalls, c.mostCalls)
				}
				for job, excess := range l.excess {
					if turns := excess / c.endsInTurn; turns < 3 || turns > 6 {
						t.Errorf("job %s has the ends of %d turns beyond its limit, want about four", job, turns)
					}
				}
			})
		})
	}
}

func TestRetentionKeepsPaceWithACrowdOnlyIfThatLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &busyLog{turn: time.Second, endsInTurn: 1_000, perCommand: 500, excess: map[string]int{"a": 10_000}}
		began, callsAtFirst := time.Now(), 0
		l.isBehind = func() bool {
			if time.Since(began) < giveWayMax {
				callsAtFirst = l.mostCalls
			}
			return true
		}
		if took := l.prune(t); callsAtFirst != 1 || took > 2*giveWayMax {
			t.Errorf("it takes %v, and makes %d calls at once while it should give way", took, callsAtFirst)
		}
	})
}

func TestRetentionReportsTheErrorOfAnyCall(t *testing.T) {
	refused := errors.New("refused")
	j := newJanitor(Config{Propose: func(_ context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
		if cmds[0].GetPrune().Job == "b" {
			return nil, refused
		}
		return []*raftfsm.Result{{}}, nil
	}}, nil)
	var batch []*raftfsm.Command
	for _, job := range []string{"a", "b", "c"} {
		batch = append(batch, &raftfsm.Command{Body: &raftfsm.Command_Prune{Prune: &raftfsm.Prune{Job: job}}})
	}
	if _, err := j.commitInCalls(t.Context(), batch, 3); !errors.Is(err, refused) {
		t.Errorf("got %v", err)
	}
}

// A deletion ends executions itself, and kept results have to go oldest first.
func TestOnlyPrunesAreSentAtOnce(t *testing.T) {
	for name, body := range map[string]*raftfsm.Command{
		"Delete":            {Body: &raftfsm.Command_Delete{Delete: &raftfsm.Delete{Job: "a"}}},
		"Prune of versions": {Body: &raftfsm.Command_Prune{Prune: &raftfsm.Prune{Job: "a", Limit: 500}}},
	} {
		var j *janitor
		var proposed atomic.Int64
		j = newJanitor(Config{Propose: func(context.Context, []*raftfsm.Command) ([]*raftfsm.Result, error) {
			eff := &raftfsm.Effects{Changes: slices.Repeat([]raftfsm.Change{{Kind: raftfsm.ExecutionEnded, Job: "a", Execution: &store.Execution{}}}, 500)}
			if body.GetDelete() != nil {
				eff.Pruned = 1 // by another command
			}
			j.observe(eff)
			return []*raftfsm.Result{{Count: uint64(max(10-proposed.Add(1), 0)) * 500}}, nil
		}}, nil)
		j.setRunning(true)
		if err := j.commitUntilDone(t.Context(), []*raftfsm.Command{body}); err != nil || proposed.Load() != 10 {
			t.Errorf("%s: %d calls for 10 steps: %v", name, proposed.Load(), err)
		}
	}
}
