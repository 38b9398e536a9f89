package store

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

// goldenSteps is a checkpoint of format 1. Sleeping executions keep such data for years: never change it.
const goldenSteps = "0a160a0663686172676510e8071a097b226964223a20377d" + "0a150a0b636f6f6c696e67206f666610d00f20b8172801"

func stepsCheckpoint(t testing.TB, format uint32, hexData string) *Checkpoint {
	data, err := hex.DecodeString(hexData)
	if err != nil {
		t.Fatal(err)
	}
	return &Checkpoint{Format: format, Data: data}
}

func TestGoldenSteps(t *testing.T) {
	want := &Steps{List: []*Step{{Name: "charge", At: 1000, Result: []byte(`{"id": 7}`)}, {Name: "cooling off", At: 2000, Until: 3000, Over: true}}}
	if got, err := StepsOf(stepsCheckpoint(t, 1, goldenSteps)); err != nil || !proto.Equal(got, want) {
		t.Errorf("the steps are %v (%v)", got, err)
	}
	if data, _ := proto.Marshal(want); hex.EncodeToString(data) != goldenSteps {
		t.Errorf("the steps are written as %x", data)
	}
}

func TestStepsOfOtherCheckpoints(t *testing.T) {
	for _, c := range []*Checkpoint{nil, stepsCheckpoint(t, FormatOpaque, goldenSteps)} {
		if steps, err := StepsOf(c); err != nil || len(steps.List) > 0 {
			t.Errorf("%v has the steps %v (%v)", c, steps, err)
		}
	}
	if _, err := StepsOf(stepsCheckpoint(t, 2, goldenSteps)); err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("a newer format: %v", err)
	}
	for name, data := range map[string]string{"cut": goldenSteps[:20], "twice": goldenSteps + goldenSteps, "unnamed": "0a00"} {
		if _, err := StepsOf(stepsCheckpoint(t, FormatSteps, data)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Steps that can be read have names of their own, and lose nothing when they are written again.
func FuzzStepsOf(f *testing.F) {
	f.Add(stepsCheckpoint(f, FormatSteps, goldenSteps).Data)
	f.Add(stepsCheckpoint(f, FormatSteps, "0a050a01617801"+"7802").Data) // with fields of a later release
	changes, _ := EncodeStepChanges([]*StepChange{{Step: &Step{Name: "a"}}, {Step: &Step{Name: "b"}}, {Step: &Step{Name: "a"}, KeepsPlace: true}})
	f.Add(changes)
	f.Fuzz(func(t *testing.T, data []byte) {
		steps, err := StepsOf(&Checkpoint{Format: FormatSteps, Data: data})
		if err != nil {
			return
		}
		names := map[string]bool{"": true}
		for _, step := range steps.List {
			names[step.Name] = true
		}
		written, _ := proto.Marshal(steps)
		again, err := StepsOf(&Checkpoint{Format: FormatSteps, Data: written})
		if err != nil || !proto.Equal(steps, again) || len(names) != len(steps.List)+1 {
			t.Errorf("%v is read again as %v (%v)", steps, again, err)
		}
	})
}

func TestAppendedStepsKeepTheirOrder(t *testing.T) {
	data, err := EncodeSteps(&Steps{List: []*Step{{Name: "sleep"}, FailedStep("again", 1, &StepError{Handled: true}), FailedStep("card", 2, &StepError{})}})
	if err != nil {
		t.Fatal(err)
	}
	changes, err := EncodeStepChanges([]*StepChange{
		{Step: FailedStep("card", 2, &StepError{Handled: true}), KeepsPlace: true}, {Step: &Step{Name: "again"}},
		{Step: FailedStep("wallet", 3, &StepError{})}, {Step: &Step{Name: "sleep", Over: true}, KeepsPlace: true},
		{Step: &Step{Name: "again", At: 4}, KeepsPlace: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	got, err := StepsOf(&Checkpoint{Format: FormatSteps, Data: append(data, changes...)})
	want := &Steps{
		List:      []*Step{{Name: "sleep", Over: true}, FailedStep("card", 2, &StepError{Handled: true}), {Name: "again", At: 4}},
		Unhandled: []*Step{FailedStep("wallet", 3, &StepError{})}, OwnFailure: &OwnFailure{},
	}
	if err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v (%v)", got, err)
	}
}

// A release that stores no errors reads only List, and takes a result that is empty or JSON for a success.
func TestFailedStepsInAnOlderRelease(t *testing.T) {
	data, err := EncodeSteps(&Steps{List: []*Step{
		FailedStep("card", 1, &StepError{Attempt: 1, Handled: true}), FailedStep("wallet", 2, &StepError{Attempt: 1}),
	}})
	if err != nil {
		t.Fatal(err)
	}
	old, err := StepsOf(&Checkpoint{Format: FormatSteps, Data: data})
	if err != nil || len(old.List) != 1 || len(old.List[0].Result) == 0 || json.Valid(old.List[0].Result) {
		t.Fatalf("it reads %v (%v)", old, err)
	}
	old.List = append(old.List, &Step{Name: "wallet", Result: []byte("1")})
	if data, err = proto.Marshal(old); err != nil {
		t.Fatal(err)
	}
	steps, err := StepsToContinue(&Checkpoint{Format: FormatSteps, Data: data}, LastRedrive{})
	if err != nil || !proto.Equal(steps, &Steps{List: old.List, OwnFailure: &OwnFailure{}}) {
		t.Errorf("after it has finished the step: %v (%v)", steps, err)
	}
}

func TestLossOnStandbyHidesNoSleep(t *testing.T) {
	x := &Execution{Attempts: 1, History: []*Attempt{{Number: 1, SleepUntil: 7}, {Number: 2, LostOnStandby: true}}}
	if got := WokenFrom(x); got != 7 {
		t.Errorf("it has woken from %d", got)
	}
}
