package tally

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store"
)

// giveKinds makes steps until the table is complete, in a state without executions. It returns their number.
func (f *fixture) giveKinds(limit Limit) (steps int) {
	f.t.Helper()
	for ; steps < 100; steps++ {
		progress, err := f.BeginStep(limit)
		f.must(err)
		if progress == nil {
			return steps
		}
		progress.Complete = progress.JobsDone
		f.must(f.EndStep(progress))
		f.endEntry()
	}
	f.t.Fatal("the steps do not end")
	return steps
}

func (f *fixture) job(id string) *store.Job {
	f.t.Helper()
	job, err := f.Tx.Job(id)
	f.must(err)
	return job
}

// TestCountsOfJobsEqualARecount: whatever the size of the steps, they count each job under its kind, and change
// nothing else in its record.
func TestCountsOfJobsEqualARecount(t *testing.T) {
	f, rnd := newFixture(t), testseed.Rand(t)
	jobs, want := map[string]*store.Job{}, map[string]uint64{}
	for i := range 60 {
		id, def := fmt.Sprint("job-", i), handler(fmt.Sprint("handler-", rnd.IntN(5)))
		def.Payload = make([]byte, rnd.IntN(100))
		jobs[id] = &store.Job{Version: 1, Definition: def}
		want[def.Handler]++
		f.must(f.Tx.PutJob(id, jobs[id]))
	}
	f.completeQueryIndex()
	f.giveKinds(Limit{Records: 1 + rnd.IntN(10), Bytes: 1 + rnd.IntN(500)})
	got := map[string]uint64{}
	for _, kind := range f.table().List {
		counts, err := f.Tx.KindCounts(kind.Number)
		f.must(err)
		got[kind.Name] = counts[store.TallyJobs]
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the counts are %v, want %v", got, want)
	}
	for id, job := range jobs {
		job.Kind = f.numberFor(job.Definition)
		if got := f.job(id); !proto.Equal(got, job) {
			t.Errorf("%s is %v, want %v", id, got, job)
		}
	}
}

func TestStepsOfKindsKeepTheirLimit(t *testing.T) {
	job := &store.Job{Version: 1, Definition: handler("h")}
	for _, limit := range []Limit{{Records: 2, Bytes: noLimit.Bytes}, {Records: noLimit.Records, Bytes: 2 * job.SizeVT()}} {
		f := newFixture(t)
		for i := range 6 {
			f.must(f.Tx.PutJob(fmt.Sprint(i), job))
		}
		f.completeQueryIndex()
		if steps := f.giveKinds(limit); steps != 3 || f.table().NextJob != "" {
			t.Errorf("%+v: %d steps, want 3; the table is %v", limit, steps, f.table())
		}
	}
}

func TestKindsWaitForTheQueryIndex(t *testing.T) {
	if steps := newFixture(t).giveKinds(noLimit); steps != 0 {
		t.Errorf("%d steps were made", steps)
	}
}

func TestStepsForExecutionsReadNoJob(t *testing.T) {
	f := newFixture(t)
	f.must(f.Tx.PutJob("j", &store.Job{Definition: handler("h")}))
	f.must(f.Tx.PutKinds(&store.Kinds{JobsDone: true}))
	f.completeQueryIndex()
	if steps := f.giveKinds(noLimit); steps != 1 || f.job("j").Kind != NoKind {
		t.Errorf("after %d steps, the job is %v", steps, f.job("j"))
	}
}

func TestKindsOfUnusualJobs(t *testing.T) {
	f := newFixture(t)
	f.must(f.Tx.PutJob("deleted", &store.Job{Version: 3, Deleted: true}))
	f.must(f.Tx.PutVersion("deleted", 2, &store.Version{Definition: handler("last")}))
	f.must(f.Tx.PutJob("deleted-without-versions", &store.Job{Version: 3, Deleted: true}))
	f.must(f.Tx.PutJob("edited-meanwhile", &store.Job{Kind: store.OtherKind, Definition: handler("h")}))
	full := &store.Job{Definition: &store.Definition{Handler: "h", Payload: make([]byte, store.MaxRecord)}}
	full.Definition.Payload = full.Definition.Payload[full.SizeVT()-store.MaxRecord:]
	for f.Tx.PutJob("full", full) != nil { // until it fits, with no byte to spare
		full.Definition.Payload = full.Definition.Payload[1:]
	}
	f.must(f.Tx.PutJob("ordinary", &store.Job{Definition: handler("h")}))
	f.completeQueryIndex()
	shared := f.job("ordinary")
	f.giveKinds(noLimit)
	f.wantNames(`["last" "h"]`)
	for id, want := range map[string]uint32{
		"deleted": 1, "deleted-without-versions": NoKind, "edited-meanwhile": store.OtherKind, "full": NoKind, "ordinary": 2,
	} {
		if got := f.job(id).Kind; got != want {
			t.Errorf("%s has the kind %d, want %d", id, got, want)
		}
	}
	if shared.Kind != NoKind {
		t.Error("the step has changed a record that others read")
	}
}
