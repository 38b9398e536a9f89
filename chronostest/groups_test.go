package chronostest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

func TestLedgerNamesGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{Declare: func(s *chronos.Scheduler) error {
			if _, err := s.Put(t.Context(), chronos.Job{ID: "remind", Handler: "remind"}); err != nil {
				return err
			}
			return s.Handle("remind", func(context.Context, chronos.Execution) error { return nil })
		}})
		began := time.Now().UTC()
		_, err := k.Scheduler().TriggerAll(t.Context(), "remind", []chronos.TriggerRequest{
			{Group: "order-7", At: began.Add(time.Minute)},
			{Group: "order-7", At: began.Add(2 * time.Minute)},
			{Group: "order-7", At: began.Add(3 * time.Minute), Replace: true},
		})
		if err != nil {
			t.Fatal(err)
		}
		if at := k.AdvanceToTrigger("remind"); at.Sub(began) != 3*time.Minute {
			t.Errorf("it is due at %v", at)
		}
		item := began.Format(time.RFC3339Nano) + ` trigger for "order-7" `
		k.AssertLedger("remind", item+"succeeded", item+"canceled(replaced)")
	})
}
