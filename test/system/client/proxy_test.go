package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// proxied is a client behind a proxy, with a name for the job and the group of one case.
type proxied struct {
	*testing.T
	ctx  context.Context
	s    *chronos.Scheduler
	c    *chronosclient.Client
	name string
	// repeat lets a node fail at the next write, after serving it or before. The proxy repeats it after meanwhile.
	repeat func(served bool, meanwhile func())
}

func nothing() {}

func (p proxied) putTheirs() {
	must(p.s.Put(p.ctx, chronos.Job{ID: p.name, Handler: "h", Description: "theirs"}))
}

func (p proxied) putMine(version uint64) (chronosclient.Job, error) {
	return p.c.Put(p.ctx, chronosclient.Job{ID: p.name, Handler: "h", Description: "mine", Version: version})
}

func (p proxied) remove() {
	equal(p.T, "deletion", p.s.DeleteWith(p.ctx, p.name, chronos.DeleteOptions{Erase: true}), nil)
}

func (p proxied) wantJob(description string) {
	p.Helper()
	job, _ := p.s.Get(p.ctx, p.name)
	equal(p.T, "stored job", job.Description, description)
}

func (p proxied) book(replace bool) string {
	return must(p.s.Trigger(p.ctx, p.name, chronos.TriggerRequest{Group: p.name, At: time.Now().Add(time.Hour), Replace: replace})).ID
}

func (p proxied) wantPending(n int) {
	p.Helper()
	equal(p.T, "pending items", must(p.s.Get(p.ctx, p.name)).State.Triggers, n)
}

func (p proxied) wantConflict(err error, uncertain bool) {
	p.Helper()
	if !errors.Is(err, chronosclient.ErrConflict) || errors.Is(err, chronosclient.ErrUncertain) != uncertain {
		p.Errorf("got %v, want a conflict; uncertain: %t", err, uncertain)
	}
}

