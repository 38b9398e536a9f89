package chronos_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// These tests play the tables of the manual with the jobs of example_tasks_test.go. They begin on 1 January 2000.

const oneDay = 24 * time.Hour

// service is a program with the four jobs. Each effect of a handler takes a second.
type service struct {
	*chronostest.Kit
	t             *testing.T
	ctx           context.Context
	mail          *chronos.TypedJob[Mail]
	bill, monitor *chronos.TypedJob[string]

	mu      sync.Mutex
	broken  map[string]error    // by effect
	effects map[string][]string // by job, since the last call of want
}

func withService(t *testing.T, name string, play func(*service)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p := &service{t: t, ctx: t.Context(), broken: map[string]error{}, effects: map[string][]string{}}
			withDefaults := func(_ string, o *chronos.Options) { o.Retention = chronos.Retention{} }
			p.Kit = chronostest.New(t, chronostest.Options{OnDisk: true, Define: p.define, Adjust: withDefaults})
			play(p)
		})
	})
}

func (p *service) define(s *chronos.Scheduler) {
	defineCleanUp(s, func(ctx context.Context) error { return p.effect(ctx, "clean-up", "delete") })
	p.mail = defineMail(s, func(ctx context.Context, m Mail) error { return p.effect(ctx, "mail", m.ID) },
		func(ctx context.Context, _ chronos.Execution, m Mail) error {
			return p.effect(ctx, "undelivered", "marked "+m.ID)
		})
	p.bill = defineBill(s, func(ctx context.Context, customer, month string) error {
		return p.effect(ctx, "bill", customer+" "+month)
	})
	probe := func(ctx context.Context, url string) error {
		if url == "silent" {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	p.monitor = defineMonitor(s, probe, func(ctx context.Context, url string, result error) error {
		if result != nil {
			return p.effect(ctx, "monitor", url+" is down")
		}
		return p.effect(ctx, "monitor", url+" is up")
	})
}

func (p *service) effect(ctx context.Context, job, what string) error {
	p.mu.Lock()
	p.effects[job] = append(p.effects[job], what)
	err := p.broken[what]
	p.mu.Unlock()
	if err != nil {
		return err
	}
	return rig.Busy(time.Second)(ctx, chronos.Execution{})
}

// answer sets the result of an effect from now on.
func (p *service) answer(what string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.broken[what] = err
}

// take returns and forgets the effects that a job has begun.
func (p *service) take(job string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	effects := p.effects[job]
	delete(p.effects, job)
	return effects
}

// want lets time pass, and checks the effects that a job has begun since the last check.
func (p *service) want(d time.Duration, job string, want ...string) {
	p.t.Helper()
	p.Advance(d)
	if got := p.take(job); !slices.Equal(got, want) {
		p.t.Errorf("%s did %q, want %q", job, got, want)
	}
}

func (p *service) wantFindings(want ...chronos.FindingCode) {
	p.t.Helper()
	findings, err := p.Scheduler().Findings(p.ctx)
	p.must(err)
	if !slices.EqualFunc(findings, want, func(f chronos.Finding, code chronos.FindingCode) bool { return f.Code == code }) {
		p.t.Errorf("the findings are %+v, want %q", findings, want)
	}
}

// wantRetriesFor checks how long a job's first execution has lasted. The delays are random, but the same in each run.
func (p *service) wantRetriesFor(job string, about time.Duration) {
	p.t.Helper()
	x := p.Executions(job)[0]
	if lasted := x.EndedAt.Sub(x.Due); (lasted - about).Abs() > about/3 {
		p.t.Errorf("the retries have lasted %s, want about %s", lasted, about)
	}
}

func (p *service) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func times(n int, effect string) []string { return slices.Repeat([]string{effect}, n) }

func (p *service) crash() {
	p.Kill("node-1")
	p.Restart("node-1")
}

func (p *service) outage(d time.Duration) {
	p.Stop("node-1")
	p.Advance(d)
	p.Restart("node-1")
}

func (p *service) pause(job string)  { p.must(p.Scheduler().Pause(p.ctx, job, "")) }
func (p *service) resume(job string) { p.must(p.Scheduler().Resume(p.ctx, job)) }

func (p *service) redriveAll(q chronos.Query) { p.must(errorOf(p.Scheduler().RedriveAll(p.ctx, q))) }

func (p *service) send(customer, id string) {
	p.must(errorOf(enqueueMail(p.ctx, p.mail, Mail{ID: id, Customer: customer})))
}

func (p *service) subscribe(customer string, day int) {
	p.must(errorOf(subscribe(p.ctx, p.bill, customer, day)))
}

// watch adds a site, and goes to its first due time.
func (p *service) watch(url string) {
	p.must(watchSite(p.ctx, p.monitor, url, url))
	p.AdvanceToDue("monitor")
}

// playTable plays each row of the table below a heading of the manual. The first cell names the row.
func playTable(t *testing.T, name, heading string, plays map[string]func(*service)) {
	t.Parallel()
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "# "+heading+"\n")
	_, table, _ := strings.Cut(section, "---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := regexp.MustCompile(`(?m)^\| (.*?) \|`).FindAllStringSubmatch(table, -1)
	if len(rows) != len(plays) {
		t.Errorf("the table has %d rows, and the test %d", len(rows), len(plays))
	}
	for _, row := range rows {
		if plays[row[1]] == nil {
			t.Fatalf("nothing plays %q", row[1])
		}
		withService(t, row[1], plays[row[1]])
	}
}

func TestTaskCleanUp(t *testing.T) {
	playTable(t, "docs/concepts.md", "A clean-up", map[string]func(*service){
		"a failure": func(p *service) {
			p.answer("delete", rig.ErrBoom)
			p.want(oneDay, "clean-up", times(3, "delete")...)
			p.wantFindings("failing")
			p.answer("delete", nil)
			p.want(3*time.Hour, "clean-up", "delete")
			p.wantFindings()
		},
		"a crash": func(p *service) {
			due := p.AdvanceToDue("clean-up")
			p.crash()
			p.want(time.Minute, "clean-up", "delete", "delete")
			p.AssertRan("clean-up", due)
			p.AdvanceToDue("clean-up")
			p.Kill("node-1")
			p.Advance(2 * time.Hour)
			p.Restart("node-1")
			p.want(5*time.Hour, "clean-up", "delete")
			p.wantFindings()
		},
		"an outage": func(p *service) {
			p.outage(3*oneDay + 12*time.Hour)
			p.want(time.Hour, "clean-up")
			p.wantFindings()
			p.outage(14 * time.Hour) // until 04:00 in Berlin
			p.want(time.Minute, "clean-up", "delete")
			p.wantFindings()
		},
		"a pause": func(p *service) {
			p.pause("clean-up")
			p.want(oneDay, "clean-up")
			p.resume("clean-up")
			p.want(2*time.Hour, "clean-up")
			p.want(time.Hour, "clean-up", "delete")
			p.wantFindings()
		},
	})
}

func TestTaskMailQueue(t *testing.T) {
	playTable(t, "docs/concepts.md", "A queue of mails", map[string]func(*service){
		"a failure": func(p *service) {
			p.answer("first", rig.ErrBoom)
			p.send("ada", "first")
			p.send("ada", "second")
			p.send("bob", "other")
			p.want(0, "mail", "first", "other")
			p.want(9*time.Hour, "mail", append(times(19, "first"), "second")...)
			p.wantRetriesFor("mail", 4*time.Hour)
			p.want(0, "undelivered", "marked first")
			p.outage(29 * oneDay)
			p.want(2*time.Hour, "mail")
			p.wantFindings("failing")
			p.answer("first", nil)
			p.redriveAll(chronos.Query{Job: "mail", Stage: chronos.StageFailed})
			p.want(time.Minute, "mail", "first")
			p.wantFindings()
		},
		"a crash": func(p *service) {
			p.send("ada", "first")
			p.send("ada", "second")
			p.want(0, "mail", "first")
			p.crash()
			p.want(time.Minute, "mail", "first", "second")
		},
		"an outage": func(p *service) {
			p.send("ada", "first")
			p.send("ada", "second")
			p.must(errorOf(p.mail.Trigger(p.ctx, Mail{ID: "delayed"}, chronos.TriggerRequest{Group: "customer/ada", At: time.Now().Add(oneDay)})))
			p.want(0, "mail", "first")
			p.outage(100 * oneDay)
			p.want(time.Minute, "mail", "second", "delayed")
		},
		"a pause": func(p *service) {
			p.answer("begun", chronos.RetryAfter(time.Minute, rig.ErrBoom))
			p.send("bob", "begun")
			p.want(time.Second, "mail", "begun")
			p.answer("begun", nil)
			p.pause("mail")
			p.send("ada", "new")
			p.want(time.Hour, "mail")
			p.resume("mail")
			p.want(time.Minute, "mail", "new", "begun")
		},
	})
}

func TestTaskMonthlyBill(t *testing.T) {
	playTable(t, "docs/concepts.md", "A monthly bill", map[string]func(*service){
		"a failure": func(p *service) {
			p.answer("ada 2000-01", rig.ErrBoom)
			p.subscribe("ada", 1)
			p.AdvanceToDue("bill")
			p.want(2*oneDay, "bill", times(50, "ada 2000-01")...)
			p.wantRetriesFor("bill", 20*time.Hour)
			p.outage(29*oneDay - time.Hour)
			p.want(2*time.Hour, "bill", "ada 2000-02")
			p.outage(330 * oneDay)
			p.Advance(2 * time.Hour)
			p.take("bill")
			p.wantFindings("failing")
			p.answer("ada 2000-01", nil)
			p.redriveAll(chronos.Query{Job: "bill", Stage: chronos.StageFailed})
			p.want(time.Minute, "bill", "ada 2000-01")
			p.wantFindings()
		},
		"a crash": func(p *service) {
			p.subscribe("ada", 1)
			due := p.AdvanceToDue("bill")
			p.crash()
			p.want(time.Minute, "bill", "ada 2000-01", "ada 2000-01")
			p.AssertRan("bill", due)
		},
		"an outage": func(p *service) {
			p.subscribe("ada", 31)
			p.outage(400 * oneDay)
			var year []string
			for month := 1; month <= 12; month++ {
				year = append(year, fmt.Sprintf("ada 2000-%02d", month))
			}
			p.want(time.Minute, "bill", append(year, "ada 2001-01")...)
			p.wantFindings()
		},
		"a pause of the job": func(p *service) {
			p.subscribe("ada", 1)
			p.pause("bill")
			p.want(13*time.Hour, "bill")
			p.resume("bill")
			p.want(time.Minute, "bill", "ada 2000-01")
			p.wantFindings()
		},
	})
	for _, c := range []struct {
		from, to, calls int
		triggers        bool
	}{{from: 1, to: 3, calls: 2}, {from: 3, to: 1}, {from: 3, to: 1, calls: 1, triggers: true}} {
		withService(t, fmt.Sprintf("a change on day 2: %+v", c), func(p *service) {
			p.subscribe("ada", c.from)
			p.outage(oneDay)
			p.Advance(time.Minute)
			p.subscribe("ada", c.to)
			if c.triggers {
				p.must(errorOf(p.Scheduler().Trigger(p.ctx, "bill", chronos.TriggerRequest{Group: "customer/ada"})))
			}
			p.outage(20 * oneDay)
			p.want(time.Minute, "bill", times(c.calls, "ada 2000-01")...)
		})
	}
	withService(t, "local time", func(p *service) {
		tokyo := rig.Zone("Asia/Tokyo")
		p.must(errorOf(p.bill.Schedule(p.ctx, "customer/ada", chronos.Cron("0 12 31 * *").OrLastDay().In(tokyo), "ada")))
		p.wantBillsUpToMarch("ada 2000-01", "ada 2000-02")
		p.AssertRan("bill", time.Date(2000, 2, 29, 12, 0, 0, 0, tokyo))
	})
	withService(t, "HoldAll holds retries", func(p *service) {
		p.declined()
		p.must(p.Scheduler().PauseWith(p.ctx, "bill", chronos.PauseOptions{HoldAll: true}))
		p.want(2*time.Hour, "bill")
		p.resume("bill")
		p.want(time.Minute, "bill", "ada 2000-01")
	})
}

// failForGood has Ada's first mail or bill fail, and checks that it is reported.
func (p *service) failForGood(job string) {
	p.answer("ada 2000-01", chronos.Permanent(rig.ErrBoom))
	if job == "mail" {
		p.send("ada", "ada 2000-01")
	} else {
		p.subscribe("ada", 1)
	}
	p.want(14*time.Hour, job, "ada 2000-01")
	p.wantFindings("failing")
}

func TestTaskReportsEnd(t *testing.T) {
	t.Parallel()
	for job, lasts := range map[string]time.Duration{"mail": 30 * oneDay, "bill": 365 * oneDay} {
		withService(t, "a dismissed "+job, func(p *service) {
			p.failForGood(job)
			p.must(errorOf(p.Scheduler().DismissAll(p.ctx, chronos.Query{Job: job})))
			p.want(time.Minute, job)
			p.wantFindings()
		})
		withService(t, "an old "+job, func(p *service) {
			p.failForGood(job)
			p.outage(lasts)
			p.Advance(2 * time.Hour)
			p.wantFindings()
		})
	}
}

func TestTaskMonitor(t *testing.T) {
	playTable(t, "docs/concepts.md", "A monitor", map[string]func(*service){
		"a failure": func(p *service) {
			p.answer("shop is up", rig.ErrBoom)
			p.watch("shop")
			p.want(59*time.Second, "monitor", "shop is up")
			p.answer("shop is up", nil)
			p.want(time.Minute, "monitor", "shop is up")
			p.wantFindings()
			p.answer("shop is up", rig.ErrBoom)
			p.want(10*time.Minute, "monitor", times(10, "shop is up")...)
			p.wantFindings("failing")
		},
		"a crash": func(p *service) {
			p.watch("shop")
			p.crash()
			p.want(30*time.Second, "monitor", "shop is up", "shop is up")
			p.wantFindings()
		},
		"an outage": func(p *service) {
			p.watch("shop")
			p.want(10*time.Second, "monitor", "shop is up")
			p.outage(oneDay)
			p.want(10*time.Second, "monitor", "shop is up")
			p.wantFindings()
		},
		"a pause": func(p *service) {
			p.watch("shop")
			p.want(10*time.Second, "monitor", "shop is up")
			p.pause("monitor")
			p.want(time.Hour, "monitor")
			p.resume("monitor")
			p.want(40*time.Second, "monitor")
			p.want(20*time.Second, "monitor", "shop is up")
			p.wantFindings()
		},
	})
	withService(t, "a silent site is a result", func(p *service) {
		p.watch("silent")
		p.want(30*time.Second, "monitor", "silent is down")
		p.AssertNoFailures()
	})
	withService(t, "a shutdown is no result", func(p *service) {
		p.watch("silent")
		p.Stop("node-1")
		p.want(time.Minute, "monitor")
	})
}

// declined leaves Ada with a bill for January whose retry, in an hour, will succeed.
func (p *service) declined() {
	p.answer("ada 2000-01", chronos.RetryAfter(time.Hour, rig.ErrBoom))
	p.subscribe("ada", 1)
	p.want(12*time.Hour+time.Second, "bill", "ada 2000-01")
	p.answer("ada 2000-01", nil)
}

// wantBillsUpToMarch checks the bills up to that of March.
func (p *service) wantBillsUpToMarch(want ...string) {
	p.t.Helper()
	p.outage(65 * oneDay)
	p.want(time.Minute, "bill", want...)
}

func TestChooseHowToStopACustomer(t *testing.T) {
	playTable(t, "docs/customers.md", "Stop a customer", map[string]func(*service){
		"leaves now": func(p *service) {
			p.declined()
			p.must(unsubscribe(p.ctx, p.bill, "ada"))
			p.wantBillsUpToMarch()
			p.wantFindings()
		},
		"leaves when the paid period ends": func(p *service) {
			p.declined()
			end := time.Date(2000, 3, 1, 12, 0, 0, 0, time.UTC)
			p.must(errorOf(p.bill.Schedule(p.ctx, "customer/ada", chronos.Cron("0 12 1 * *").Until(end.Add(-time.Second)), "ada")))
			p.wantBillsUpToMarch("ada 2000-01", "ada 2000-02")
		},
		"takes a break": func(p *service) {
			p.declined()
			p.must(p.Scheduler().PauseGroup(p.ctx, "bill", "customer/ada", "holiday"))
			p.must(errorOf(p.bill.Trigger(p.ctx, "extra", chronos.TriggerRequest{Group: "customer/ada"})))
			p.wantBillsUpToMarch()
			p.must(p.Scheduler().ResumeGroup(p.ctx, "bill", "customer/ada"))
			p.redriveAll(chronos.Query{Job: "bill", NeverRan: true})
			p.want(time.Minute, "bill", "ada 2000-01", "extra 2000-01")
			p.wantFindings()
		},
		"does not need the waiting work": func(p *service) {
			p.declined()
			p.must(errorOf(p.bill.Cancel(p.ctx, "customer/ada")))
			p.wantBillsUpToMarch("ada 2000-02", "ada 2000-03")
		},
		"wants their data deleted": func(p *service) {
			p.send("ada", "welcome")
			p.declined()
			p.must(errorOf(p.Scheduler().Erase(p.ctx, "customer/ada")))
			p.AssertLedger("mail")
			p.AssertLedger("bill")
			p.wantBillsUpToMarch()
		},
	})
	withService(t, "Unschedule alone", func(p *service) {
		p.declined()
		p.must(errorOf(p.bill.Trigger(p.ctx, "extra", chronos.TriggerRequest{Group: "customer/ada"})))
		p.must(p.bill.Unschedule(p.ctx, "customer/ada"))
		p.wantBillsUpToMarch("ada 2000-01", "extra 2000-01")
	})
	withService(t, "leaving ends the report of a failed bill", func(p *service) {
		p.failForGood("bill")
		p.must(unsubscribe(p.ctx, p.bill, "ada"))
		p.want(time.Hour, "bill")
		p.wantFindings()
	})
	withService(t, "a break with an actor is not owed either", func(p *service) {
		p.subscribe("ada", 1)
		p.must(p.Scheduler().PauseGroup(chronos.WithActor(p.ctx, "support"), "bill", "customer/ada", ""))
		p.want(13*time.Hour, "bill")
		p.must(p.Scheduler().ResumeGroup(p.ctx, "bill", "customer/ada"))
		p.redriveAll(chronos.Query{Job: "bill", NeverRan: true, Group: "customer/ada"})
		p.want(time.Minute, "bill")
		p.wantFindings()
	})
	withService(t, "a pause of the job keeps the bills until the customer leaves", func(p *service) {
		p.subscribe("ada", 1)
		p.must(p.Scheduler().Pause(p.ctx, "bill", ""))
		p.wantBillsUpToMarch()
		p.must(unsubscribe(p.ctx, p.bill, "ada"))
		p.must(p.Scheduler().Resume(p.ctx, "bill"))
		p.want(time.Hour, "bill")
		p.wantFindings()
	})
	withService(t, "a pause outlasts the schedule", func(p *service) {
		p.subscribe("ada", 1)
		p.must(p.Scheduler().PauseGroup(p.ctx, "bill", "customer/ada", ""))
		p.must(p.bill.Unschedule(p.ctx, "customer/ada"))
		p.subscribe("ada", 1)
		p.wantBillsUpToMarch()
	})
	withService(t, "a customer leaves during a break, and returns", func(p *service) {
		p.subscribe("ada", 1)
		p.must(p.Scheduler().PauseGroup(p.ctx, "bill", "customer/ada", ""))
		p.must(unsubscribe(p.ctx, p.bill, "ada"))
		p.subscribe("ada", 1)
		p.wantBillsUpToMarch("ada 2000-01", "ada 2000-02", "ada 2000-03")
	})
	withService(t, "a break with known dates", func(p *service) {
		p.must(errorOf(p.bill.Schedule(p.ctx, "customer/ada", chronos.Cron("0 12 1 * *").ExceptDays("2000-02-01..2000-02-14"), "ada")))
		p.wantBillsUpToMarch("ada 2000-01", "ada 2000-03")
	})
	withService(t, "a break with a known end", func(p *service) {
		monthly := chronos.Cron("0 12 1 * *")
		p.must(errorOf(p.bill.Schedule(p.ctx, "customer/ada", monthly, "ada")))
		p.must(errorOf(p.bill.Schedule(p.ctx, "customer/ada", monthly.From(time.Date(2000, 2, 1, 12, 0, 0, 0, time.UTC)), "ada")))
		p.wantBillsUpToMarch("ada 2000-02", "ada 2000-03")
	})
}

func TestChooseHowToAvoidDuplicates(t *testing.T) {
	// Of four calls, the second comes while the first item waits, the third while it runs, and the last after its end.
	sends := func(req chronos.TriggerRequest, want ...string) func(*service) {
		return func(p *service) {
			req.Group = "customer/ada"
			req.At = time.Now().Add(time.Minute)
			for i, wait := range []time.Duration{0, time.Minute, time.Hour, time.Hour} {
				id := fmt.Sprint(i + 1)
				x, err := p.mail.Trigger(p.ctx, Mail{ID: id}, req)
				p.must(err)
				if stored := req.Replace || slices.Contains(want, id); x.Duplicate == stored {
					p.t.Errorf("call %s: Duplicate is %t", id, x.Duplicate)
				}
				p.Advance(wait)
			}
			p.want(0, "mail", want...)
		}
	}
	playTable(t, "docs/queue.md", "Avoid duplicates", map[string]func(*service){
		"once for each event":            sends(chronos.TriggerRequest{Key: "receipt/17"}, "1"),
		"with the newest data or time":   sends(chronos.TriggerRequest{Replace: true}, "2", "3", "4"),
		"unless it is already under way": sends(chronos.TriggerRequest{Unique: true}, "1", "4"),
	})
	withService(t, "Replace ends a retry", func(p *service) {
		p.answer("old", chronos.RetryAfter(time.Minute, rig.ErrBoom))
		p.send("ada", "old")
		p.want(time.Second, "mail", "old")
		p.must(errorOf(p.mail.Trigger(p.ctx, Mail{ID: "new"}, chronos.TriggerRequest{Group: "customer/ada", Replace: true})))
		p.want(time.Hour, "mail", "new")
	})
	withService(t, "a key outlasts a failure and Cancel by 30 days", func(p *service) {
		p.answer("failed", chronos.Permanent(rig.ErrBoom))
		sendBoth := func() {
			p.send("ada", "failed")
			p.send("bob", "canceled")
		}
		sendBoth()
		p.want(0, "mail", "failed", "canceled")
		p.must(errorOf(p.mail.Cancel(p.ctx, "customer/bob")))
		p.outage(29 * oneDay)
		p.Advance(2 * time.Hour)
		sendBoth()
		p.want(oneDay, "mail")
		sendBoth()
		p.want(time.Minute, "mail", "failed", "canceled")
	})
}

func TestChooseTheFirstRun(t *testing.T) {
	start := time.Date(2000, 1, 3, 15, 30, 0, 0, time.UTC)
	firstRun := func(schedule chronos.Schedule, want string) func(*service) {
		return func(p *service) {
			p.Advance(time.Hour)
			next, err := p.bill.Schedule(p.ctx, "customer/ada", schedule, "ada")
			if got := next.Format("Jan 2 15:04"); got != want || err != nil {
				p.t.Errorf("%s is first due on %s, want %s (%v)", schedule, got, want, err)
			}
		}
	}
	playTable(t, "docs/schedules.md", "Choose the first run", map[string]func(*service){
		"at `t`, and then after each interval":                       firstRun(chronos.Every(oneDay).StartingAt(start), "Jan 3 15:30"),
		"at its usual times, but not before `t`":                     firstRun(chronos.Cron("0 9 * * *").From(start), "Jan 4 09:00"),
		"in step with `t`, also before `t`":                          firstRun(chronos.Every(oneDay).Anchor(start), "Jan 1 15:30"),
		"after `d`, and then `d` after each scheduled run has ended": firstRun(chronos.After(oneDay), "Jan 2 01:00"),
	})
	withService(t, "an old start", firstRun(chronos.Every(oneDay).StartingAt(rig.At("00:44:00")), "Jan 2 00:44"))
	withService(t, "a recent start", firstRun(chronos.Every(oneDay).StartingAt(rig.At("00:59:00")), "Jan 1 00:59"))
	withService(t, "a schedule is under way", func(p *service) {
		p.must(errorOf(p.bill.Schedule(p.ctx, "customer/ada", chronos.Cron("30 * * * *"), "ada")))
		firstRun(chronos.Every(oneDay).StartingAt(rig.At("00:59:00")), "Jan 2 00:59")(p)
	})
	withService(t, "Every alone", firstRun(chronos.Every(oneDay), "Jan 2 00:00"))
}

func TestWhatLeavesCustomersSchedulesAlone(t *testing.T) {
	t.Parallel()
	withService(t, "calls", func(p *service) {
		s := p.Scheduler()
		due, err := subscribe(p.ctx, p.bill, "ada", 1)
		p.must(err)
		if job, err := s.Get(p.ctx, "bill"); err != nil || !job.State.NextDue.IsZero() {
			p.t.Errorf("the job is due at %s (%v)", job.State.NextDue, err)
		}
		if err := s.SkipRun(p.ctx, "bill", due); !errors.Is(err, chronos.ErrConflict) {
			p.t.Errorf("SkipRun: %v", err)
		}
		p.want(13*time.Hour, "bill", "ada 2000-01")
		if of, err := p.bill.ScheduleOf(p.ctx, "customer/ada"); err != nil || !of.NextDue.Equal(due.AddDate(0, 1, 0)) || of.Last == nil || !of.Last.Due.Equal(due) {
			p.t.Errorf("ScheduleOf: %+v, %v", of, err)
		}
		if n, err := s.Backfill(p.ctx, "bill", chronos.BackfillRequest{From: due.Add(-time.Hour), To: time.Now()}); !errors.Is(err, chronos.ErrInvalid) {
			p.t.Errorf("Backfill: %d, %v", n, err)
		}
	})
	withService(t, "Replace", func(p *service) {
		p.declined()
		p.must(errorOf(p.bill.Trigger(p.ctx, "extra", chronos.TriggerRequest{Group: "customer/ada", Replace: true})))
		p.want(2*time.Hour, "bill", "ada 2000-01", "extra 2000-01")
	})
	synctest.Test(t, func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{Declare: func(s *chronos.Scheduler) error {
			job := chronos.Job{ID: "sync", RunAtStart: true, RemoveAfter: true, MaxRuns: 2, SucceedWithin: 90 * time.Minute, Schedule: chronos.At(rig.At("00:10:00"))}
			return errorOf(chronos.Define(s, job, func(_ context.Context, x chronos.Execution, _ struct{}) error {
				if x.Group == "bob" {
					return rig.ErrBoom
				}
				return nil
			}).ScheduleAll(t.Context(), []chronos.GroupSchedule[struct{}]{
				{Group: "ada", Schedule: chronos.Cron("30 * * * *")}, {Group: "bob", Schedule: chronos.Cron("30 * * * *")},
			}))
		}})
		k.AdvanceTo(rig.At("02:45:00"))
		k.AssertLedger("sync", "2000-01-01T00:00:00Z trigger succeeded", "2000-01-01T00:10:00Z succeeded",
			`2000-01-01T00:30:00Z for "ada" succeeded`, `2000-01-01T00:30:00Z for "bob" failed`,
			`2000-01-01T01:30:00Z for "ada" succeeded`, `2000-01-01T01:30:00Z for "bob" failed`)
		if state := k.Jobs()[0].State; state.Overdue || state.Schedules != 2 {
			t.Errorf("the job is %+v", state)
		}
	})
}

