package operation

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A mailer is a site with a queue, a follower of that queue, a job for 00:30, and a customer's schedule for that time.
type mailer struct {
	*site
	delivery                       chronos.Delivery
	mails, receipts, bills, orders atomic.Int64
}

// serve starts an instance with the zero RestoreOptions, and calls Run.
func (m *mailer) serve(changes ...func(*chronos.Options)) *instance {
	zero := func(o *chronos.Options) { o.Backups.Restore = &chronos.RestoreOptions{} }
	i := m.start(append([]func(*chronos.Options){zero}, changes...)...)
	define := func(job chronos.Job, count *atomic.Int64) {
		job.Delivery = m.delivery
		chronos.Define(i.Scheduler, job, func(context.Context, chronos.Execution, int) error {
			time.Sleep(time.Second)
			count.Add(1)
			return nil
		})
	}
	define(chronos.Job{ID: "mail"}, &m.mails)
	define(chronos.Job{ID: "receipt", Follow: chronos.Follow{Job: "mail", Each: true}}, &m.receipts)
	define(chronos.Job{ID: "bill", Schedule: chronos.Cron("30 0 * * *")}, &m.bills)
	define(chronos.Job{ID: "order"}, &m.orders)
	go func() { _ = i.Run(m.t.Context()) }()
	time.Sleep(time.Second)
	return i
}

// fill enqueues ten mails, of which two are sent by the end of a stop that follows at once.
func (m *mailer) fill(i *instance) {
	_, err := i.Schedule(m.t.Context(), "order", "ada", chronos.Cron("30 0 * * *"), []byte("1"))
	m.must(err)
	for range 10 {
		_, err := i.Trigger(m.t.Context(), "mail", chronos.TriggerRequest{Payload: []byte("1")})
		m.must(err)
	}
	time.Sleep(1500 * time.Millisecond)
}

func (m *mailer) want(mails, scheduled int) {
	m.t.Helper()
	time.Sleep(30 * time.Second)
	wantCount(m.t, "mails", int(m.mails.Load()), mails)
	wantCount(m.t, "bills", int(m.bills.Load()), scheduled)
	wantCount(m.t, "orders", int(m.orders.Load()), scheduled)
}

func TestRestoreAfterACleanStopIsARestart(t *testing.T) {
	for _, delivery := range []chronos.Delivery{chronos.AtLeastOnce, chronos.AtMostOnce} {
		for _, format := range []uint32{9, 10} {
			t.Run(string(delivery), func(t *testing.T) {
				atSite(t, func(s *site) {
					rig.StoreOldFormat(s.t, format)
					m := &mailer{site: s, delivery: delivery}
					first := m.serve()
					m.fill(first)
					s.must(first.Close())
					time.Sleep(time.Hour)
					next := m.serve()
					m.want(10, 1)
					wantCount(s.t, "receipts", int(m.receipts.Load()), 10)
					if r := next.Status().Restored; !r.Complete || r.Missed+r.Lost > 0 {
						s.t.Errorf("the restore is %+v", r)
					}
				})
			})
		}
	}
}

func TestRestoresThatAreNoRestart(t *testing.T) {
	for name, change := range map[string]func(*chronos.Options){
		"ReadOnly":      func(o *chronos.Options) { o.Backups.ReadOnly = true },
		"Hold":          func(o *chronos.Options) { o.Backups.Restore.Hold = true },
		"RestoreBefore": func(o *chronos.Options) { o.Backups.RestoreBefore = time.Now() },
		"a crash":       func(*chronos.Options) {},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				m := &mailer{site: s}
				first := m.serve()
				m.fill(first)
				s.must(first.Close())
				if name == "a crash" {
					s.start().crash()
				}
				time.Sleep(time.Hour)
				next := m.serve(change)
				s.must(next.Resume(s.t.Context(), "mail"))
				m.want(2, 0)
			})
		})
	}
}

// Restored.Complete stays false for a while after a crash, and an option may stay after its use. The stop loses nothing all the same.
func TestCleanStopSoonAfterALossIsARestart(t *testing.T) {
	for name, goesBack := range map[string]bool{"a crash": false, "RestoreBefore": true} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				m := &mailer{site: s, delivery: chronos.AtMostOnce}
				s.must(m.serve().Close())
				time.Sleep(time.Minute)
				var before time.Time
				if goesBack {
					before = time.Now()
				}
				options := func(o *chronos.Options) { o.Backups.RestoreBefore = before }
				if !goesBack {
					s.start().crash()
				}
				second := m.serve(options)
				m.fill(second)
				s.must(second.Close())
				s.wantComplete(m.serve(options), goesBack)
				m.want(10, 0)
			})
		})
	}
}
