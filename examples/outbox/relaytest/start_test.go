package relaytest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// slowDeletions lets each page take some time.
func slowDeletions(d time.Duration) func(string) error {
	return func(query string) error {
		if strings.HasPrefix(query, "DELETE") {
			time.Sleep(d)
		}
		return nil
	}
}

// fill commits rows so large that each is a page, if only by their column payload_size.
func (p *service) fill(job string, pages int) {
	p.commit(job, numbered("-", pages)...)
	p.exec("UPDATE {table} SET payload_size = 5000000 WHERE job = '" + job + "'")
}

// A restart is a service that has had a relay, and has been down for a minute. It is open again, and does not run yet.
type restart struct {
	*service
	node  *rig.Node
	began time.Time
}

// afterOutage lets prepare store timers during the first life, which ends at 00:00:10.
func afterOutage(t *testing.T, prepare, test func(r *restart)) {
	onNode(t, func(p *service, node *rig.Node) {
		r := &restart{service: p, node: node}
		node.MustHandle(rig.Succeed)
		p.relay()
		node.Start()
		prepare(r)
		node.AdvanceTo("00:00:10")
		r.again(time.Minute)
		test(r)
	})
}

func (r *restart) again(downtime time.Duration) {
	r.node.StopFor(downtime)
	r.s = r.node.Scheduler
	r.node.MustHandle(rig.Succeed)
	r.node.ForgetCalls()
	r.began = time.Now()
}

// starts returns how long after the restart each job has started first, within some time.
func (r *restart) starts(within time.Duration) map[string]time.Duration {
	time.Sleep(time.Until(r.began.Add(within)))
	starts := map[string]time.Duration{}
	for i, x := range r.node.Calls() {
		if _, has := starts[x.Job]; !has && x.Job != "rows" {
			starts[x.Job] = r.node.CallTimes()[i].Sub(r.began).Truncate(100 * time.Millisecond)
		}
	}
	return starts
}

func delayedItem(r *restart) {
	r.put(chronos.Job{ID: "rows"})
	r.node.MustTrigger("mail", chronos.TriggerRequest{At: rig.At("00:00:30")})
}

func TestWaitingRowsGoBeforeTimers(t *testing.T) {
	afterOutage(t, func(r *restart) {
		delayedItem(r)
		r.put(chronos.Job{ID: "remind"}, chronos.Job{ID: "hourly", Schedule: chronos.Cron("1 * * * *")})
		r.node.MustTrigger("remind", chronos.TriggerRequest{Group: "a", At: rig.At("00:00:30")})
		r.node.MustTrigger("remind", chronos.TriggerRequest{Group: "b", At: rig.At("00:00:30")})
		r.node.MustHandleAs("sleep", func(ctx context.Context, _ chronos.Execution) error { return chronos.Sleep(ctx, "nap", time.Minute) })
		r.node.MustPut(chronos.Job{ID: "sleeper", Handler: "sleep"})
		r.node.MustTrigger("sleeper", chronos.TriggerRequest{})
	}, func(r *restart) {
		r.node.MustHandleAs("sleep", rig.Succeed)
		r.fill("rows", 3)
		r.commitRequests("remind", chronos.TriggerRequest{Group: "a", Replace: true, At: rig.At("12:00:00")})
		r.commitCancel("remind", "b")
		r.watch(slowDeletions(900 * time.Millisecond))
		r.node.Start()
		time.Sleep(500 * time.Millisecond)
		r.relay()
		r.want("starts", r.starts(10*time.Second), "map[hourly:5.4s mail:5.4s sleeper:5.4s]")
	})
}

