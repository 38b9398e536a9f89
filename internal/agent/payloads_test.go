package agent

import (
	"errors"
	"testing"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// The state can change between an assignment and its start.
func TestPayloadAfterAChange(t *testing.T) {
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	tx := st.Begin()
	err = errors.Join(
		tx.PutJob("j", &store.Job{Version: 4, Definition: &store.Definition{Payload: []byte("new")}}),
		tx.PutVersion("j", 3, &store.Version{Definition: &store.Definition{Payload: []byte("old")}}),
		tx.PutExecution("j", "x", &store.Execution{Wait: store.Wait_WAIT_ASSIGNED, Token: 2}), tx.Commit())
	if err != nil {
		t.Fatal(err)
	}
	err = st.View(func(r *store.Reader) error {
		for version, want := range map[uint64]string{4: "new", 3: "old", 2: ""} {
			if got, err := readJobPayload(r, "j", version); string(got) != want || errors.Is(err, errOutdated) != (want == "") {
				t.Errorf("version %d: %q, %v", version, got, err)
			}
		}
		for token, isOutdated := range map[uint64]bool{1: true, 2: false} {
			_, err := readOwnPayload(r, &dispatch.Attempt{ID: store.JoinID("j", "x"), Token: token})
			if err == nil || errors.Is(err, errOutdated) != isOutdated {
				t.Errorf("a missing payload with token %d: %v", token, err)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestScheduleAfterAChange(t *testing.T) {
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	former, ofOtherRecord, erased, present := store.ScheduledKey(10, 2), store.ScheduledKey(10, 1), store.ScheduledKey(5, 2), store.ScheduledKey(20, 2)
	tx := st.Begin()
	tx.Applied().Level = raftfsm.Level9
	err = errors.Join(
		tx.PutGroupSchedule("j", "g", &store.GroupSchedule{State: &store.Schedule{Generation: 2}, LeftAfter: 10}),
		tx.PutExecution("j", former, &store.Execution{Group: "g", Due: 10}),
		tx.PutExecution("j", ofOtherRecord, &store.Execution{Group: "g", Due: 10}), // it never reads that record's payload
		tx.PutExecution("j", present, &store.Execution{Group: "g", Due: 20}), tx.Commit())
	if err != nil {
		t.Fatal(err)
	}
	for exec, want := range map[string]error{former: errOutdated, ofOtherRecord: nil, erased: nil, present: nil} {
		retry := &dispatch.Attempt{ID: store.JoinID("j", exec), Number: 2}
		if err := st.View(func(r *store.Reader) error { return checkSchedule(r, retry) }); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", exec, err, want)
		}
	}
}

// A payload that has come with its assignment needs no state. A run of a group reads its schedule anyway.
func TestPayloadOfAssignment(t *testing.T) {
	a := agentWithLoad(t, 1, 1)
	for origin, want := range map[store.Origin]string{store.Origin_ORIGIN_TRIGGER: "small", store.Origin_ORIGIN_SCHEDULE: ""} {
		at := &dispatch.Attempt{ID: store.JoinID("unknown", "x"), Tag: &attemptState{}}
		x := &store.Execution{HasPayload: true, Origin: origin, Group: "g"}
		a.arrangePayload(at, raftfsm.Assignment{Execution: x, Record: &store.Job{Definition: &store.Definition{}}, Payload: []byte("small")})
		if got, err := payloadmem.ClaimOf(at).Load(); string(got) != want || errors.Is(err, errOutdated) != (want == "") {
			t.Errorf("%v: got %q, %v", origin, got, err)
		}
	}
}
