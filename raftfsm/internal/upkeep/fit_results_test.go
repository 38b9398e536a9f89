package upkeep

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

func TestFitResults(t *testing.T) {
	const room = 100 << 20
	readings := [...]*Reading{
		{Room: room, state: space.State{Bytes: room / 5}},
		{Room: room, state: space.State{Bytes: room / 3, Unfinished: 20_000}, refuses: true},
		{Room: room, state: space.State{Bytes: room / 2}, refuses: true},
		{Room: room, state: space.State{Bytes: room / 4 * 3}, IsFull: true},
	}
	const failed, succeeded = store.Status_STATUS_FAILED, store.Status_STATUS_SUCCEEDED
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.commit(t, func(tx *store.Tx) error {
			const triggered = store.Origin_ORIGIN_TRIGGER
			return errors.Join(tx.PutPayload("job", "large", make([]byte, 10_000)),
				tx.PutExecution("job", "large", &store.Execution{Origin: triggered}),
				tx.PutExecution("job", "item", &store.Execution{Origin: triggered}),
				tx.PutExecution("job", "scheduled", &store.Execution{Origin: store.Origin_ORIGIN_SCHEDULE}),
				tx.PutExecution("job", "canceled", &store.Execution{Origin: triggered, Cancel: true}))
		})
		long := "x" + strings.Repeat("ü", 100) // the cut falls within a letter
		for _, c := range []struct {
			result *command.Finish
			want   string // for each of the readings
		}{
			{&command.Finish{Execution: "item", Status: succeeded, Output: make([]byte, 512)}, "whole whole whole whole"},
			{&command.Finish{Execution: "item", Status: succeeded, Output: make([]byte, 513)}, "whole whole later later"},
			{&command.Finish{Execution: "large", Status: succeeded, Output: make([]byte, 10_000)}, "whole whole whole whole"},
			{&command.Finish{Execution: "scheduled", Status: succeeded, Output: make([]byte, 513)}, "whole whole whole later"},
			{&command.Finish{Execution: "item", Status: failed, Error: long, Stack: "stack"}, "whole cut cut later"},
			{&command.Finish{Execution: "item", Status: store.Status_STATUS_TIMED_OUT, Error: long}, "whole cut cut later"},
			{&command.Finish{Execution: "large", Status: failed, Error: long, Output: []byte("x")}, "whole cut cut cut"},
			{&command.Finish{Execution: "canceled", Status: failed, Error: "short"}, "whole whole whole whole"},
		} {
			c.result.Job = "job"
			var got []string
			for _, r := range readings {
				f.last.Store(r)
				sent := proto.CloneOf(c.result)
				now, later := f.FitResults([]*command.Command{finish(sent)})
				got = append(got, fateOf(c.result, now))
				if len(now)+len(later) != 1 || !proto.Equal(sent, c.result) || (len(later) > 0 && !f.HoldsResults()) {
					t.Errorf("%v became %v now and %v later", sent, now, later)
				}
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s, %v, with an output of %d bytes: %v, want %s", c.result.Execution, c.result.Status, len(c.result.Output), got, c.want)
			}
		}
	})
}

func TestSuccessKeepsItsLogUntilTheDiskIsFull(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		const room = 100 << 20
		for _, isFull := range []bool{false, true} {
			f.last.Store(&Reading{Room: room, state: space.State{Bytes: room / 2}, refuses: true, IsFull: isFull})
			now, _ := f.FitResults([]*command.Command{finish(&command.Finish{Status: store.Status_STATUS_SUCCEEDED, Log: []byte("line")})})
			if hasLog := now[0].GetFinish().Log != nil; hasLog == isFull {
				t.Errorf("full: %v, with its log: %v", isFull, hasLog)
			}
		}
	})
}

func fateOf(result *command.Finish, now []*command.Command) string {
	if len(now) == 0 {
		return "later"
	}
	switch got := now[0].GetFinish(); {
	case got.Error == result.Error && got.Stack == result.Stack && len(got.Output) == len(result.Output):
		return "whole"
	case got.Error == result.Error[:shortErrorBytes-1]+shortErrorMark && got.Stack == "" && got.Output == nil && got.ShortHistory:
		return "cut"
	}
	return now[0].String()
}

func TestFitResultsLeavesOtherCommandsAlone(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.last.Store(&Reading{IsFull: true})
		other := checkpoint("job")
		if now, later := f.FitResults([]*command.Command{other}); len(now) != 1 || now[0] != other || len(later) != 0 {
			t.Errorf("%v now and %v later", now, later)
		}
	})
}

func TestShortErrorIsMarkedOnlyIfDetailsAreLost(t *testing.T) {
	for name, c := range map[string]struct{ result, want *command.Finish }{
		"no details": {&command.Finish{Error: "e"}, &command.Finish{Error: "e"}},
		"a stack":    {&command.Finish{Error: "e", Stack: "s"}, &command.Finish{Error: "e" + shortErrorMark}},
		"a log":      {&command.Finish{Error: "e", Log: []byte("l")}, &command.Finish{Error: "e" + shortErrorMark}},
		"no error":   {&command.Finish{Log: []byte("l"), Output: []byte("o")}, &command.Finish{Output: []byte("o")}},
	} {
		if got := withoutDetails(finish(c.result)).GetFinish(); !proto.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