func TestHowLongTimersWait(t *testing.T) {
	for name, c := range map[string]struct {
		begin func(r *restart)
		want  string
	}{
		"no relay comes":  {func(*restart) {}, "1s"},
		"no row waits":    {func(r *restart) { r.relay() }, "0s"},
		"a long backlog":  {func(r *restart) { r.fill("rows", 40); r.watch(slowDeletions(time.Second)); r.relay() }, "30s"},
		"a dead database": {func(r *restart) { r.fill("rows", 1); r.watch(failPolls); r.relay() }, "0s"},
		"a hung database": {func(r *restart) { r.fill("rows", 1); r.watch(slowDeletions(20 * time.Second)); r.relay() }, "2s"},
		"held rows": {func(r *restart) {
			r.fill("missing", 40)
			r.exec("UPDATE {table} SET held = 1")
			r.watch(func(query string) error {
				if strings.Contains(query, "held = 1 AND id >") {
					time.Sleep(30 * time.Millisecond)
				}
				return nil
			})
			r.relay()
		}, "0s"},
		"held rows that can pass now": {func(r *restart) {
			r.fill("rows", 5)
			r.exec("UPDATE {table} SET held = 1")
			r.watch(slowDeletions(200 * time.Millisecond))
			r.relay()
		}, "1.4s"},
		"new rows": {func(r *restart) {
			r.fill("rows", 2)
			r.watch(slowDeletions(time.Second))
			r.relay()
			time.AfterFunc(1050*time.Millisecond, func() { r.fill("rows", 20) })
		}, "2.1s"},
	} {
		afterOutage(t, delayedItem, func(r *restart) {
			c.begin(r)
			synctest.Wait()
			r.node.Start()
			r.want(name, r.starts(time.Minute), "map[mail:"+c.want+"]")
			r.before.Store(nil)
		})
	}
}

func TestRunWaitsForEachTable(t *testing.T) {
	afterOutage(t, func(r *restart) {
		delayedItem(r)
		r.relay()
	}, func(r *restart) {
		r.relay()
		r.node.Start()
		time.Sleep(700 * time.Millisecond)
		r.relay()
		r.want("with two", r.starts(2*time.Second), "map[mail:700ms]")

		// The program has no outbox any more.
		r.node.MustTrigger("mail", chronos.TriggerRequest{At: time.Now().Add(3 * time.Minute)})
		r.again(0)
		r.node.Start()
		time.Sleep(61 * time.Second)
		r.again(3 * time.Minute)
		r.node.Start()
		r.want("without any", r.starts(2*time.Second), "map[mail:0s]")
	})
}

// Each job has ten seconds left at the restart, and waits for half of that.
func TestHoldLosesNoWork(t *testing.T) {
	const left = 50 * time.Second // after 00:00:30
	minutely := chronos.Cron("30 * * * * *")
	afterOutage(t, func(r *restart) {
		r.put(chronos.Job{ID: "rows"},
			chronos.Job{ID: "expires", Expires: left}, chronos.Job{ID: "deadline", StartDeadline: left}, chronos.Job{ID: "patient", Expires: time.Hour},
			chronos.Job{ID: "run-expires", Schedule: minutely, Expires: left}, chronos.Job{ID: "run-deadline", Schedule: minutely, StartDeadline: left},
			chronos.Job{ID: "run-window", Schedule: minutely, CatchUpWindow: left}, chronos.Job{ID: "run-next", Schedule: chronos.Cron("20 * * * * *")},
			chronos.Job{ID: "new-row", StartDeadline: 10 * time.Second}, chronos.Job{ID: "too-late", Expires: time.Second})
		for _, job := range []string{"expires", "deadline", "patient", "new-row", "too-late"} {
			r.node.MustTrigger(job, chronos.TriggerRequest{At: rig.At("00:00:30"), Group: "a"})
		}
		r.node.MustHandleAs("fail", func(context.Context, chronos.Execution) error {
			return chronos.RetryAfter(30*time.Second, errors.New("later"))
		})
		r.node.MustPut(chronos.Job{ID: "retry", Handler: "fail", Retry: chronos.Retry{MaxAttempts: 5, MaxElapsed: 80 * time.Second}})
		r.node.MustTrigger("retry", chronos.TriggerRequest{})
	}, func(r *restart) {
		r.node.MustHandleAs("fail", rig.Succeed)
		r.commit("new-row", "a1")
		r.fill("rows", 40)
		r.watch(slowDeletions(time.Second))
		r.node.Start()
		r.relay()
		r.want("starts", r.starts(time.Minute), "map[deadline:5s expires:5s new-row:5s patient:30s retry:5s run-deadline:5s run-expires:5s run-next:5s run-window:5s]")
	})
}

func TestEachJobHasItsOwnLimit(t *testing.T) {
	afterOutage(t, func(r *restart) {
		r.put(chronos.Job{ID: "rows"}, chronos.Job{ID: "deadline", StartDeadline: 50 * time.Second}, chronos.Job{ID: "later", StartDeadline: 56 * time.Second})
		r.node.MustTrigger("later", chronos.TriggerRequest{At: rig.At("00:00:30")})
		r.node.MustTrigger("deadline", chronos.TriggerRequest{At: rig.At("00:00:30")})
	}, func(r *restart) {
		r.fill("rows", 10)
		r.watch(slowDeletions(time.Second))
		r.node.Start()
		r.relay()
		r.want("starts", r.starts(20*time.Second), "map[deadline:5s later:8s]")
	})
}

