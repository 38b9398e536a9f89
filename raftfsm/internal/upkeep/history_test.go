package upkeep

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// putHistory stores 100 records with 2 MB of old events, and lets the node apply the commands that remove them. It returns a function
// that counts the records that are left.
func (f *fixture) putHistory(t *testing.T) (count func() int) {
	t.Helper()
	const records, perRecord = 100, 100
	f.commit(t, func(tx *store.Tx) (err error) {
		for i := range uint64(records) {
			rec := &store.Events{Count: perRecord}
			last := &store.Event{}
			for range perRecord {
				name := make([]byte, 98)
				_, _ = rand.Read(name)
				next := &store.Event{At: 1, Job: hex.EncodeToString(name)}
				rec.List = store.AppendEvent(rec.List, last, next)
				last = next
			}
			err = errors.Join(err, tx.PutEvents(i*perRecord+1, rec))
		}
		return err
	})
	f.node.Propose = func(_ context.Context, cmds []*command.Command) ([]*command.Result, error) {
		return []*command.Result{{}}, f.files.Commit(nil, func(tx *store.Tx) (err error) {
			for first := uint64(1); first <= cmds[0].GetPruneEvents().GetThrough(); first += perRecord {
				err = errors.Join(err, tx.DeleteEvents(first))
			}
			return err
		})
	}
	return func() (left int) {
		must(t, f.dir.State.View(func(r *store.Reader) error {
			return r.Events(0, func(uint64, *store.Events) (bool, error) {
				left++
				return true, nil
			})
		}))
		return left
	}
}

// With a room of 7 MiB, the limit is 1.75 MiB, and a round sheds down to seven eighths of that.
func TestHistoryGivesWayBeforeWork(t *testing.T) {
	for name, c := range map[string]struct {
		change      func(*fixture)
		least, most int // records that are left
		refuses     bool
	}{
		"a leader":    {func(*fixture) {}, 75, 81, false},
		"enough room": {func(f *fixture) { f.clusterRoom.Store(9 << 20) }, 100, 100, false},
		"a follower":  {func(f *fixture) { f.node.IsLeader = no }, 100, 100, false},
		"with KeepHistory": {func(f *fixture) {
			f.cfg.KeepHistory = true
			f.node.LeaderSheds = no
		}, 100, 100, true},
	} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				count := f.putHistory(t)
				f.clusterRoom.Store(7 << 20)
				c.change(f)
				f.start(t)
				time.Sleep(10 * time.Second)
				if left, refuses := count(), f.Reading().LacksRoom(); left < c.least || left > c.most || refuses != c.refuses {
					t.Errorf("%d records are left; refuses: %v", left, refuses)
				}
			})
		})
	}
}
