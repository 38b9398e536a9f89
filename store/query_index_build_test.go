package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/store/internal/record"
)

// loadIndexed loads the records of from into s, with their query index, which is sorted in runs of a size.
func loadIndexed(t *testing.T, s, from *Store, runSize int) {
	t.Helper()
	var blocks [][]byte
	err := from.indexedBlocks(runSize, func(block []byte) error {
		blocks = append(blocks, block)
		return nil
	})
	change(t, s, func(tx *Tx) error {
		_, checkErr := tx.CheckIndexedBlocks(blocks, nil)
		return errors.Join(err, checkErr, tx.RestartQueryIndex())
	})
	stageAll(t, s, blocks)
	change(t, s, unpack)
	if err := s.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// countKeys returns the number of records with a prefix.
func countKeys(t *testing.T, s *Store, prefix string) (n int) {
	t.Helper()
	err := s.View(func(r *Reader) error {
		return r.eachWithPrefix([]byte(prefix), func(_, _ []byte) error { n++; return nil })
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// An index that was built in bulk finds what the records call for, and follows their changes.
func TestBuiltIndexAgainstModel(t *testing.T) {
	t.Parallel()
	for _, runSize := range []int{1, 300, sortMemory} {
		m := &indexModel{rand.New(rand.NewPCG(uint64(runSize), 6)), map[string]*Job{}, map[string]*Schedule{}, map[[2]string]*Execution{}}
		write := func(tx *Tx) (err error) {
			for range 200 {
				err = errors.Join(err, m.write(tx))
			}
			for id := range m.schedules { // as in a backup that has passed its check
				if m.jobs[id] == nil {
					m.jobs[id] = &Job{Deleted: true}
					err = errors.Join(err, tx.PutJob(id, m.jobs[id]))
				}
			}
			return err
		}
		from, s := open(t, Options{}), indexedStore(t)
		change(t, from, write)
		loadIndexed(t, s, from, runSize)
		for range 2 {
			if err := errors.Join(s.Verify(t.Context()), s.View(func(r *Reader) error { m.compare(t, r); return nil })); err != nil {
				t.Fatalf("runs of %d bytes: %v", runSize, err)
			}
			change(t, s, write)
		}
	}
}

// A long history fills its pages. Later changes find their pages.
func TestBuiltIndexOfManyPages(t *testing.T) {
	t.Parallel()
	const jobs, days = 200, 15
	each := func(fn func(tx *Tx, job string, due int64) error) func(tx *Tx) error {
		return func(tx *Tx) (err error) {
			for i := range int64(jobs * days) {
				err = errors.Join(err, fn(tx, fmt.Sprintf("customer/%04d", i%jobs), i/jobs*minute))
			}
			return err
		}
	}
	put := each(func(tx *Tx, job string, due int64) error {
		status := []Status{Status_STATUS_SUCCEEDED, Status_STATUS_FAILED}[due/minute%2]
		return tx.PutExecution(job, ScheduledKey(due, 1), &Execution{Due: due, EndedAt: due + minute/2, Status: status})
	})
	remove := each(func(tx *Tx, job string, due int64) error { return tx.DeleteExecution(job, ScheduledKey(due, 1)) })
	from, s := open(t, Options{InMemory: true}), indexedStore(t)
	change(t, from, put)
	change(t, from, func(tx *Tx) error { // a set after the long ones, and a record that goes beside the blocks
		return errors.Join(tx.PutJob("j", &Job{}), tx.PutSchedule("j", &Schedule{Paused: true}), tx.PutActive("j", "x", &Active{}))
	})
	change(t, s, put)
	inOneUpdate := countKeys(t, s, prefixOrder)
	change(t, s, remove) // leaves the last pages
	loadIndexed(t, s, from, sortMemory)
	if pages := countKeys(t, s, prefixOrder); pages < inOneUpdate*9/10 || pages > inOneUpdate*11/10 {
		t.Errorf("the index has %d pages, and %d after a single update", pages, inOneUpdate)
	}
	change(t, s, func(tx *Tx) error {
		page, err := read[record.IndexPage](tx, JobPaused.set().lastPageKey())
		if page == nil || len(page.Above) > 0 {
			t.Errorf("the only page of a set is %v", page)
		}
		return err
	})
	change(t, s, remove)
	if err := s.Verify(t.Context()); err != nil || countKeys(t, s, prefixOrder) != 3 {
		t.Errorf("without executions, there are %d pages: %v", countKeys(t, s, prefixOrder), err)
	}
}

// No record of an index in the backup reaches the state.
func TestBuiltIndexIgnoresThatOfTheBackup(t *testing.T) {
	t.Parallel()
	from, s := open(t, Options{InMemory: true}), open(t, Options{InMemory: true})
	forged := &record.IndexPage{Entries: appendEntry(nil, nil, []byte("other"))}
	change(t, from, func(tx *Tx) error {
		return errors.Join(tx.PutJob("j", &Job{}), tx.PutSchedule("j", &Schedule{Paused: true}), tx.Put([]byte(prefixNamed+"x"), empty),
			tx.Put(JobFailing.set().lastPageKey(), forged), tx.Put(keyQueryIndex, &QueryIndex{Jobs: 9}))
	})
	loadIndexed(t, s, from, 1)
	if n := countKeys(t, s, prefixIndexes) + countKeys(t, s, prefixNamed) + countKeys(t, s, prefixOrder); n != 2 {
		t.Errorf("the index of a paused job has %d records", n)
	}
}
