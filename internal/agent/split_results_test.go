package agent

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// randomResults returns n results of so many jobs, with ascending tokens.
func randomResults(n, jobs int) []*raftfsm.Command {
	rnd := rand.New(rand.NewPCG(1, uint64(jobs)))
	batch := make([]*raftfsm.Command, n)
	for i := range batch {
		finish := &raftfsm.Finish{Job: fmt.Sprint(rnd.IntN(jobs)), Token: uint64(i)}
		batch[i] = &raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: finish}}
	}
	return batch
}

func TestSplitKeepsTheOrderOfEachJob(t *testing.T) {
	for _, jobs := range []int{2, 7, 5_000} {
		batch := randomResults(batchMax, jobs)
		parts := split(batch)
		if want := min(jobs, partsMax); len(parts) != want || len(slices.Concat(parts...)) != len(batch) {
			t.Fatalf("%d jobs: %d results are split into %d parts with %d", jobs, len(batch), len(parts), len(slices.Concat(parts...)))
		}
		partOf, newestToken := map[string]int{}, map[string]uint64{}
		for part, cmds := range parts {
			if len(cmds) < len(batch)/len(parts)/2 {
				t.Errorf("%d jobs: part %d has %d of %d results", jobs, part, len(cmds), len(batch))
			}
			for _, c := range cmds {
				f := c.GetFinish()
				if earlierPart, seen := partOf[f.Job]; seen && (earlierPart != part || newestToken[f.Job] >= f.Token) {
					t.Fatalf("%d jobs: result %d of job %s may overtake result %d", jobs, f.Token, f.Job, newestToken[f.Job])
				}
				partOf[f.Job], newestToken[f.Job] = part, f.Token
			}
		}
	}
}

// successes returns n successes of one job.
func successes(n int) []*raftfsm.Command {
	batch := randomResults(n, 1)
	for _, c := range batch {
		c.GetFinish().Status = store.Status_STATUS_SUCCEEDED
	}
	return batch
}

// A part that needed two log entries would wait twice behind the callers, who would then outrun the handlers.
func TestSuccessesOfOneJobAreSplitIntoEntries(t *testing.T) {
	for _, n := range []int{splitMin, 3*splitMin - 1, batchMax} {
		batch := successes(n)
		parts := split(batch)
		if len(parts) < 2 || !slices.Equal(slices.Concat(parts...), batch) {
			t.Fatalf("%d successes are split into %d parts with %d", n, len(parts), len(slices.Concat(parts...)))
		}
		for _, part := range parts {
			if len(part) > splitMin {
				t.Errorf("of %d successes, a part has %d", n, len(part))
			}
		}
	}
}

func TestBatchesThatStayWhole(t *testing.T) {
	release := &raftfsm.Command{Body: &raftfsm.Command_Release{Release: &raftfsm.Release{}}}
	itemOfCall := successes(1)[0]
	itemOfCall.GetFinish().CallSize = 2
	for name, batch := range map[string][]*raftfsm.Command{
		"small":              randomResults(splitMin-1, 10),
		"one job":            randomResults(splitMin, 1),
		"a lock is released": append(successes(splitMin), release),
		"a failure":          append(successes(splitMin), randomResults(1, 1)...),
		"an item of a call":  append(successes(splitMin), itemOfCall),
	} {
		if parts := split(batch); len(parts) != 1 || !slices.Equal(parts[0], batch) {
			t.Errorf("%s: %d results are split into %d parts", name, len(batch), len(parts))
		}
	}
}

// resultsOfAll returns a success for each execution of some jobs.
func resultsOfAll(t *testing.T, a *Agent, jobs ...string) (batch []*raftfsm.Command) {
	t.Helper()
	for _, job := range jobs {
		err := a.node.Store().View(func(r *store.Reader) error {
			return r.Executions(job, "", func(exec string, x *store.Execution) (bool, error) {
				finish := &raftfsm.Finish{Job: job, Execution: exec, Token: x.Token, Status: store.Status_STATUS_SUCCEEDED, Started: 1}
				batch = append(batch, &raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: finish}})
				return true, nil
			})
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return batch
}

// TestCommitInParts: all parts are applied when the call returns, which a stopping node relies on.
func TestCommitInParts(t *testing.T) {
	a := agentWithLoad(t, 1, 10*splitMin)
	putAndTrigger(t, a, "long", 4*splitMin, &store.Definition{Overlap: store.Overlap_OVERLAP_ALLOW_ALL})
	before := a.node.Load("node", a.Incarnation())
	batch := resultsOfAll(t, a, "plain", "long") // so the second part is by far the longer one
	if a.results.orderAcrossJobsMatters() || !a.results.commitInParts(batch) {
		t.Fatal("the results are not committed in parts")
	}
	if ended := before - a.node.Load("node", a.Incarnation()); ended != len(batch) {
		t.Errorf("%d of %d attempts have ended", ended, len(batch))
	}
}

func TestFollowerOfSeveralJobsSeesEndsInOrder(t *testing.T) {
	a := agentWithLoad(t, 0, 10*splitMin)
	labels := []*store.Label{{Key: "team", Value: "a"}}
	putAndTrigger(t, a, "early", 4*splitMin, &store.Definition{Overlap: store.Overlap_OVERLAP_ALLOW_ALL, Labels: labels})
	putAndTrigger(t, a, "late", 1, &store.Definition{Labels: labels})
	putAndTrigger(t, a, "follower", 0, &store.Definition{Follow: &store.Follow{Labels: labels}})
	if !a.results.commitInParts(resultsOfAll(t, a, "early", "late")) {
		t.Fatal("the results are not committed")
	}
	var newest *store.Parent
	err := a.node.Store().View(func(r *store.Reader) error {
		return r.Executions("follower", "", func(exec string, _ *store.Execution) (bool, error) {
			return true, r.Parents("follower", exec, 0, func(_ uint64, p *store.Parent) (bool, error) {
				if p.Sequence > newest.GetSequence() {
					newest = p
				}
				return true, nil
			})
		})
	})
	if err != nil || newest.GetJob() != "late" {
		t.Errorf("the newest parent is %v, %v", newest, err)
	}
}
