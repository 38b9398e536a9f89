package browsertest

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestPagesTellCallsFromItems(t *testing.T) {
	d := newDesk(t)
	batch := chronos.Batch{Size: 50, Wait: time.Hour, ByGroup: true}
	_, err := d.s.Put(t.Context(), chronos.Job{ID: "digest", Handler: "digest", Parallel: 2, Batch: batch})
	d.must(err)
	item := chronos.TriggerRequest{Group: "ann", Payload: []byte("1")}
	items, err := d.s.TriggerAll(t.Context(), "digest", []chronos.TriggerRequest{item, item})
	d.must(err)

	d.visit(executionPage(items[1].ID))
	d.has(".head", "waiting for its batch to fill")
	d.has("#story", "Its call is due, unless the batch is full before")
	const want = "waiting for a slot or its rate | in a call of 50 items; the call was halved, so this failure did not count"
	if got := d.says(`status.statusText({ status: 'pending', waiting: 'batch', call_waiting: 'key' }) + ' | ' + status.callText({ call_size: 50, spared: true })`); got != want {
		t.Errorf("the texts are %q", got)
	}
	d.visit("jobs/digest")
	d.has("main", "up to 50 items of one group in a call")
	d.has("main", "at most 2 calls at once")

	d.visit("edit/digest")
	d.fill("timeout", "5m")
	d.save()
	if job := d.job("digest"); job.Batch != batch || job.Timeout != 5*time.Minute {
		t.Errorf("after an edit, the job is %+v", job)
	}
}
