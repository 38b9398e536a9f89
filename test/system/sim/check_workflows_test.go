package sim

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// ranWaiter notes that each signal of a waiter was accepted, and that two attempts have got it.
func ranWaiter(w *world) {
	f := &w.log.workflows
	waiter := chronos.Execution{ID: "waiter", Job: waiterJob, Key: "waiter-0", Status: chronos.StatusSucceeded}
	f.records = append(f.records, waiter)
	for _, ref := range w.signalsOf(waiter.Key) {
		f.sent[ref] = []*call{{id: "sender", beginPos: 5, endPos: 6}}
		result := waitResult{exec: waiter.ID, workflow: ref.workflow, signal: ref.signal, value: "sender", at: int64(time.Hour)}
		f.received = append(f.received, result, result)
	}
}

// ranFamily notes that all children of a parent have succeeded, and that two attempts have counted them.
func ranFamily(t *testing.T, w *world) {
	f := &w.log.workflows
	parent := chronos.Execution{ID: "parent", Job: parentJob, Key: "parent-20", Status: chronos.StatusSucceeded}
	if !w.hasLongList(parent.Key) {
		t.Fatal("name a family with a long list, which has no grandchildren")
	}
	planned, _ := w.childrenOf(parent.Key)
	f.records = append(f.records, parent)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(planned))) {
		f.children[parent.ID] = append(f.children[parent.ID], name)
		f.records = append(f.records, chronos.Execution{
			ID: name, Job: childJob, Note: birth{name, parent.Key, 1}.String(), Status: chronos.StatusSucceeded, EndedAt: time.Unix(1, 0),
		})
	}
	result := waitResult{exec: parent.ID, workflow: parent.Key, at: int64(time.Hour), ended: chronos.Children{Succeeded: len(planned)}}
	f.counted = append(f.counted, result, result)
}

// What is in order passes, and each mistake with signals and children is seen for what it is.
func TestCheckerWorkflows(t *testing.T) {
	first := signalRef{"waiter-0", "first"}
	const child = 2 // among the records
	for _, c := range []struct {
		mistake, want string
		change        func(*workflowLog)
	}{
		{"none", "", func(*workflowLog) {}},
		{"the timeout wins, too", "signal", func(f *workflowLog) { f.received[0].value, f.received[1].value = timedOut, timedOut }},
		{"the timeout comes too soon", "early", func(f *workflowLog) {
			f.sent[first], f.began[first] = nil, int64(2*time.Hour)
			f.received[0].value, f.received[1].value = timedOut, timedOut
		}},
		{"a refused signal arrives", "signal", func(f *workflowLog) { f.sent[first][0].err = errors.New("refused") }},
		{"the second signal arrives", "signal", func(f *workflowLog) { f.sent[first] = append(f.sent[first], &call{beginPos: 3, endPos: 4}) }},
		{"a sender is refused without a timeout", "signal", func(f *workflowLog) {
			f.sent[first] = append(f.sent[first], &call{beginPos: 3, endPos: 4, err: chronos.ErrConflict})
		}},
		{"a later attempt has no signal", "attempts differ", func(f *workflowLog) { f.received[1].value = timedOut }},
		{"a later attempt has other counts", "attempts differ", func(f *workflowLog) { f.counted[1].ended.Failed++ }},
		{"a failure counts as a success", "count", func(f *workflowLog) {
			f.records[child].Status, f.records[child].Error = chronos.StatusFailed, errWork.Error()
		}},
		{"the parent wakes too soon", "early", func(f *workflowLog) { f.records[child].EndedAt = time.Unix(1e6, 0) }},
		{"a child is doubled", "twice", func(f *workflowLog) { f.records = append(f.records, f.records[child]) }},
		{"a child is missing", "lost", func(f *workflowLog) {
			f.records, f.children["parent"] = slices.Delete(f.records, child, child+1), f.children["parent"][1:]
		}},
		{"a waiter is canceled for no reason", "lost", func(f *workflowLog) { f.records[0].Status = chronos.StatusCanceled }},
		{"two lists are mixed", "children", func(f *workflowLog) { f.records[child].Note += "0" }},
	} {
		found := fixture(func(w *world, _ *jobDump) {
			ranWaiter(w)
			ranFamily(t, w)
			c.change(&w.log.workflows)
		})
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) == 0 || found[0].kind != c.want) {
			t.Errorf("%s: want %q, found %+v", c.mistake, c.want, found)
		}
	}
}
