package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// place makes an order, and returns its ID. It does not run the relay.
func (s *testShop) place(customer int, product string) int64 {
	s.Helper()
	w := s.serve(fmt.Sprintf("POST /customers/%d/orders", customer), fmt.Sprintf(`{"product": %q, "quantity": 1}`, product))
	var order created
	if err := json.Unmarshal(w.Body.Bytes(), &order); w.Code != http.StatusCreated || err != nil {
		s.Fatalf("the order: %d %s", w.Code, w.Body)
	}
	return order.ID
}

func (s *testShop) pay(order int64) {
	s.Helper()
	s.do(fmt.Sprintf("POST /orders/%d/paid", order), "")
	s.runRelay() // for the confirmation
}

func TestOrderWaitsForItsPayment(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 3}`)
		s.addCustomers("ada", 1)
		s.addCustomers("bob", 1)
		inTime, late := s.place(1, "lamp"), s.place(2, "lamp")
		s.order(2, "lamp") // it is paid, and waits behind the late one

		s.kit.Advance(paymentTimeout - time.Minute)
		s.wantNumbers(`SELECT order_id FROM shipments`)
		s.pay(inTime)
		s.kit.Advance(2 * time.Minute)
		for range 2 { // webhooks come twice
			s.pay(late)
			s.pay(inTime)
		}
		s.wantMails("", "Jan 1 00:14 ada: Order 1 has shipped", "Jan 1 00:16 bob: Order 3 has shipped", "Jan 1 00:16 bob: Order 2 is refunded")
		s.wantNumbers(`SELECT stock FROM products`, 1)
		s.kit.AssertNoFailures()
	})
}

func TestPaymentWaitsForTheRepairOfItsOrder(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 1}`)
		s.addCustomers("ada", 1)
		order := s.place(1, "lamp")
		s.runRelay()
		id := s.kit.Executions(jobFulfill)[0].ID
		if err := s.scheduler.Cancel(s.Context(), id); err != nil {
			s.Fatal(err)
		}
		s.pay(order)
		if _, err := s.scheduler.Redrive(s.Context(), id); err != nil {
			s.Fatal(err)
		}
		s.kit.AdvanceToEnd(jobFulfill)
		s.wantNumbers(`SELECT order_id FROM shipments`, order)
		s.wantMails("refund")
	})
}

// A restore forgets whether the signal or the timeout has won, and each order now gets the other.
func TestRestoreNeitherRefundsNorShipsTooMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := backup.Dir(t.TempDir())
		frozen, freeze := context.WithCancel(context.Background())
		s := newTestShop(t, func(_ string, o *chronos.Options) {
			o.Backups = &chronos.Backups{Store: frozenStore{store, frozen}}
		})
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 2}`)
		s.addCustomers("ada", 2)
		shipped := s.place(1, "lamp")
		s.runRelay()
		s.kit.Advance(10 * time.Minute)
		freeze()

		s.pay(shipped)
		expired := s.place(2, "lamp")
		s.runRelay()
		s.kit.Advance(paymentTimeout)
		s.kit.Stop("node-1")
		if err := s.scheduler.Close(); err != nil {
			t.Fatal(err)
		}

		s.start(func(_ string, o *chronos.Options) {
			o.Backups = &chronos.Backups{Store: store, ReadOnly: true, Restore: &chronos.RestoreOptions{CarryOn: true}}
		})
		s.pay(expired)
		s.wantNumbers(`SELECT order_id FROM shipments`, shipped)
		s.wantMails("", "Jan 1 00:10 ada: Order 1 has shipped", "Jan 1 00:25 ada: Order 2 is refunded")
		s.kit.AssertNoFailures()
	})
}
