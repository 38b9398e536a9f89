package items

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

const (
	short = 10 * time.Millisecond
	// moment is the longest time on standby, and some commits.
	moment = 300 * time.Millisecond
)

// busyQueue is a cluster in which a commit takes 4 ms, so that nodes with short handlers get attempts on standby.
type busyQueue struct {
	*rig.Cluster
	job chronos.Job
	ids []string // of the items, by number

	mu      sync.Mutex
	takes   func(item int) time.Duration
	calls   []call
	running map[string]int // by node; under "" in all
	most    map[string]int
}

type call struct {
	chronos.Execution
	item int
	at   time.Time
}

func withBusyQueue(t *testing.T, job chronos.Job, test func(t *testing.T, q *busyQueue)) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for _, from := range c.Names {
			for _, to := range c.Names {
				c.Net.DelayData("addr-"+from, "addr-"+to, 2*time.Millisecond)
			}
		}
		job.ID, job.Handler = "job", "item"
		c.MustPut(job)
		test(t, &busyQueue{Cluster: c, job: job, takes: func(int) time.Duration { return short }, running: map[string]int{}, most: map[string]int{}})
	})
}

func (q *busyQueue) must(err error) {
	q.T.Helper()
	if err != nil {
		q.T.Fatal(err)
	}
}

// fill stores items, in so many groups.
func (q *busyQueue) fill(count, groups int) {
	requests := make([]chronos.TriggerRequest, count)
	for i := range requests {
		requests[i].Note = strconv.Itoa(i)
		if groups > 0 {
			requests[i].Group = strconv.Itoa(i % groups)
		}
	}
	stored, err := q.LeaderNode().TriggerAll(q.T.Context(), "job", requests)
	q.must(err)
	for _, x := range stored {
		q.ids = append(q.ids, x.ID)
	}
}

func (q *busyQueue) runOn(nodes ...string) {
	for _, node := range nodes {
		q.must(q.Nodes[node].Handle("item", q.handle))
	}
}

func (q *busyQueue) handle(ctx context.Context, x chronos.Execution) error {
	item, _ := strconv.Atoi(x.Note)
	q.mu.Lock()
	q.calls = append(q.calls, call{x, item, time.Now()})
	takes := q.takes(item)
	q.mu.Unlock()
	q.count(x.Node, +1)
	defer q.count(x.Node, -1)
	select {
	case <-time.After(takes):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (q *busyQueue) count(node string, change int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, where := range []string{node, ""} {
		q.running[where] += change
		q.most[where] = max(q.most[where], q.running[where])
	}
}

func (q *busyQueue) started() []call {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.calls)
}

func (q *busyQueue) records() (all []chronos.Execution) {
	for x, err := range q.LeaderNode().Executions(q.T.Context(), chronos.Query{Job: "job"}) {
		q.must(err)
		all = append(all, x)
	}
	return all
}

// onStandby returns the items that a node has, and that wait there. It fails if there are none.
func (q *busyQueue) onStandby(node string) []chronos.Execution {
	q.T.Helper()
	all := slices.DeleteFunc(q.records(), func(x chronos.Execution) bool { return x.Node != node || x.Waiting != chronos.WaitingCapacity })
	if len(all) == 0 {
		q.T.Fatalf("nothing is on standby on %s", node)
	}
	return all
}

// blocker is the item that blockOn makes slow.
const blocker = 30

// blockOn runs 40 items on a node, until the handler of one takes long, and the next waits behind it.
func (q *busyQueue) blockOn(node string, groups int, takes time.Duration) {
	reached := make(chan bool, 1)
	q.takes = func(item int) time.Duration {
		if item != blocker {
			return short
		}
		reached <- true
		return takes
	}
	q.fill(40, groups)
	q.runOn(node)
	<-reached
	time.Sleep(3 * short)
	q.onStandby(node)
}

// wantAllDone checks that all items have succeeded within the job's limits, and returns how many attempts were lost.
func (q *busyQueue) wantAllDone() (lost int) {
	q.T.Helper()
	for _, x := range q.records() {
		if x.Status != chronos.StatusSucceeded {
			q.T.Fatalf("item %s is %s", x.Note, x.Status)
		}
		lost += x.Attempt - 1
		if strings.Contains(x.Attempts[0].Error, "prefetched") { // that one costs the item nothing
			lost--
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for node, most := range q.most {
		limit := q.job.Parallel
		if node == "" {
			limit = q.job.Concurrency.Limit
		}
		if limit > 0 && most > limit {
			q.T.Errorf("%d handlers ran at once on %q", most, node)
		}
	}
	return lost
}

func TestNoSlotWaitsForACommit(t *testing.T) {
	key := chronos.Concurrency{Key: "k", Limit: 6}
	for name, c := range map[string]struct {
		job    chronos.Job
		groups int
	}{
		"Parallel":    {job: chronos.Job{Parallel: 2}},
		"groups":      {chronos.Job{Parallel: 2}, 100},
		"Concurrency": {chronos.Job{Concurrency: key}, 100},
		"both":        {job: chronos.Job{Parallel: 5, Concurrency: key}},
	} {
		t.Run(name, func(t *testing.T) {
			c.job.Timeout = short + time.Millisecond // it counts from the real start
			withBusyQueue(t, c.job, func(t *testing.T, q *busyQueue) {
				q.fill(400, c.groups)
				q.runOn(q.Names...)
				time.Sleep(2 * time.Second)
				q.wantAllDone()
				calls := q.started()
				if took := calls[350].at.Sub(calls[110].at); took > 240/6*short*100/95 || len(calls) != 400 {
					t.Errorf("240 of %d calls took %v on 6 slots", len(calls), took)
				}
			})
		})
	}
}

func TestStandbyKeepsTheOrder(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		random := testseed.Rand(t)
		q.takes = func(int) time.Duration {
			if random.IntN(25) == 0 {
				return time.Duration(230+random.IntN(40)) * time.Millisecond // its end races with the return of those behind it
			}
			return time.Millisecond
		}
		q.fill(300, 0)
		q.runOn(q.Follower())
		s := q.LeaderNode()
		for i := range 8 {
			time.Sleep(moment)
			q.must(s.Pause(t.Context(), "job", ""))
			q.must(s.Resume(t.Context(), "job"))
			time.Sleep(moment)
			q.job.Description = fmt.Sprint(i)
			q.MustPut(q.job)
		}
		time.Sleep(10 * time.Second)
		q.wantAllDone()
		for i, c := range q.started() {
			if c.item != i || c.Attempt != 1 {
				t.Fatalf("call %d is attempt %d of item %d", i, c.Attempt, c.item)
			}
		}
	})
}

func TestNoItemWaitsBehindALongHandler(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		q.blockOn("a", 0, 5*time.Second)
		q.runOn("b")
		time.Sleep(moment + 9*short)
		if n := len(q.started()); n != 40 {
			t.Errorf("%d of 40 items have started", n)
		}
	})
}