// repeatedCalls has each call that writes.
var repeatedCalls = map[string]func(p proxied){
	"create": func(p proxied) {
		p.repeat(true, nothing)
		equal(p.T, "error", errOf(p.putMine(chronosclient.MustNotExist)), nil)
		p.repeat(true, nothing)
		p.wantConflict(errOf(p.putMine(chronosclient.MustNotExist)), false)
	},
	"create-just-after-its-time": func(p proxied) {
		late := chronos.At(time.Now().Add(-time.Minute)).String()
		p.repeat(true, nothing)
		equal(p.T, "error", errOf(p.c.Put(p.ctx, chronosclient.Job{ID: p.name, Handler: "h", Schedule: late, Version: chronosclient.MustNotExist})), nil)
	},
	"create-after-a-twin": func(p proxied) {
		p.repeat(false, func() { must(p.putMine(chronosclient.MustNotExist)) })
		p.wantConflict(errOf(p.putMine(chronosclient.MustNotExist)), false)
	},
	"edit": func(p proxied) {
		p.putTheirs()
		p.repeat(true, p.putTheirs)
		job, err := p.putMine(1)
		equal(p.T, "result", fmt.Sprint(job.Description, job.Version, err), "mine2 <nil>")
	},
	"put-before-an-edit": func(p proxied) {
		p.repeat(true, p.putTheirs)
		must(p.putMine(0))
		p.wantJob("theirs")
	},
	"put-before-a-deletion": func(p proxied) {
		p.repeat(true, p.remove)
		must(p.putMine(0))
		p.wantJob("")
	},
	"delete": func(p proxied) {
		p.putTheirs()
		p.repeat(true, func() {
			p.remove() // so that the new job has the same version
			p.putTheirs()
		})
		equal(p.T, "error", p.c.Delete(p.ctx, p.name, chronosclient.DeleteOptions{Version: 1}), nil)
		p.wantJob("theirs")
	},
	"erase-job": func(p proxied) {
		for _, meanwhile := range []func(){nothing, p.putTheirs} {
			p.putTheirs()
			p.repeat(true, meanwhile)
			equal(p.T, "error", p.c.Delete(p.ctx, p.name, chronosclient.DeleteOptions{Erase: true}), nil)
		}
		p.wantJob("theirs")
	},
	"erase-group": func(p proxied) {
		p.putTheirs()
		p.book(false)
		p.repeat(true, func() { p.book(false) })
		must(p.c.Erase(p.ctx, p.name))
		p.wantPending(1)
	},
	"trigger": func(p proxied) {
		p.putTheirs()
		p.repeat(true, nothing)
		equal(p.T, "duplicate", must(p.c.Trigger(p.ctx, p.name, request{Key: "k", At: time.Now().Add(time.Hour)})).Duplicate, false)
		p.wantPending(1)
		p.repeat(true, p.remove)
		equal(p.T, "before a deletion", errOf(p.c.Trigger(p.ctx, p.name, request{})), nil)
	},
	"signal-before-the-end": func(p proxied) {
		p.putTheirs()
		id := must(p.s.Trigger(p.ctx, p.name, chronos.TriggerRequest{Key: "k", At: time.Now().Add(time.Hour)})).ID
		p.repeat(true, nothing)
		equal(p.T, "by ID", p.c.Signal(p.ctx, id, "approved", nil), nil)
		p.repeat(true, func() { equal(p.T, "cancel", p.s.Cancel(p.ctx, id), nil) })
		equal(p.T, "by key", chronosclient.For[int](p.c, p.name).Signal(p.ctx, "k", "paid", 1), nil)
		p.wantConflict(p.c.Signal(p.ctx, id, "shipped", nil), false)
	},
	"triggers-before-an-erasure": func(p proxied) {
		p.putTheirs()
		later := time.Now().Add(time.Hour)
		p.repeat(true, func() { must(p.s.Erase(p.ctx, p.name)) })
		must(p.c.TriggerAll(p.ctx, p.name, []request{{Group: p.name, At: later}, {At: later}}))
		p.wantPending(1)
	},
	"schedules-before-an-erasure": func(p proxied) {
		p.putTheirs()
		erase := func() { must(p.s.Erase(p.ctx, p.name)) }
		p.repeat(true, erase)
		must(p.c.Schedule(p.ctx, p.name, p.name, "@daily", nil))
		rig.WantError(p.T, errOf(p.c.ScheduleOf(p.ctx, p.name, p.name)), chronosclient.ErrNotFound)
		p.repeat(true, erase)
		must(p.c.ScheduleAll(p.ctx, p.name, []chronosclient.GroupSchedule[[]byte]{{Group: p.name, Schedule: "@daily"}}))
		rig.WantError(p.T, errOf(p.c.ScheduleOf(p.ctx, p.name, p.name)), chronosclient.ErrNotFound)
	},
	"unschedule-before-a-schedule": func(p proxied) {
		p.putTheirs()
		p.repeat(true, func() { must(p.s.Schedule(p.ctx, p.name, p.name, chronos.Cron("@daily"), nil)) })
		equal(p.T, "error", p.c.Unschedule(p.ctx, p.name, p.name), nil)
		must(p.c.ScheduleOf(p.ctx, p.name, p.name))
	},
	"end-before-a-return": func(p proxied) {
		p.putTheirs()
		p.book(false)
		p.repeat(true, func() { must(p.s.Schedule(p.ctx, p.name, p.name, chronos.Cron("@yearly"), nil)) })
		equal(p.T, "error", p.c.EndGroup(p.ctx, p.name, p.name), nil)
		p.wantPending(0)
		must(p.c.ScheduleOf(p.ctx, p.name, p.name))
	},
	"cancel-before-a-trigger": func(p proxied) {
		p.putTheirs()
		for _, served := range []bool{true, false} {
			for _, replace := range []bool{false, true} {
				p.book(replace)
				p.repeat(served, func() { p.book(replace) })
				must(p.c.CancelGroup(p.ctx, p.name, p.name))
				p.wantPending(1)
			}
		}
	},
	"cancel-before-a-redrive": func(p proxied) {
		p.putTheirs()
		equal(p.T, "pause", p.s.PauseGroup(p.ctx, p.name, p.name, ""), nil)
		id := p.book(false)
		p.repeat(true, func() { must(p.s.Redrive(p.ctx, id)) })
		must(p.c.CancelGroup(p.ctx, p.name, p.name))
		equal(p.T, "status", must(p.s.Execution(p.ctx, id)).Status, chronos.StatusPending)
	},
	"cancel-during-a-move": func(p proxied) {
		p.putTheirs()
		id := p.book(true)
		p.repeat(false, func() { must(p.s.MoveTrigger(p.ctx, id, time.Now().Add(time.Minute))) })
		equal(p.T, "count", must(p.c.CancelGroup(p.ctx, p.name, p.name)), 1)
	},
}

