package store

import (
	"errors"
	"fmt"
	"testing"
)

// An aborted restore goes in limited steps, and leaves what belongs to the nodes of this scheduler.
func TestUnloadWithWork(t *testing.T) {
	s := open(t, Options{InMemory: true})
	change(t, s, func(tx *Tx) error {
		return errors.Join(tx.PutSession("node", &Session{}), tx.PutLoading(&Loading{}))
	})
	before := s.Applied().Digest
	change(t, s, func(tx *Tx) (err error) {
		for _, job := range []string{"a", "b", "c"} {
			err = errors.Join(err, tx.PutJob(job, &Job{}), tx.PutSchedule(job, &Schedule{}), tx.PutActive(job, "x", &Active{}))
		}
		return err
	})
	restore, steps := &Loading{}, ""
	for range 6 {
		change(t, s, func(tx *Tx) error {
			n, err := tx.UnloadWithWork(restore, 2)
			steps += fmt.Sprint(n)
			return err
		})
	}
	if steps != "222210" || s.Applied().Digest != before || string(restore.RemovedTo) != prefixSchedule+"c" {
		t.Errorf("steps of %s up to %q have left\n%s", steps, restore.RemovedTo, dump(t, s))
	}
}
