package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

func (s *testShop) enqueueMany(job string, n int) {
	s.Helper()
	err := inTransaction(s.Context(), s.db, func(tx *sql.Tx) error {
		for range n {
			if err := enqueue(s.Context(), tx, job, "", customerRef{7}); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		s.Fatal(err)
	}
}

// A web tier that is newer than the workers may enqueue a job that they do not have.
func TestUnknownJobHoldsUpNoOther(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.enqueueMany("a-new-job", 1)
		s.enqueueMany(jobStopDrip, pageSize+1)
		if x := s.kit.RunNow("outbox", nil); !strings.Contains(x.Error, "items of a-new-job stay in the outbox") {
			s.Errorf("the relay: %s %s", x.Status, x.Error)
		}
		s.kit.Advance(10 * day)
		s.wantNumbers(`SELECT id FROM outbox`, 1) // the others are pruned
		if n := len(s.kit.Executions(jobStopDrip)); n != pageSize+1 {
			s.Errorf("%d executions", n)
		}
	})
}

func TestItemThatIsPassedTwiceRunsOnce(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.enqueueMany(jobStopDrip, 1)
		s.runRelay()
		s.kit.Advance(backupDays * day)
		s.wantNumbers(`UPDATE outbox SET passed_at = 0 RETURNING id`, 1) // as after a crash of the relay
		s.runRelay()
		if n := len(s.kit.Executions(jobStopDrip)); n != 1 {
			s.Errorf("%d executions", n)
		}
	})
}

// A database that is restored gives its IDs a second time.
func TestItemWithTheIDOfAnEarlierOneRuns(t *testing.T) {
	inShop(t, func(s *testShop) {
		for range 2 {
			s.enqueueMany(jobStopDrip, 1)
			s.runRelay()
			s.wantNumbers(`DELETE FROM outbox RETURNING id`, 1)
			s.wantNumbers(`UPDATE sqlite_sequence SET seq = 0 WHERE name = 'outbox' RETURNING seq`, 0)
		}
		if n := len(s.kit.Executions(jobStopDrip)); n != 2 {
			s.Errorf("%d executions", n)
		}
	})
}

// frozenStore takes no more backups once it is frozen, so that a stop is like the loss of the machine.
type frozenStore struct {
	backup.Store
	frozen context.Context
}

func (f frozenStore) Put(ctx context.Context, name string, r io.Reader) error {
	if err := f.frozen.Err(); err != nil && !strings.HasSuffix(name, ".lock") {
		return err
	}
	return f.Store.Put(ctx, name, r)
}

func TestRestoreLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := backup.Dir(t.TempDir())
		frozen, freeze := context.WithCancel(context.Background())
		s := newTestShop(t, func(_ string, o *chronos.Options) {
			o.Backups = &chronos.Backups{Store: frozenStore{store, frozen}}
		})
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 3}`)
		s.signUp("acme", "ada", "UTC")
		s.signUp("acme", "bob", "UTC")
		s.kit.Advance(10 * time.Minute)
		freeze()

		s.enqueueMany(jobStopDrip, pageSize)
		s.order(1, "lamp") // done, but the backup does not know
		s.do("DELETE /customers/2", "")
		if err := s.scheduler.Pause(s.Context(), jobFulfill, ""); err != nil {
			t.Fatal(err)
		}
		s.order(1, "lamp") // lost with the machine
		s.signUp("acme", "eve", "UTC")
		s.kit.Stop("node-1")
		if err := s.scheduler.Close(); err != nil {
			t.Fatal(err)
		}
		s.serve(fmt.Sprintf("POST /orders/%d/paid", s.place(1, "lamp")), "")

		s.start(func(_ string, o *chronos.Options) {
			// A scheduler that writes backups would renew its lock file thousands of times in the 36 hours below.
			o.Backups = &chronos.Backups{Store: store, ReadOnly: true, Restore: &chronos.RestoreOptions{CarryOn: true}}
		})
		s.runRelay()
		s.wantNumbers(`SELECT order_id FROM shipments ORDER BY id`, 1, 2, 3)
		s.wantNumbers(`SELECT stock FROM products`, 0)
		s.runRelay()
		s.wantMails("order", "Jan 1 00:10 ada: Order 1 has shipped", "Jan 1 00:10 ada: Order 2 has shipped", "Jan 1 00:10 ada: Order 3 has shipped")
		s.kit.Advance(36 * time.Hour)
		s.wantMails("drip", "Jan 2 00:10 eve: Three tips")
		s.wantNoSchedule("customer/2")
		if got := len(s.server.sent("digest/3/")); got != 2 {
			t.Errorf("the customer who came after the backup has %d digests", got)
		}
	})
}
