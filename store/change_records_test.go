package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/store/internal/record"
)

type seenChange struct {
	job, actor string
	id         ChangeID
}

// changeJob creates, edits or pauses a job as the state machine does.
func changeJob(tx *Tx, c seenChange, edit bool) error {
	tx.Applied().Sequence = uint64(c.id)
	old, err := tx.Job(c.job)
	if err != nil {
		return err
	}
	if old == nil {
		job := &Job{Generation: uint64(c.id), Version: 1, Actor: c.actor, Definition: &Definition{}}
		return errors.Join(tx.PutJob(c.job, job), tx.PutSchedule(c.job, &Schedule{}), tx.PutCreation(c.job, job.Generation))
	}
	if edit {
		err = errors.Join(tx.StoreFirstVersion(c.job), tx.PutJob(c.job, &Job{Generation: old.Generation, Version: old.Version + 1, Actor: c.actor}))
	}
	return errors.Join(err, tx.PutChange(c.job, c.id, &JobChange{Actor: c.actor}))
}

// changesInPages reads all changes, oldest first, with one call for each page.
func changesInPages(r *Reader, job string, size int) (all []seenChange, err error) {
	var before *ChangeID
	for read := size; read == size && err == nil; {
		read = 0
		err = r.ChangesReverse(job, before, func(job string, id ChangeID, c *JobChange) (bool, error) {
			all, before = append(all, seenChange{job, c.Actor, id}), &id
			read++
			return read < size, nil
		})
	}
	slices.Reverse(all)
	return all, err
}

func TestChangesAgainstModel(t *testing.T) {
	t.Parallel()
	for seed := range testlong.Size[uint64](2, 5) {
		rnd, s := rand.New(rand.NewPCG(seed, 0)), open(t, Options{InMemory: true})
		var all []seenChange
		for id := ChangeID(1); id < 10*groupSize; id += 1 + ChangeID(rnd.IntN(3)) {
			next := seenChange{fmt.Sprint("job-", rnd.IntN(40)), fmt.Sprint("actor-", id), id}
			change(t, s, func(tx *Tx) error { return changeJob(tx, next, rnd.IntN(2) == 0) })
			if all = append(all, next); rnd.IntN(3) == 0 {
				i := rnd.IntN(len(all))
				change(t, s, func(tx *Tx) error { return tx.DeleteChange(all[i].job, all[i].id) })
				all = slices.Delete(all, i, i+1)
			}
			for _, job := range []string{"", next.job} {
				want := slices.DeleteFunc(slices.Clone(all), func(c seenChange) bool { return job != "" && c.job != job })
				var got []seenChange
				err := s.View(func(r *Reader) (err error) {
					got, err = changesInPages(r, job, 1+rnd.IntN(5))
					return errors.Join(err, r.CheckLoadable(t.Context()))
				})
				if err != nil || !slices.Equal(got, want) {
					t.Fatalf("seed %d, job %q: %v, %v; want %v", seed, job, got, err, want)
				}
			}
		}
	}
}

func TestBackupWithAWrongIndexOfChanges(t *testing.T) {
	for name, listed := range map[string][]*record.ListedChange{
		"no such job":    {{Number: 3, Job: "j"}, {Number: 5, Job: "other"}},
		"no such change": {{Number: 3, Job: "j"}, {Number: 4, Job: "j"}},
		"twice":          {{Number: 3, Job: "j"}, {Number: 3, Job: "j"}},
		"not listed":     {{Number: 5, Job: "j"}},
	} {
		s := open(t, Options{InMemory: true})
		change(t, s, func(tx *Tx) error {
			return errors.Join(changeJob(tx, seenChange{job: "j", id: 5}, false),
				tx.Put(changeKey("j", 3), &JobChange{}), tx.Put(groupKey(5), &record.ChangeGroup{Changes: listed}))
		})
		if err := s.View(func(r *Reader) error { return r.CheckLoadable(t.Context()) }); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestChangesDuringARestore(t *testing.T) {
	s := open(t, Options{InMemory: true})
	change(t, s, func(tx *Tx) error {
		return errors.Join(tx.PutLoading(&Loading{}), tx.appendToChangeIndex("not-loaded-yet", 5))
	})
	err := s.View(func(r *Reader) error {
		_, err := changesInPages(r, "", 1)
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
