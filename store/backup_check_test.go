package store

import (
	"errors"
	"testing"
)

func TestBackupWithABackfill(t *testing.T) {
	for _, c := range []struct {
		job    string
		number uint64
		want   error
	}{{"j", 5, nil}, {"other", 5, ErrCorrupt}, {"j", 6, ErrCorrupt}} {
		s := open(t, Options{InMemory: true})
		change(t, s, func(tx *Tx) error {
			return errors.Join(changeJob(tx, seenChange{job: "j", id: 5}, false), tx.PutBackfill(c.job, &BackfillCount{Number: c.number}))
		})
		if err := s.View(func(r *Reader) error { return r.CheckLoadable(t.Context()) }); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