// repeat makes the balancer itself repeat the next write.
func (b *balancer) repeat(served bool, meanwhile func()) {
	b.atNextWrite(func(e *exchange) *http.Response {
		if served {
			e.deliver()
		}
		meanwhile()
		return e.deliver()
	})
}

func TestProxyRepeatsAtTheNextNode(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, nodes *rig.Cluster) {
		leader := nodes.Nodes[nodes.Leader()]
		b, c := newBalancer(t)
		for name, s := range nodes.Nodes {
			b.add(name, s)
		}
		for name, test := range repeatedCalls {
			t.Log(name)
			test(proxied{t, t.Context(), leader, c, name, b.repeat})
		}
	})
}

// The first node commits the request and dies, and the next one has no leader.
func TestRefusalOfTheNextNodeIsUncertain(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, nodes *rig.Cluster) {
		leader, lost := nodes.Nodes[nodes.Leader()], nodes.Follower()
		nodes.Net.Isolate("addr-" + lost)
		time.Sleep(10 * time.Second)
		b, _ := newBalancer(t)
		c := must(chronosclient.New(chronosclient.Config{URL: "http://workers", HTTPClient: &http.Client{Transport: b}, NoRepeat: true}))
		b.add("next", leader)
		b.repeat(true, func() { b.add("next", nodes.Nodes[lost]) })
		rig.WantError(t, errOf(c.Put(t.Context(), chronosclient.Job{ID: "job", Handler: "h"})), chronosclient.ErrUncertain)
	})
}

func TestRepeatAfterTheSchedulerHasForgotten(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		p := proxied{r.T, r.Ctx, r.Scheduler, c, "ann", b.repeat}
		p.repeat(true, func() {
			p.putTheirs()
			forgetRequests(r)
		})
		p.wantConflict(errOf(p.putMine(0)), true)
		p.wantJob("theirs")

		p.book(false)
		p.repeat(false, func() { forgetRequests(r) })
		equal(t, "canceled", must(c.CancelGroup(r.Ctx, p.name, p.name)), 1)

		p.book(false)
		p.repeat(false, func() {
			p.book(true)
			forgetRequests(r)
		})
		p.wantConflict(errOf(c.CancelGroup(r.Ctx, p.name, p.name)), true)
		p.wantPending(1)
	})
}

func TestProxyRepeatsAPutThatNoNodeRecognizes(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		b.ignoresRequestIDs = true
		p := proxied{r.T, r.Ctx, r.Scheduler, c, "ann", b.repeat}
		p.repeat(true, nothing)
		p.wantConflict(errOf(p.putMine(chronosclient.MustNotExist)), true)
		p.wantConflict(errOf(p.putMine(chronosclient.MustNotExist)), false)
		p.repeat(false, p.putTheirs)
		p.wantConflict(errOf(p.putMine(1)), false)
		p.repeat(true, p.putTheirs)
		p.wantConflict(errOf(p.putMine(0)), true)
		p.wantJob("theirs")
		p.repeat(true, nothing)
		must(p.putMine(0))
	})
}

// forgetRequests commits more commands than the scheduler keeps answers for.
func forgetRequests(r *rig.Node) {
	duplicates := slices.Repeat([]chronos.TriggerRequest{{Key: "same"}}, 17_000)
	must(r.TriggerAll(r.Ctx, "job", duplicates))
}
