package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

const oneDay = 24 * time.Hour

// subscriptions is a service with the manual's monthly bill.
type subscriptions struct {
	*rig.Node
	rnd       *rand.Rand
	bill      *chronos.TypedJob[string]
	operator  *terminal
	customers map[string]*subscriber
	counts    map[string]int // of what has happened

	mu sync.Mutex // guards the customers' cards and payments
}

// This is the year of bills of test/billing with customers who come and go. It is in this module, because it needs the
// HTTP API, and runs each repair as it is printed.
func TestYearOfSubscriptions(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	for n := range uint64(4) {
		rig.OnDisk(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
			y := &subscriptions{Node: r, rnd: rand.New(rand.NewPCG(testseed.Seed(t), n)), customers: map[string]*subscriber{}, counts: map[string]int{}}
			for i := range 50 {
				y.customers[subscriberName(i)] = &subscriber{name: subscriberName(i), served: map[string]bool{}, paid: map[string]bool{}}
			}
			for month := range 12 {
				y.billingDay(rig.Epoch.AddDate(0, month, 0))
			}
			for _, c := range y.customers {
				if c.rests {
					y.resume(c, y.door())
				}
			}
			y.settle()
			y.T.Log(y.counts)
		})
	}
}

func subscriberName(i int) string { return fmt.Sprint("customer/", i) }

// chargeOnce recognizes a period that is paid, and knows nothing of plans, breaks or ends.
func (y *subscriptions) chargeOnce(_ context.Context, x chronos.Execution, name string) error {
	y.mu.Lock()
	defer y.mu.Unlock()
	c := y.customers[name]
	switch {
	case c.paid[periodAt(x.Due)]:
	case c.cardFails:
		return errors.New("the card is declined")
	default:
		c.paid[periodAt(x.Due)] = true
		y.counts["charges"]++
	}
	return nil
}

// billingDay lets customers act before the bills of noon, during their retries, and after their failure.
func (y *subscriptions) billingDay(midnight time.Time) {
	y.StopFor(time.Until(midnight.Add(10 * time.Hour))) // saves simulating the days between
	y.setCards(func() bool { return y.rnd.IntN(4) == 0 })
	y.startService()
	y.customersAct()
	if y.rnd.IntN(4) == 0 {
		y.operator.says(exitDone, "pause bill --until 3h")
	}
	y.pass(2 * time.Hour)
	y.customersAct()
	y.pass(oneDay)
	y.customersAct()
	if y.rnd.IntN(3) > 0 {
		y.settle()
	}
}

// startService also stores all schedules again, as a program does that has them in its database.
func (y *subscriptions) startService() {
	y.bill = chronos.Define(y.Scheduler, chronos.Job{
		ID: "bill", Parallel: 20, Timeout: 5 * time.Minute, Retry: chronos.Retry{MaxAttempts: 50},
		Misfire: chronos.MisfireAll, CatchUpWindow: 365 * oneDay, Overlap: chronos.OverlapQueue,
		Retention: chronos.Retention{Age: 365 * oneDay},
	}, y.chargeOnce)
	y.operator = terminalOf(y.T, y.Scheduler)
	y.Start()
	for _, c := range y.customers {
		if !c.stored.IsZero() {
			y.inGo(y.Ctx).schedule(c.name, c.stored)
		}
	}
	y.pass(time.Minute)
}

func (y *subscriptions) setCards(fails func() bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for i := range len(y.customers) {
		y.customers[subscriberName(i)].cardFails = fails()
	}
}

// pass lets time pass, and checks that nobody has paid for a period without service.
func (y *subscriptions) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
	for _, c := range y.customers {
		c.serveUntilNow()
		y.wantSubset(c, c.paid, c.served, "has paid without service")
	}
}

func (y *subscriptions) wantSubset(c *subscriber, some, all map[string]bool, fault string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for period := range some {
		if !all[period] {
			y.T.Fatalf("at %s, %s %s for %s:\n%s", periodAt(time.Now()), c.name, fault, period, strings.Join(c.story, "\n"))
		}
	}
}

// settle lets all cards work, and follows the findings. Then only customers on holiday may have unpaid bills.
func (y *subscriptions) settle() {
	y.setCards(func() bool { return false })
	y.pass(2 * time.Hour)
	for round := 0; y.followFindings(); round++ {
		if round == 5 {
			y.T.Fatalf("the repairs do not end %+v", y.operator.statusFindings())
		}
		y.pass(10 * time.Minute)
	}
	for _, c := range y.customers {
		if !c.rests {
			y.wantSubset(c, c.served, c.paid, "has not paid")
		}
	}
}

// followFindings runs the first command of each repair, and reports whether there was one.
func (y *subscriptions) followFindings() (found bool) {
	for _, f := range y.operator.statusFindings() {
		if strings.HasPrefix(f.Repair, "unless a customer is on holiday") {
			continue
		}
		y.operator.want(exitDone, shellWords(regexp.MustCompile("chronos [^;]*").FindString(f.Repair))[1:]...)
		y.count("repairs")
		found = true
	}
	return found
}

func (y *subscriptions) count(what string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.counts[what]++
}
