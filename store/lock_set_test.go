package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

// Readers get the same about an execution whether it is in the pages of locks/ or has a record in active/, before the
// query index begins, while it is built and afterwards.
func TestActiveAgainstModel(t *testing.T) {
	s, rnd := open(t, Options{InMemory: true}), rand.New(rand.NewPCG(3, 4))
	randomID := func() (job, exec string) {
		return []string{"a", "a-b", "ab", "b"}[rnd.IntN(4)], ScheduledKey(int64(rnd.IntN(80)), 1)
	}
	listed, token := map[string]*Execution{}, uint64(0)
	write := func(tx *Tx) error {
		job, exec := randomID()
		token++
		due, _ := KeyDue(exec)
		x := &Execution{Due: due, Origin: Origin_ORIGIN_TRIGGER, Status: Status_STATUS_PENDING, Wait: Wait_WAIT_ASSIGNED, Node: "n", Token: token, Group: "g"[rnd.IntN(2):]}
		listed[job+"\x00"+exec] = x
		switch rnd.IntN(6) {
		case 0:
			delete(listed, job+"\x00"+exec)
			return errors.Join(tx.DeleteActive(job, exec), tx.PutExecution(job, exec, &Execution{Due: due, Status: Status_STATUS_SUCCEEDED}))
		case 1:
			x.Wait = Wait_WAIT_ROOM
			fallthrough
		case 2:
			return errors.Join(tx.PutActive(job, exec, ActiveOf(x)), tx.PutExecution(job, exec, x))
		}
		x.LockMode = LockMode(1 + rnd.IntN(2))
		return errors.Join(tx.DeleteActive(job, exec), tx.PutExecution(job, exec, x))
	}
	compareActive := func(r *Reader) error {
		job, _ := randomID()
		afterJob, afterExec := randomID()
		switch rnd.IntN(4) {
		case 0:
			job = ""
		case 1:
			job, afterJob, afterExec = job[:rnd.IntN(2)*len(job)], "", ""
		}
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(listed)), func(id string) bool {
			return job != "" && !strings.HasPrefix(id, job+"\x00") || id <= afterJob+"\x00"+afterExec
		})
		var got []string
		most := 1 + rnd.IntN(len(want)+2)
		err := r.Active(job, afterJob, afterExec, func(job, exec string, a *Active) (bool, error) {
			if got = append(got, job+"\x00"+exec); !proto.Equal(a, ActiveOf(listed[job+"\x00"+exec])) {
				t.Errorf("%s:%s is listed as %v", job, exec, a)
			}
			return len(got) < most, nil
		})
		if want = want[:min(len(want), most)]; !slices.Equal(got, want) {
			t.Fatalf("job %q after %s:%s has %q, want %q", job, afterJob, afterExec, got, want)
		}
		return err
	}
	compareAssigned := func(r *Reader) {
		var want []string
		for id, x := range listed {
			if job, exec, _ := strings.Cut(id, "\x00"); x.Wait == Wait_WAIT_ASSIGNED && 20 <= x.Due && x.Due <= 60 {
				want = append(want, fmt.Sprint(job, " ", exec, " ", x.Due, 0))
			}
		}
		if got := found(t, false, r.AssignedCursor(Period{20, 60})); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Fatalf("nodes have %q, want %q", got, want)
		}
	}
	completed := 0
	for step := range 60 {
		change(t, s, func(tx *Tx) (err error) {
			for range 1 + rnd.IntN(30) {
				err = errors.Join(err, write(tx))
			}
			if step >= 20 && err == nil {
				_, err = tx.ExtendQueryIndex(20, 1<<20, func(string, string, *Execution) error { return nil })
			}
			return err
		})
		err := s.View(func(r *Reader) error {
			index, err := r.QueryIndex()
			for range 10 {
				err = errors.Join(err, compareActive(r))
			}
			if index.GetComplete() {
				compareAssigned(r)
				completed++
			}
			return err
		})
		if err := errors.Join(err, s.Verify(t.Context())); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
	if pages := pagesOf(t, s, setLocks); pages < 4 || completed < 10 {
		t.Errorf("the set has %d pages, and the query index was complete after %d steps: that shows little", pages, completed)
	}
}
