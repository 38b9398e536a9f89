package story

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func sample() *JobOutcome {
	run := &Run{Calls: []Call{{Attempt: 1, Payload: "a", Effects: []string{"work"}}}, Record: Record{Status: chronos.StatusSucceeded}}
	return &JobOutcome{Runs: map[RunID]*Run{"x": run}, Answers: []Answer{{Action: Pause}}, States: map[string]State{"": {Paused: true}}}
}

func TestEachChangeDiffersInBothDirections(t *testing.T) {
	for want, change := range map[string]func(*JobOutcome, *Run){
		`x, call 1 is gone: {Attempt: 1, Payload: "a", Effects: ["work"]}`: func(_ *JobOutcome, x *Run) { x.Calls = nil },

		`x, call 2 is new: {Attempt: 2}`:           func(_ *JobOutcome, x *Run) { x.Calls = append(x.Calls, Call{Attempt: 2}) },
		`x, call 1: Payload was "a", is "b"`:       func(_ *JobOutcome, x *Run) { x.Calls[0].Payload = "b" },
		`x, call 1: Began was 0s, is 1ms`:          func(_ *JobOutcome, x *Run) { x.Calls[0].Began = time.Millisecond },
		`x, call 1: Effects was ["work"], is []`:   func(_ *JobOutcome, x *Run) { x.Calls[0].Effects = nil },
		`x, redrive 1 is new: {Error: "conflict"}`: func(_ *JobOutcome, x *Run) { x.Redrives = []Answer{{Error: Conflict}} },
		`x, record is gone: {Status: "succeeded"}`: func(_ *JobOutcome, x *Run) { x.Record = Record{} },
		`y, record is new: {Status: "succeeded"}`:  func(o *JobOutcome, x *Run) { o.Runs["y"] = &Run{Record: x.Record} },
		`answer 1: Error was "", is "conflict"`:    func(o *JobOutcome, _ *Run) { o.Answers[0].Error = Conflict },
		`state of ann is new: {Paused: true}`:      func(o *JobOutcome, _ *Run) { o.States["ann"] = State{Paused: true} },
	} {
		changed := sample()
		change(changed, changed.Runs["x"])
		forth := Case{Was: sample(), Is: changed}.Differences()
		if len(forth) != 1 || forth[0].String() != want {
			t.Fatalf("got %v, want %s", forth, want)
		}
		back := Case{Was: changed, Is: sample()}.Differences()
		if !reflect.DeepEqual(back, []Difference{{forth[0].Subject, forth[0].Is, forth[0].Was}}) {
			t.Errorf("the reverse of %s is %v", want, back)
		}
	}
}

func TestReconcileHidesOnlyWhatItWrites(t *testing.T) {
	var cases []Case
	for seed := range uint64(4) {
		cases = append(cases, Case{Story: Story{Seed: seed}, Was: sample(), Is: sample()})
	}
	cases[1].Is.Runs["x"].Calls[0].Payload = "b"
	cases[2].Is.Runs["x"].Calls[0].Payload = "b"
	cases[2].Is.Runs["x"].Calls[0].Effects = nil
	cases[3].Is.Runs["x"].Calls[0].Payload = "c"
	met := Reconcile(cases, func(c Case) { c.Was.Runs["x"].Calls[0].Payload = "b" })
	if !slices.Equal(met, []uint64{1, 2}) {
		t.Errorf("met in the stories %v", met)
	}
	for seed, want := range []bool{false, true, false, false} {
		if cases[seed].Agrees() != want {
			t.Errorf("story %d has the differences %v", seed, cases[seed].Differences())
		}
	}
}

func TestClassIgnoresWording(t *testing.T) {
	for want, err := range map[Class]error{
		"":                 nil,
		Conflict:           fmt.Errorf("any words: %w", chronos.ErrConflict),
		"other":            errors.New(chronos.ErrConflict.Error()),
		"broken, conflict": errors.Join(chronos.ErrConflict, errBroken),
	} {
		if got := classOf(err); got != want {
			t.Errorf("%v has the class %q, want %q", err, got, want)
		}
	}
}