func TestNoTwoShortStartsHoldTimers(t *testing.T) {
	afterOutage(t, delayedItem, func(r *restart) {
		r.fill("rows", 100)
		r.watch(slowDeletions(500 * time.Millisecond))
		var lives []string
		for range 4 {
			r.relay()
			synctest.Wait()
			r.node.Start()
			r.node.MustTrigger("mail", chronos.TriggerRequest{At: time.Now().Add(time.Second)})
			lives = append(lives, fmt.Sprint(len(r.starts(2*time.Second))))
			r.again(time.Minute)
		}
		r.want("jobs that have started in each life", lives, "[0 1 0 1]")
		r.relay()
		for range 2 { // the same goes for two calls of Run
			r.node.MustTrigger("mail", chronos.TriggerRequest{At: time.Now().Add(time.Millisecond)})
			r.node.Start()
			time.Sleep(time.Second)
			r.node.StopRun()
			lives = append(lives, fmt.Sprint(len(r.starts(0))))
		}
		r.want("in each call", lives[4:], "[0 1]")

		// A start whose timers have gone on does not count.
		r.exec("DELETE FROM {table}")
		for range 2 {
			r.node.MustTrigger("mail", chronos.TriggerRequest{At: time.Now().Add(time.Second)})
			r.again(time.Minute)
			r.node.Start()
			r.want("starts", r.starts(2*time.Second), "map[mail:1s]")
		}
	})
}

func TestTimersOfACluster(t *testing.T) {
	names := []string{"a", "b", "c"}
	rig.InCluster(t, names, func(t *testing.T, c *rig.Cluster) {
		p := newSimulated(t, c.LeaderNode())
		p.put(mail)
		c.MustPut(chronos.Job{ID: "rows", Handler: "none"})
		relayOn := func(names ...string) {
			for _, name := range names {
				p.run(p.watchedBox(), c.Nodes[name])
			}
			synctest.Wait()
		}
		relayOn(names...)
		remindIn := func(d time.Duration) {
			_, err := c.LeaderNode().Trigger(p.Context(), "mail", chronos.TriggerRequest{Group: "a", At: time.Now().Add(d)})
			p.must(err)
		}
		p.watch(slowDeletions(time.Second))
		for name, stop := range map[string]func(){"a stop": c.CloseAll, "a crash": func() { c.Kill(names...) }} {
			remindIn(time.Minute)
			stop()
			time.Sleep(2 * time.Minute)
			p.fill("rows", 3)
			p.commitRequests("mail", chronos.TriggerRequest{Group: "a", Replace: true, At: time.Now().Add(24 * time.Hour)})
			c.Open(names...)
			time.Sleep(3 * time.Second) // the programs have more to prepare
			for _, node := range names {
				c.Run(node, "h")
			}
			relayOn(names...)
			time.Sleep(15 * time.Second)
			p.want("reminders after "+name, len(c.Starts()), 0)
		}

		// The first leader does not last.
		remindIn(time.Minute)
		c.CloseAll()
		time.Sleep(2 * time.Minute)
		p.fill("rows", 6)
		p.commitRequests("mail", chronos.TriggerRequest{Group: "a", Replace: true, At: time.Now().Add(24 * time.Hour)})
		c.Open(names...)
		for _, node := range names {
			c.Run(node, "h")
		}
		relayOn(names...)
		time.Sleep(2 * time.Second)
		first := c.Leader()
		c.Close(first)
		c.Open(first)
		c.Run(first, "h")
		relayOn(first)
		time.Sleep(time.Minute)
		p.want("reminders after a change of the leader", len(c.Starts()), 0)

		// A node joins, and takes over, while rows wait.
		p.fill("rows", 100)
		joiner := c.Follower()
		c.Close(joiner)
		c.Open(joiner)
		c.Run(joiner, "h")
		relayOn(joiner)
		time.Sleep(time.Second)
		remindIn(time.Second)
		c.Close(c.Leader())
		time.Sleep(5 * time.Second)
		p.want("reminders in a working cluster", len(c.Starts()), 1)
		p.before.Store(nil)
	})
}
