package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// ranBatches notes that four items of one group have succeeded, in two calls that begin at 10 and 20 minutes.
func ranBatches(w *world) {
	w.batchJobs = []batchJob{{panics: true, Job: chronos.Job{
		ID: sharedJob, Batch: chronos.Batch{Size: 2}, Retry: chronos.Retry{MaxAttempts: 1},
		Concurrency: chronos.Concurrency{Rate: 1, Per: 10 * time.Minute},
	}}}
	noted := &w.log.batches
	noted.records = map[string][]chronos.Execution{}
	for i := range 4 {
		it, token := w.log.newBatchItem(sharedJob, "a"), uint64(i+1)
		it.storedPos = 1
		if i%2 == 0 {
			start := int64(time.Duration(1+i/2) * 10 * time.Minute)
			noted.calls = append(noted.calls, &batchCall{attempt: &attempt{proc: &proc{}, job: sharedJob, token: token, start: start}})
		}
		c := noted.calls[i/2]
		c.items = append(c.items, &callItem{name: it.name, group: it.group, exec: it.name, token: token, verdict: itemSucceeded})
		noted.records[sharedJob] = append(noted.records[sharedJob], chronos.Execution{
			ID: it.name, Job: sharedJob, Key: it.name, Status: chronos.StatusSucceeded, FencingToken: token, EndedAt: time.Unix(0, c.start+1),
		})
	}
}

// What is in order passes, and each mistake with the calls of a BatchQueue is seen for what it is.
func TestCheckerBatches(t *testing.T) {
	type story struct {
		job     *batchJob
		log     *log
		calls   []*batchCall
		records []chronos.Execution
	}
	failFirst := func(s story, v verdict) { s.records[0].Status, s.calls[0].items[0].verdict = chronos.StatusFailed, v }
	failAfterHalving := func(s story) { // the second call is the last of its first item
		s.job.panics, s.calls[1].items[0].verdict = false, besidePoison
		s.records[2].Status, s.records[2].Attempt = chronos.StatusFailed, 2
	}
	for _, c := range []struct {
		name, want string
		change     func(story)
	}{
		{"nothing", "", func(story) {}},
		{"the poisonous item fails", "", func(s story) { failFirst(s, isPoisonItself) }},
		{"its neighbor fails", "poison", func(s story) { failFirst(s, besidePoison) }},
		{"its neighbor fails while others succeed", "poison", failAfterHalving},
		{"its neighbor fails while nothing succeeds", "", func(s story) {
			failAfterHalving(s)
			s.records[0].EndedAt, s.records[1].EndedAt = time.Time{}, time.Time{}
		}},
		{"an attempt is left", "retry", func(s story) { failFirst(s, inOutage); s.job.Retry.MaxAttempts++ }},
		{"an item has no record", "lost", func(s story) { s.log.newBatchItem(sharedJob, "").storedPos = 1 }},
		{"a failure counts as a success", "lost", func(s story) { s.calls[0].items[0].verdict = itemFailed }},
		{"an item is canceled unasked", "lost", func(s story) { s.records[0].Status = chronos.StatusCanceled }},
		{"a call is canceled unasked", "cancel", func(s story) { s.calls[0].cancelCause = chronos.ErrCanceled.Error() }},
		{"a key has two records", "twice", func(s story) { s.log.batches.records[sharedJob] = append(s.records, s.records[0]) }},
		{"a call is too large", "size", func(s story) { s.job.Batch.Size-- }},
		{"a call has an item twice", "double", func(s story) { s.calls[0].items[1] = s.calls[0].items[0] }},
		{"a digest has two groups", "group", func(s story) { s.job.Batch.ByGroup, s.calls[0].items[1].group = true, "b" }},
		{"a call has another order", "order", func(s story) { slices.Reverse(s.calls[0].items) }},
		{"an earlier item is unfinished", "order", func(s story) { s.records[0].EndedAt = time.Unix(0, s.calls[1].start+1) }},
		{"a call comes too soon", "rate", func(s story) { s.job.Concurrency.Per *= 2 }},
	} {
		found := fixture(func(w *world, _ *jobDump) {
			ranBatches(w)
			c.change(story{&w.batchJobs[0], w.log, w.log.batches.calls, w.log.batches.records[sharedJob]})
		})
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) == 0 || found[0].kind != c.want) {
			t.Errorf("%s: want %q, found %+v", c.name, c.want, found)
		}
	}
}

// A call that begins beside another is seen if they share a group, or exceed Parallel or Limit.
func TestCheckerLiveBatches(t *testing.T) {
	for want, second := range map[string]struct {
		group           string
		parallel, limit int
	}{"": {"b", 2, 2}, "group": {"a", 2, 2}, "parallel": {"b", 1, 2}, "key": {"b", 2, 1}} {
		l, p := newLog(), &proc{}
		job := batchJob{Job: chronos.Job{Parallel: second.parallel, Concurrency: chronos.Concurrency{Limit: second.limit}}}
		for _, it := range []*callItem{{exec: "first", group: "a"}, {exec: "second", group: second.group}} {
			l.beginBatchCall(job, &batchCall{&attempt{proc: p, ctx: t.Context()}, []*callItem{it}})
		}
		if found := l.violations; want == "" && len(found) > 0 || want != "" && (len(found) != 1 || found[0].kind != want) {
			t.Errorf("want %q, found %+v", want, found)
		}
	}
}
