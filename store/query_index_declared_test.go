package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// The index has the jobs with an owner, however they change while it is built and afterwards.
func TestDeclaredJobsAgainstModel(t *testing.T) {
	rnd, s, declared := rand.New(rand.NewPCG(1, 0)), open(t, Options{InMemory: true}), map[string]bool{}
	const steps, buildFrom = 300, 50
	for step := range steps {
		change(t, s, func(tx *Tx) (err error) {
			for range 3 {
				id := fmt.Sprint("job-", rnd.IntN(20))
				key := []string{ownerLabel, "team"}[rnd.IntN(2)]
				job := &Job{Definition: &Definition{Labels: []*Label{{Key: key, Value: "shop"}}}, Deleted: rnd.IntN(5) == 0}
				if rnd.IntN(2) == 0 {
					err = errors.Join(err, tx.PutSchedule(id, &Schedule{Active: rnd.Uint64N(2), Paused: rnd.IntN(4) == 0}))
					continue
				}
				if delete(declared, id); key == ownerLabel && !job.Deleted {
					declared[id] = true
				}
				err = errors.Join(err, tx.PutJob(id, job))
			}
			if step >= buildFrom && err == nil {
				_, err = tx.ExtendQueryIndex(1, 1<<20, nil)
			}
			return err
		})
	}
	var found []string
	err := s.View(func(r *Reader) error {
		return r.JobsWith(JobDeclared, "", func(id string) (bool, error) {
			found = append(found, id)
			return true, nil
		})
	})
	if want := slices.Sorted(maps.Keys(declared)); err != nil || len(want) == 0 || !slices.Equal(found, want) {
		t.Errorf("found %v, %v; want %v", found, err, want)
	}
	if err := s.Verify(t.Context()); err != nil {
		t.Error(err)
	}
}