// The handler can tell that work is late, because each attempt sees the time that was last asked for.
func TestLateWorkIsRecognized(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		errTooLate := errors.New("too late")
		due := rig.At("05:00:00")
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
			for id, schedule := range map[string]chronos.Schedule{"scheduled": chronos.At(due), "delayed": {}, "immediate": {}} {
				job := chronos.Job{ID: id, Schedule: schedule, StartDeadline: time.Hour, Retry: chronos.Retry{MaxAttempts: 9}}
				chronos.Define(s, job, func(_ context.Context, x chronos.Execution, _ struct{}) error {
					if time.Since(cmp.Or(x.At, x.Due)) > time.Hour {
						return chronos.Permanent(errTooLate)
					}
					return chronos.RetryAfter(time.Minute, rig.ErrBoom)
				})
			}
		}})
		trigger := func(job string, at time.Time) {
			if _, err := k.Scheduler().Trigger(t.Context(), job, chronos.TriggerRequest{Group: "ada", At: at, Replace: true}); err != nil {
				t.Fatal(err)
			}
		}
		trigger("delayed", rig.At("02:00:00"))
		trigger("delayed", due)
		k.AdvanceTo(due)
		trigger("immediate", time.Time{})
		k.Advance(time.Second)
		k.Stop("node-1")
		k.Advance(2 * time.Hour)
		k.Restart("node-1")
		k.Advance(time.Minute)
		for _, job := range []string{"scheduled", "delayed", "immediate"} {
			if x := k.Executions(job)[0]; x.Attempt != 2 || x.Error != errTooLate.Error() {
				t.Errorf("%s: attempt %d ends with %q", job, x.Attempt, x.Error)
			}
		}
	})
}