func TestCallsReachAnItemOnStandby(t *testing.T) {
	group := strconv.Itoa(blocker + 1)
	for name, stop := range map[string]func(ctx context.Context, s *chronos.Scheduler, id string) error{
		"Cancel":        func(ctx context.Context, s *chronos.Scheduler, id string) error { return s.Cancel(ctx, id) },
		"Terminate":     func(ctx context.Context, s *chronos.Scheduler, id string) error { return s.Terminate(ctx, id) },
		"CancelTrigger": func(ctx context.Context, s *chronos.Scheduler, id string) error { return s.CancelTrigger(ctx, id) },
		"Pause":         func(ctx context.Context, s *chronos.Scheduler, _ string) error { return s.Pause(ctx, "job", "") },
		"PauseGroup": func(ctx context.Context, s *chronos.Scheduler, _ string) error {
			return s.PauseGroup(ctx, "job", group, "")
		},
		"Delete": func(ctx context.Context, s *chronos.Scheduler, _ string) error { return s.Delete(ctx, "job") },
		"MoveTrigger": func(ctx context.Context, s *chronos.Scheduler, id string) error {
			_, err := s.MoveTrigger(ctx, id, time.Now().Add(time.Hour))
			return err
		},
		"Replace": func(ctx context.Context, s *chronos.Scheduler, _ string) error {
			_, err := s.Trigger(ctx, "job", chronos.TriggerRequest{Group: group, Replace: true})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
				q.blockOn(q.Follower(), 40, 10*short)
				if err := q.LeaderNode().CancelTrigger(t.Context(), q.ids[blocker]); !errors.Is(err, chronos.ErrConflict) {
					t.Errorf("CancelTrigger of the running item: %v", err)
				}
				q.must(stop(t.Context(), q.LeaderNode(), q.ids[blocker+1]))
				time.Sleep(time.Second)
				if slices.ContainsFunc(q.started(), func(c call) bool { return c.item == blocker+1 }) {
					t.Error("the item has started")
				}
			})
		})
	}
}

