package machine

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func eraseCommand(c *command.Erase) *command.Command {
	return &command.Command{Body: &command.Command_Erase{Erase: c}}
}

func (v *varied) executionKeys(job string) (all []string) {
	v.view(func(r *store.Reader) error {
		return r.ExecutionKeys(job, "", func(exec string) bool {
			all = append(all, exec)
			return true
		})
	})
	return all
}

// eraseOne erases any execution, or the pause of a group.
func (v *varied) eraseOne() *command.Command {
	job := v.job()
	if all := v.executionKeys(job); len(all) > 0 && !v.oneIn(8) {
		return eraseCommand(&command.Erase{Job: job, What: &command.Erase_Execution{Execution: oneOf(v, all...)}})
	}
	return eraseCommand(&command.Erase{Job: job, What: &command.Erase_GroupPause{GroupPause: oneOf(v, "x", "y")}})
}

// finishWork repeats a command until it has nothing left to do.
func (v *varied) finishWork(c *command.Command) {
	c.Now = v.now
	for range 100 {
		if res := v.entry(c)[0]; res.Count == 0 {
			return
		}
	}
	v.t.Fatalf("%v does not end", c)
}

func (v *varied) eraseGroupRates() {
	var all []store.GroupID
	v.view(func(r *store.Reader) error {
		return r.GroupRates("", store.GroupID{}, func(id store.GroupID) bool {
			all = append(all, id)
			return true
		})
	})
	for _, id := range all {
		v.finishWork(eraseCommand(&command.Erase{Job: id.Job, What: &command.Erase_GroupRate{GroupRate: store.GroupRateKey(id)}}))
	}
}

// Erasures meet executions in every state, and leave each list and count right. In the end, only events, answers
// and the bounds of index pages have the ID of an erased job. Verify checks the entries of those pages.
func TestEraseAnything(t *testing.T) {
	t.Parallel()
	first := testseed.Seed(t) * 1_000
	const seedWithTrial = 2129
	seeds := []uint64{seedWithTrial}
	for n := range uint64(*replayEntries / 50) {
		seeds = append(seeds, first+n)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			v := newVaried(t, seed, command.Level, 0)
			if v.isCramped { // the audit does not expect a contender that is postponed
				return
			}
			v.kinds = append(v.kinds, v.eraseOne, v.eraseOne, v.eraseOne)
			for range 120 {
				v.steps(1)
				if err := v.audit(); err != nil {
					t.Fatalf("after entry %d: %v", len(v.logs), err)
				}
			}
			hadTrial := false
			for _, sess := range v.f.sessions {
				hadTrial = hadTrial || sess.Trial.GetJob() != ""
			}
			if seed == seedWithTrial && !hadTrial {
				t.Error("no trial names a job; choose a seed with which one does")
			}
			var absent []string
			for _, job := range v.jobs {
				v.view(func(r *store.Reader) error {
					record, err := r.Job(job)
					if record == nil {
						absent = append(absent, job)
					}
					return err
				})
				v.finishWork(&command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: job, DropTriggers: true}}})
				for _, exec := range v.executionKeys(job) {
					v.finishWork(eraseCommand(&command.Erase{Job: job, What: &command.Erase_Execution{Execution: exec}}))
				}
				for _, n := range v.notable() {
					v.finishWork(eraseCommand(&command.Erase{Job: job, What: &command.Erase_Notable{Notable: &command.ErasedNotable{Id: []byte(store.NotableIDOf(n))}}}))
				}
				v.finishWork(eraseCommand(&command.Erase{Job: job, What: &command.Erase_DeletedJob{DeletedJob: true}}))
			}
			v.eraseGroupRates()
			if err := cmp.Or(v.audit(), v.f.st.Verify(t.Context())); err != nil {
				t.Fatal(err)
			}
			state := dump(t, v.f.st)
			for key, value := range state {
				kind, _, _ := strings.Cut(key, "/")
				for _, job := range absent {
					if kind == "nodes" { // unlike a real node, a random one also limits jobs that do not exist
						value = strings.ReplaceAll(value, job, "")
					}
				}
				if kind != "events" && kind != "results" && kind != "order" && strings.Contains(key+value, "job-") {
					t.Errorf("%q is left: %q", key, value)
				}
			}
			sameState(t, "restarts", state, dump(t, replayRestarting(t, memoryStore(t), v.logs)))
		})
	}
}