func TestLateWorkGivesWayToTheNextRun(t *testing.T) {
	t.Parallel()
	for _, overlap := range []chronos.Overlap{chronos.OverlapSkip, chronos.OverlapBufferOne} {
		synctest.Test(t, func(t *testing.T) {
			k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
				job := chronos.Job{ID: "backup", Schedule: chronos.Cron("0 1 * * *"), Overlap: overlap}
				chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
					if time.Since(x.Due) > time.Hour {
						return chronos.Permanent(rig.ErrBoom)
					}
					return rig.Busy(time.Second)(ctx, x)
				})
			}})
			k.AdvanceToDue("backup")
			k.Kill("node-1")
			k.Advance(oneDay + 10*time.Minute)
			k.Restart("node-1")
			k.Advance(time.Minute)
			k.AssertLedger("backup", "2000-01-01T01:00:00Z failed after 2 attempts", "2000-01-02T01:00:00Z succeeded")
		})
	}
}

func TestFailuresBetweenPollsAddUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) {
			job := chronos.Job{ID: "poll", Schedule: chronos.At(rig.At("00:01:00")), Retry: chronos.Retry{MaxAttempts: 2}}
			chronos.Define(s, job, func(_ context.Context, x chronos.Execution, _ struct{}) error {
				if x.Attempt%5 == 0 {
					return rig.ErrBoom
				}
				return chronos.RetryAfter(time.Minute, nil)
			})
		}})
		k.Advance(time.Hour)
		k.AssertLedger("poll", "2000-01-01T00:01:00Z failed after 10 attempts")
	})
}