func TestCancelAllOfPendingItemsSparesThoseThatStart(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 8}, func(t *testing.T, q *busyQueue) {
		random := testseed.Rand(t)
		q.takes = func(int) time.Duration { return short/2 + time.Duration(random.Int64N(int64(short))) }
		q.fill(400, 0)
		q.runOn("a")
		time.Sleep(moment)
		q.onStandby("a")
		_, err := q.LeaderNode().CancelAll(t.Context(), chronos.Query{Job: "job", Stage: chronos.StageWaiting})
		q.must(err)
		time.Sleep(time.Second)
		succeeded := slices.DeleteFunc(q.records(), func(x chronos.Execution) bool { return x.Status != chronos.StatusSucceeded })
		if n := len(q.started()); n != len(succeeded) || n > 300 {
			t.Errorf("%d items have started, and %d have succeeded", n, len(succeeded))
		}
	})
}

// The node cannot commit a result, and so cannot give the items back either.
func TestNodeWithoutContactSoonStartsNothingOnStandby(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		node := q.Follower()
		q.blockOn(node, 0, 10*short)
		q.mu.Lock()
		q.takes = func(int) time.Duration { return moment }
		q.mu.Unlock()
		q.Net.Isolate("addr-" + node)
		time.Sleep(2 * time.Second)
		if n := len(q.started()); n != blocker+2 {
			t.Errorf("%d items have started without contact, want 1", n-blocker-1)
		}
		q.Net.Join("addr-" + node)
		time.Sleep(20 * time.Second)
		q.wantAllDone()
	})
}

func TestHigherPriorityPassesABusyQueue(t *testing.T) {
	key := chronos.Concurrency{Key: "k", Limit: 2}
	withBusyQueue(t, chronos.Job{Parallel: 2, Concurrency: key}, func(t *testing.T, q *busyQueue) {
		q.MustPut(chronos.Job{ID: "urgent", Handler: "h", Priority: 1, Concurrency: key})
		q.fill(300, 0)
		q.runOn("a")
		time.Sleep(moment)
		q.onStandby("a")
		_, err := q.LeaderNode().Trigger(t.Context(), "urgent", chronos.TriggerRequest{})
		q.must(err)
		time.Sleep(10 * short)
		if len(q.Starts()) != 1 {
			t.Error("the urgent job has not started")
		}
	})
}

func TestLossOfANodeCostsItemsOnStandbyNothing(t *testing.T) {
	for name, c := range map[string]struct {
		node func(*rig.Cluster) string
		lost int // the running attempts of a killed node
	}{
		"a follower is killed": {(*rig.Cluster).Follower, 2},
		"the leader is killed": {(*rig.Cluster).Leader, 2},
		"the leader stops":     {(*rig.Cluster).Leader, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withBusyQueue(t, chronos.Job{Parallel: 2}, func(t *testing.T, q *busyQueue) {
				q.fill(400, 0)
				q.runOn(q.Names...)
				time.Sleep(moment)
				node := c.node(q.Cluster)
				q.onStandby(node)
				if c.lost > 0 {
					q.Kill(node)
				} else {
					q.Close(node)
				}
				time.Sleep(15 * time.Second)
				if lost := q.wantAllDone(); lost != c.lost {
					t.Errorf("%d attempts were lost, want %d", lost, c.lost)
				}
				ranOn := map[int]string{}
				for _, one := range q.started() {
					if earlier := ranOn[one.item]; earlier != "" && (earlier != node || c.lost == 0) {
						t.Errorf("item %d ran on %s, and again", one.item, earlier)
					}
					ranOn[one.item] = one.Node
				}
			})
		})
	}
}

func TestRestoreOfItemsOnStandby(t *testing.T) {
	for _, carryOn := range []bool{false, true} {
		t.Run(fmt.Sprint("CarryOn ", carryOn), func(t *testing.T) {
			withBusyQueue(t, chronos.Job{Parallel: 1, Concurrency: chronos.Concurrency{Key: "k"}}, func(t *testing.T, q *busyQueue) {
				q.blockOn("a", 0, time.Second)
				var saved backup
				q.must(q.LeaderNode().Backup(t.Context(), &saved.data))
				q.CloseAll()
				q.Dir = t.TempDir()
				q.Open(q.Names...)
				q.must(q.LeaderNode().RestoreWith(t.Context(), &saved.data, chronos.RestoreOptions{CarryOn: carryOn}))
				_, err := q.LeaderNode().RedriveAll(t.Context(), chronos.Query{Job: "job", Stage: chronos.StageFailed})
				q.must(err)
				q.runOn("a")
				q.Run("a")
				time.Sleep(5 * time.Second)
				if lost := q.wantAllDone(); carryOn && lost != 1 {
					t.Errorf("%d attempts were lost, want only the running one", lost)
				}
			})
		})
	}
}

