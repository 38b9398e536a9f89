package agent

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
)

func TestBatchesAreBoundedInBytes(t *testing.T) {
	for name, c := range map[string]struct{ output, jobs, jobBytes, want int }{
		"small": {10, 20, 10, 20}, "outputs": {dataMax, 1, 0, 8}, "large jobs": {0, 20, dataMax, 8}, "two large jobs": {0, 2, dataMax, 20},
	} {
		r, output := newResults(&Agent{}), make([]byte, c.output)
		for i := range 20 {
			job := fmt.Sprint(i % c.jobs)
			r.noteJob(job, &attemptState{jobBytes: c.jobBytes})
			r.addResult(&raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: &raftfsm.Finish{Job: job, Output: output}}}, 0)
		}
		if n := len(r.nextBatch()); n != c.want || int(r.bytes.Load()) != (20-n)*c.output {
			t.Errorf("%s: the batch has %d results, and %d bytes are left", name, n, r.bytes.Load())
		}
	}
}

func TestStartsWaitWhileOutputsPileUp(t *testing.T) {
	a := &Agent{node: &raftfsm.Node{}}
	a.results = newResults(a)
	finish := &raftfsm.Finish{Output: make([]byte, dataMax)}
	for range resultBytesMax/dataMax + 1 {
		a.results.addResult(&raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: finish}}, 0)
	}
	before := a.delaysStarts()
	a.results.nextBatch()
	if !before || a.delaysStarts() {
		t.Errorf("starts wait before a commit: %t, and after it: %t", before, a.delaysStarts())
	}
}

func TestFewLargeJobsPassACrowd(t *testing.T) {
	r := newResults(&Agent{})
	for i := range splitMin + 100 {
		job := fmt.Sprint(i)
		r.noteJob(job, &attemptState{jobBytes: dataMax})
		r.addResult(&raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: &raftfsm.Finish{Job: job}}}, uint32(i/splitMin))
	}
	if n := len(r.nextBatch()); n != 2*batchBytesMax/dataMax {
		t.Errorf("the batch has %d results", n)
	}
}

func TestEndedAttemptsLeaveTheListsOfProgress(t *testing.T) {
	running := &dispatch.Attempt{Tag: &attemptState{}}
	list := appendRunning(nil, running)
	for range 1_000 {
		state := &attemptState{}
		list = appendRunning(list, &dispatch.Attempt{Tag: state})
		state.log.closeAndRead()
	}
	if len(list) > 10 || list[0] != running {
		t.Errorf("%d attempts are listed, the running one first: %t", len(list), list[0] == running)
	}
}
