package history

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestSizeCapFreesWhatIsAskedFor(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		sizes := make([]int64, 1+chance.IntN(6))
		var sum, freed int64
		for i := range sizes {
			sizes[i] = chance.Int64N(1 << chance.IntN(12))
			sum += sizes[i]
		}
		want := chance.Int64N(2*sum + 1)
		line := sizeCap(sizes, want)
		for _, size := range sizes {
			freed += max(size-line, 0)
		}
		if freed < min(want, sum) || freed >= min(want, sum)+int64(len(sizes)) {
			t.Fatalf("cutting %d to %d frees %d, want %d", sizes, line, freed, want)
		}
	}
}

func TestRepairOfFailuresSparesExpiredWork(t *testing.T) {
	for _, expires := range []int64{0, 1} {
		u, err := usageBesideLedger(nil, "code", &store.Job{Definition: &store.Definition{Expires: expires}}, &store.Schedule{})
		u.Parts[Failed] = 1
		if _, repair := u.Describe(); err != nil || strings.Contains(repair, "past Job.Expires") != (expires > 0) {
			t.Errorf("with Expires %d, the repair is %q: %v", expires, repair, err)
		}
	}
}

func TestOldEventsAreHistory(t *testing.T) {
	state, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	const now = int64(time.Hour)
	tx := state.Begin()
	for i, age := range []time.Duration{3 * time.Minute, 2 * time.Minute, 2 * time.Second, 0} {
		var w store.EventWriter
		w.Add(&store.Event{At: now - int64(age), Job: "job"})
		err = errors.Join(err, tx.PutEvents(uint64(i+1), &store.Events{Count: 1, List: w.List}))
	}
	var found *Survey
	err = errors.Join(err, tx.Commit(), state.View(func(r *store.Reader) (err error) {
		found, err = Take(t.Context(), r, now, false)
		return err
	}))
	if err != nil {
		t.Fatal(err)
	}
	for want, round := range []Round{{}, {Bytes: 1}, {Bytes: found.Bytes}, {Bytes: found.Bytes, Urgent: true}} {
		through := 0
		round.Survey, round.View = found, state.View
		round.Commit = func(c *command.Command) (*command.Result, error) {
			through = int(c.GetPruneEvents().Through)
			return &command.Result{}, nil
		}
		if err := round.Run(); err != nil || through != want || round.Shed != want {
			t.Errorf("%d events go, and %d are counted, want %d; %v", through, round.Shed, want, err)
		}
	}
}