func TestCallOnAFollowerTakesTwoRoundTrips(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		s := q.Nodes[q.Follower()]
		for range 5 {
			time.Sleep(time.Second)
			began := time.Now()
			_, err := s.Trigger(t.Context(), "job", chronos.TriggerRequest{})
			if took := time.Since(began); err != nil || took > 16*time.Millisecond { // a request of Raft may be under way
				t.Errorf("the call took %v: %v", took, err)
			}
		}
	})
}

func TestItemOnStandbyHasEndedWhenItsCancellationReturns(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		node := q.Follower()
		q.blockOn(node, 40, time.Second)
		s := q.LeaderNode()
		q.Net.DelayData("addr-"+node, "addr-"+q.Leader(), 2*short)
		wantCanceled := func(before chronos.Execution) {
			t.Helper()
			x, err := s.Execution(t.Context(), before.ID)
			if err != nil || x.Status != chronos.StatusCanceled || x.Ran() || before.Ran() {
				t.Errorf("it is %s, with attempt %d and %d before: %v", x.Status, x.Attempt, before.Attempt, err)
			}
		}
		x := q.onStandby(node)[0]
		q.must(s.Cancel(t.Context(), x.ID))
		wantCanceled(x)

		x = q.onStandby(node)[0]
		_, err := s.CancelGroup(t.Context(), "job", x.Group)
		q.must(err)
		wantCanceled(x)

		x = q.onStandby(node)[0]
		q.Kill(node)
		began := time.Now()
		q.must(s.Cancel(t.Context(), x.ID))
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("Cancel has waited %v for a dead node", took)
		}
		time.Sleep(10 * time.Second)
		if x, err = s.Execution(t.Context(), x.ID); err != nil || x.Status != chronos.StatusCanceled {
			t.Errorf("after the lease, it is %s: %v", x.Status, err)
		}
	})
}

func TestAssignmentOnStandbyNamesItsAttempt(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		events := q.LeaderNode().Events(t.Context())
		q.blockOn("a", 0, time.Second)
		id := q.onStandby("a")[0].ID
		for ev := range events {
			if ev.Kind == chronos.EventExecutionAssigned && ev.Execution.ID == id {
				if ev.Execution.Attempt != 1 {
					t.Errorf("the event has attempt %d", ev.Execution.Attempt)
				}
				return
			}
		}
		t.Error("there was no event")
	})
}

// withSlowSelection lets time pass between the reading and the changes of a bulk call, as a large backlog does.
func withSlowSelection(ctx context.Context, takes time.Duration) context.Context {
	return bridge.WithScope(ctx, func(scope *bridge.Scope) {
		scope.Jobs = func(string) (bool, error) {
			time.Sleep(takes)
			return true, nil
		}
	})
}

func TestCancelAllOfPendingItemsSparesOneThatStartsAfterACrash(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		s := q.LeaderNode()
		node := q.Follower()
		q.blockOn(node, 0, time.Second)
		id := q.onStandby(node)[0].ID
		q.Kill(node)
		q.must(s.Handle("item", func(ctx context.Context, x chronos.Execution) error {
			if x.ID == id {
				time.Sleep(10 * time.Second)
			}
			return ctx.Err()
		}))
		_, err := s.CancelAll(withSlowSelection(t.Context(), 10*time.Second), chronos.Query{Job: "job", Stage: chronos.StageWaiting})
		q.must(err)
		if x, err := s.Wait(t.Context(), id); err != nil || x.Status != chronos.StatusSucceeded {
			t.Errorf("the item is %s: %v", x.Status, err)
		}
	})
}

func TestCancelAllOfPendingItemsReachesThoseOnADeadNode(t *testing.T) {
	for name, selecting := range map[string]time.Duration{"within its lease": 0, "its lease ends during the call": 10 * time.Second} {
		t.Run(name, func(t *testing.T) {
			withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
				s := q.LeaderNode()
				node := q.Follower()
				q.blockOn(node, 0, time.Second)
				q.Kill(node)
				began := time.Now()
				n, err := s.CancelAll(withSlowSelection(t.Context(), selecting), chronos.Query{Job: "job", Stage: chronos.StageWaiting})
				if took := time.Since(began); n != 9 || err != nil || took > selecting+2*time.Second {
					t.Errorf("%d of 9 items were canceled in %v: %v", n, took, err)
				}
				q.must(s.Handle("item", q.handle))
				time.Sleep(15 * time.Second)
				if slices.ContainsFunc(q.started(), func(c call) bool { return c.item > blocker }) {
					t.Error("a pending item has started")
				}
			})
		})
	}
}
