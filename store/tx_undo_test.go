package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// TestUndoLeavesNothing: a transaction of which parts are undone leads to the same bytes,
// and reads the same on the way, as one that never did them.
func TestUndoLeavesNothing(t *testing.T) {
	for seed := range uint64(20) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		one, other := open(t, Options{InMemory: true}), open(t, Options{InMemory: true})
		for range 10 {
			a, b := one.Begin(), other.Begin()
			for range 20 {
				steps := make([]func(*Tx) error, rnd.IntN(6))
				for i := range steps {
					steps[i] = randomWrite(rnd)
				}
				mark, undone := a.Mark(), rnd.IntN(2) == 0
				for i, step := range steps {
					inner := a.Mark()
					if err := step(a); err != nil {
						t.Fatal(err)
					}
					if skip := rnd.IntN(4) == 0; skip {
						a.Undo(inner)
						continue
					}
					if !undone {
						if err := steps[i](b); err != nil {
							t.Fatal(err)
						}
					}
				}
				if undone {
					a.Undo(mark)
				}
				if rnd.IntN(3) == 0 {
					a.Keep()
				}
				if got, want := within(t, a), within(t, b); !maps.Equal(got, want) {
					t.Fatalf("seed %d: it reads %v, not %v", seed, got, want)
				}
			}
			if err := errors.Join(a.Commit(), b.Commit()); err != nil {
				t.Fatal(err)
			}
			if dump(t, one) != dump(t, other) || one.Applied().Digest != other.Applied().Digest || one.Applied().Records != other.Applied().Records {
				t.Fatalf("seed %d: what was undone left something", seed)
			}
		}
	}
}

func randomWrite(rnd *rand.Rand) func(*Tx) error {
	id, version := fmt.Sprint("job-", rnd.IntN(8)), rnd.Uint64N(100)
	switch rnd.IntN(5) {
	case 0:
		return func(tx *Tx) error { return tx.DeleteJob(id) }
	case 1:
		return func(tx *Tx) error { return tx.PutExecution(id, "x", &Execution{Version: version}) }
	case 2:
		return func(tx *Tx) error { return tx.DeleteExecution(id, "x") }
	}
	return func(tx *Tx) error {
		tx.Applied().Sequence += version
		_, err := tx.Job(id) // which keeps it decoded
		return errors.Join(err, tx.PutJob(id, &Job{Version: version}))
	}
}

// within is what a transaction reads, by key and by scan.
func within(t *testing.T, tx *Tx) map[string]string {
	t.Helper()
	out := map[string]string{"sequence": fmt.Sprint(tx.Applied().Sequence)}
	err := tx.Jobs("", func(id string, decode func() (*Job, error)) (bool, error) {
		j, err := decode()
		out["scanned "+id] = fmt.Sprint(j.GetVersion())
		return true, err
	})
	for i := range 8 {
		id := fmt.Sprint("job-", i)
		j, jobErr := tx.Job(id)
		x, execErr := tx.Execution(id, "x")
		err = errors.Join(err, jobErr, execErr)
		out[id] = fmt.Sprint(j.GetVersion(), x.GetVersion(), x == nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestUndoKnowsApplied: a new field of Applied has to be in appliedFields, too.
func TestUndoKnowsApplied(t *testing.T) {
	s := open(t, Options{InMemory: true})
	tx := s.Begin()
	defer tx.Discard()
	mark, before := tx.Mark(), proto.Clone(tx.Applied())
	fields := tx.Applied().ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		f, m := fields.Get(i), tx.Applied().ProtoReflect()
		switch f.Kind() {
		case protoreflect.Uint64Kind:
			m.Set(f, protoreflect.ValueOfUint64(7))
		case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
			m.Set(f, protoreflect.ValueOfUint32(7))
		case protoreflect.Int64Kind:
			m.Set(f, protoreflect.ValueOfInt64(7))
		default:
			t.Fatalf("set %s here, and see that Undo restores it", f.Name())
		}
	}
	tx.Undo(mark)
	if !proto.Equal(before, tx.Applied()) {
		t.Fatalf("Undo leaves %v of %v: add the field to appliedFields", tx.Applied(), before)
	}
}

// A reused record is returned once, and only while it is what the transaction has.
func TestReuseSchedule(t *testing.T) {
	s := open(t, Options{InMemory: true})
	change(t, s, func(tx *Tx) error { return tx.PutSchedule("j", &Schedule{Runs: 1}) })
	for name, c := range map[string]struct {
		then func(*Tx, Mark) error
		want uint64
	}{
		"nothing":     {func(*Tx, Mark) error { return nil }, 2},
		"another job": {func(tx *Tx, _ Mark) error { return tx.PutSchedule("k", &Schedule{Runs: 3}) }, 2},
		"a write":     {func(tx *Tx, _ Mark) error { return tx.PutSchedule("j", &Schedule{Runs: 3}) }, 3},
		"a deletion":  {func(tx *Tx, _ Mark) error { return tx.DeleteSchedule("j") }, 0},
		"an undo":     {func(tx *Tx, m Mark) error { tx.Undo(m); return nil }, 1},
		"a reader that changes it": {func(tx *Tx, _ Mark) error {
			read, err := tx.TakeSchedule("j")
			read.Runs = 9
			return err
		}, 2},
	} {
		tx, written := s.Begin(), &Schedule{Runs: 2}
		before := tx.Mark()
		err := tx.PutSchedule("j", written)
		tx.ReuseSchedule("j", written)
		if err := errors.Join(err, c.then(tx, before)); err != nil {
			t.Fatal(err)
		}
		if got, err := tx.TakeSchedule("j"); err != nil || got.GetRuns() != c.want {
			t.Errorf("after %s: %v, %v; want %d runs", name, got, err, c.want)
		}
		tx.Discard()
	}
}
