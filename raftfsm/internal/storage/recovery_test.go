package storage

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos/store"
)

func TestDamageCountsOnlyInAStateThatStays(t *testing.T) {
	for _, stays := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			reported := false
			r := newRecovery(&Config{
				Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler), NoSync: true, NoCompaction: true, OnCorrupt: func(error) { reported = true },
			})
			if err := r.openState(); err != nil {
				t.Fatal(err)
			}
			tx := r.state.Begin()
			tx.Applied().Index, tx.Applied().Level = 1, 7
			err := errors.Join(tx.PutPayload("job", "item", make([]byte, 100_000)), tx.Commit(), r.state.Flush())
			files, _ := filepath.Glob(filepath.Join(r.cfg.Dir, "state", "*", "*.values"))
			if err != nil || len(files) != 1 || os.Truncate(files[0], 1) != nil {
				t.Fatal(files, err)
			}
			_ = r.state.View(func(state *store.Reader) error {
				_, err := state.Payload("job", "item")
				return err
			})
			synctest.Wait()
			if stays {
				r.keepsState <- true
			}
			if err := r.closeState(); err != nil || reported != stays {
				t.Errorf("stays: %v, reported: %v; %v", stays, reported, err)
			}
		})
	}
}
