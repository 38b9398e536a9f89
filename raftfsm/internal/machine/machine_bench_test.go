package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// applying is a state machine with jobs that are due every second.
type applying struct {
	b     *testing.B
	f     *applier
	index uint64
	now   int64
	jobs  int
	held  []command.Assignment
}

func newApplying(b *testing.B, jobs int) *applying {
	a := &applying{b: b, jobs: jobs, now: 1_000_000_000_000}
	a.f = newApplier(b, memoryStore(b), func(e *command.Effects) { a.held = append(a.held, e.Assigned...) })
	a.apply(&command.Command{Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: int64(jobs), Handlers: []string{"h"}}}},
		&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	a.each(func(job string) *command.Command {
		def := &store.Definition{Schedule: "@every 1s", Handler: "h", Retry: &store.Retry{MaxAttempts: 3, Initial: 1e9, Multiplier: 2, Max: 60e9}}
		return &command.Command{Body: &command.Command_Put{Put: &command.Put{Job: job, NextDue: a.now + 1e9, Definition: def}}}
	})
	return a
}

// each applies one command per job, 500 in an entry.
func (a *applying) each(make func(job string) *command.Command) {
	var batch []*command.Command
	for i := range a.jobs {
		batch = append(batch, make(fmt.Sprintf("job-%05d", i)))
		if len(batch) == 500 || i == a.jobs-1 {
			a.apply(batch...)
			batch = batch[:0]
		}
	}
}

func (a *applying) apply(cmds ...*command.Command) {
	for _, c := range cmds {
		c.Now = a.now
	}
	data, err := command.Encode(&command.Batch{Commands: cmds})
	if err != nil {
		a.b.Fatal(err)
	}
	a.index++
	res, err := a.f.apply(logEntry{a.index, data})
	if err != nil {
		a.b.Fatal(err)
	}
	for i, r := range res[0] {
		if r.Code != command.Code_CODE_OK {
			a.b.Fatalf("%v: %v", cmds[i], r)
		}
	}
}

// round fires every job once and ends what was started.
func (a *applying) round() {
	due := a.now + 1e9
	a.now = due
	a.held = a.held[:0]
	a.each(func(job string) *command.Command {
		f := &command.Fire{Job: job, Generation: a.gen(job), Version: 1, ExpectDue: due, NextDue: due + 1e9, Runs: []*command.Run{{Due: due, StartAt: due}}}
		return &command.Command{Body: &command.Command_Fire{Fire: f}}
	})
	held, i := a.held, 0
	if len(held) != a.jobs {
		a.b.Fatalf("%d assigned", len(held))
	}
	a.each(func(string) *command.Command {
		h := held[i]
		i++
		return &command.Command{Body: &command.Command_Finish{Finish: &command.Finish{
			Job: h.Job, Execution: h.Exec, Token: h.Execution.Token, Started: due, Ended: due + 1e6, Status: store.Status_STATUS_SUCCEEDED,
		}}}
	})
}

var benchGens = map[string]uint64{}

func (a *applying) gen(job string) uint64 {
	if g := benchGens[job]; g != 0 {
		return g
	}
	_ = a.f.st.View(func(r *store.Reader) error {
		rec, err := r.Job(job)
		benchGens[job] = rec.GetGeneration()
		return err
	})
	return benchGens[job]
}

// BenchmarkApply: what the log costs a node for one execution, from the fire to the
// end, without disk and consensus.
func BenchmarkApply(b *testing.B) {
	const jobs = 10_000
	clear(benchGens)
	a := newApplying(b, jobs)
	a.round() // what was made once
	b.ReportAllocs()
	b.ResetTimer()
	n := 0
	for ; n < b.N; n += jobs {
		a.round()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(n), "ns/execution")
}