// If the work after one final failure keeps failing, that neither repeats nor holds up the work after the others.
func TestFinalFailuresAreHandledApart(t *testing.T) {
	t.Parallel()
	withService(t, "one of four", func(p *service) {
		s := p.Scheduler()
		note := func(ctx context.Context, _ chronos.Execution) error {
			for failed, err := range chronos.Parents(ctx) {
				if err != nil {
					return err
				}
				x, err := s.Execution(ctx, failed.ID)
				if err != nil {
					return err
				}
				if x.Group == "ada" {
					return rig.ErrBoom
				}
				if err := p.effect(ctx, "note", x.Group); err != nil {
					return err
				}
			}
			return nil
		}
		p.must(errorOf(s.Put(p.ctx, chronos.Job{
			ID: "note", Handler: "note", Retry: chronos.Retry{MaxAttempts: 20}, Overlap: chronos.OverlapAllowAll,
			Follow: chronos.Follow{Job: "mail", On: chronos.FollowFailure, Each: true},
		})))
		p.answer("bounces", chronos.Permanent(rig.ErrBoom))
		for _, group := range []string{"ada", "bob", "cy", "di"} {
			p.must(errorOf(p.mail.Trigger(p.ctx, Mail{ID: "bounces"}, chronos.TriggerRequest{Group: group})))
			p.Advance(time.Second)
		}
		p.must(s.Handle("note", note)) // so late that the failures wait together
		p.Advance(time.Minute)
		if got := slices.Sorted(slices.Values(p.take("note"))); !slices.Equal(got, []string{"bob", "cy", "di"}) {
			p.t.Errorf("the failures of %q are noted", got)
		}
	})
}
