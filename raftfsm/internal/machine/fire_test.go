package machine

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Records of due times that were missed by a clock which ran ahead are shortened or removed.
// Those of executions stand. The counts of the job are right, and each node has the same.
func TestTakeBack(t *testing.T) {
	s := newScenario(t, 1)
	sec := int64(1e9)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level3}}})
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Handlers: []string{"h"}, Capacity: 9}}})
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", NextDue: 100 * sec, Definition: &store.Definition{
		Schedule: "@every 10s", Handler: "h", Retry: &store.Retry{MaxAttempts: 1}, Overlap: store.Overlap_OVERLAP_ALLOW_ALL,
	}}}})
	fire := func(expect, next int64, runs []*command.Run, spans ...*command.Span) {
		t.Helper()
		rec, _ := s.state("j")
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Fire{Fire: &command.Fire{
			Job: "j", Generation: rec.Generation, Version: 1, ExpectDue: expect * sec, NextDue: next * sec, Runs: runs, Spans: spans,
		}}})[0]
		if res.Code != command.Code_CODE_OK {
			t.Fatalf("%v", res)
		}
	}
	missed := func(from, to int64, count uint64) *command.Span {
		return &command.Span{From: from * sec, To: to * sec, Count: count, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_CATCH_UP}
	}
	fire(100, 200, []*command.Run{{Due: 150 * sec, StartAt: 150 * sec}}, missed(100, 140, 5), missed(160, 190, 4))
	fire(200, 200, nil, &command.Span{From: 100 * sec, To: 120 * sec, Count: 3}, &command.Span{From: 150 * sec}, &command.Span{From: 160 * sec}, &command.Span{From: 170 * sec})
	fire(200, 130, nil)
	fire(130, 140, []*command.Run{{Due: 130 * sec, StartAt: 130 * sec}})

	var got []string
	err := s.f.st.View(func(r *store.Reader) error {
		return r.Executions("j", "", func(_ string, x *store.Execution) (bool, error) {
			got = append(got, fmt.Sprintf("%d-%d=%d %s", x.Due/sec, x.RangeTo/sec, x.RangeCount, strings.TrimPrefix(x.Status.String(), "STATUS_")))
			return true, nil
		})
	})
	if want := "[100-120=3 MISSED 130-0=0 PENDING 150-0=0 PENDING]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v (%v), want %s", got, err, want)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
	want := dump(t, s.f.st)
	sameState(t, "replay", want, dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(1, 1)))))
	sameState(t, "restarts", want, dump(t, replayRestarting(t, memoryStore(t), s.logs)))
}

// A Fire is refused if the job is not as the planner has read it, also where the version and the due time agree.
func TestFireFromAnOlderReadIsStale(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	b.makeDue(b.now)
	run := []*command.Run{{Due: b.now, StartAt: b.now}}
	wantStale := func(name string, change func(*command.Fire)) {
		c := b.fireCommand(&command.Fire{Runs: run, NextDue: b.now + second})
		change(c.GetFire())
		if res := b.commit(c)[0]; res.Code != command.Code_CODE_STALE {
			t.Errorf("%s: %v", name, res)
		}
	}
	wantStale("another job with this ID", func(f *command.Fire) { f.Generation-- })
	wantStale("a run was withdrawn since", func(f *command.Fire) { f.BaseWithdrawn++ })
	b.makeDue(never)
	wantStale("a run of a job that is not due", func(*command.Fire) {})
	wantStale("nothing for a job that is not due", func(f *command.Fire) { f.Runs, f.NextDue = nil, never })
}

// Due times that do not run share a record only if they have the same status and reason.
func TestWhichRangesShareARecord(t *testing.T) {
	t.Parallel()
	const missed, skipped = store.Status_STATUS_MISSED, store.Status_STATUS_SKIPPED
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	b.makeDue(second)
	for i, step := range []struct {
		status  store.Status
		count   uint64
		records uint64
	}{{missed, 1, 1}, {missed, 1, 1}, {skipped, 1, 2}, {skipped, 0, 2}} {
		due := int64(i+1) * second
		b.commit(b.fireCommand(&command.Fire{NextDue: due + second, Spans: []*command.Span{{From: due, To: due, Count: step.count, Status: step.status}}}))
		if _, st := b.state("j"); st.Rows != step.records || st.LastDue != min(due, 3*second) {
			t.Errorf("after range %d, there are %d records, up to %d", i, st.Rows, st.LastDue)
		}
	}
}
