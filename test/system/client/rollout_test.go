package client

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// web is a process that enqueues numbered items, and the record of what has become of them.
type web struct {
	t     *testing.T
	items int
	sent  atomic.Int64

	mu       sync.Mutex
	returned map[int]string  // the IDs that the client has returned, by item
	starts   map[int][]start // the calls of handlers, by item
}

type start struct{ Node, Execution string }

func newWeb(t *testing.T, items int) *web {
	return &web{t: t, items: items, returned: map[int]string{}, starts: map[int][]start{}}
}

// enqueue sends all items from several goroutines, most in lists, and waits for each result. Each pauses after a round,
// so that the whole takes about as long as asked.
func (w *web) enqueue(ctx context.Context, c *chronosclient.Client, takes time.Duration) {
	const senders, perRound = 10, 10
	mail := chronosclient.For[int](c, "mail")
	var all sync.WaitGroup
	for sender := range senders {
		all.Go(func() {
			for from := sender * perRound; from < w.items; from += senders * perRound {
				list := make([]int, perRound-1)
				for i := range list {
					list[i] = from + i
				}
				stored, err := mail.TriggerAll(ctx, list, func(item int) request { return request{Group: fmt.Sprint(item % 50)} })
				last, lastErr := mail.Trigger(ctx, from+len(list), request{})
				if err != nil || lastErr != nil {
					w.t.Errorf("from item %d: %v, %v", from, err, lastErr)
					return
				}
				for i, x := range append(stored, last) {
					all.Go(func() { w.await(ctx, c, from+i, x.ID) })
				}
				w.sent.Add(perRound)
				time.Sleep(takes * senders * perRound / time.Duration(w.items))
			}
		})
	}
	all.Wait()
}

func (w *web) await(ctx context.Context, c *chronosclient.Client, item int, id string) {
	if x, err := c.Wait(ctx, id); err != nil || x.Status != chronosclient.StatusSucceeded {
		w.t.Errorf("item %d: %+v, %v", item, x, err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.returned[item] = id
}

// awaitSent waits until some fifths of the items are stored.
func (w *web) awaitSent(fifths int) {
	for int(w.sent.Load()) < w.items*fifths/5 && !w.t.Failed() {
		time.Sleep(10 * time.Millisecond)
	}
}

func (w *web) noteStart(item int, s start) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.starts[item] = append(w.starts[item], s)
}

// judge counts the items that have not run exactly once. Apart from them, it counts those that the death of their node
// has interrupted, and that have run again under the same ID.
func (w *web) judge(killed string) (wrong, interrupted int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for item := range w.items {
		switch starts, id := w.starts[item], w.returned[item]; {
		case len(starts) == 1 && starts[0].Execution == id:
		case len(starts) == 2 && starts[0].Execution == id && starts[1].Execution == id && (starts[0].Node == killed || starts[1].Node == killed):
			interrupted++
		default:
			wrong++
		}
	}
	return wrong, interrupted
}

// rollOut enqueues items while all nodes are replaced, the leader dies, and each seventh answer is lost. change may alter
// a request. It returns how many items have not run once.
func rollOut(t *testing.T, items int, change func(*exchange)) (wrong int) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Cluster.Ephemeral = true }
		w := newWeb(t, items)
		b, c := newBalancer(t)
		var answers atomic.Int64
		b.fault = func(e *exchange) *http.Response {
			change(e)
			if resp := e.deliver(); answers.Add(1)%7 != 0 {
				return resp
			}
			return nil
		}
		add := func(names ...string) {
			f.Open(names...)
			for _, name := range names {
				chronos.Define(f.Nodes[name], chronos.Job{ID: "mail", Parallel: 20}, func(_ context.Context, x chronos.Execution, item int) error {
					w.noteStart(item, start{name, x.ID})
					return nil
				})
				f.Run(name)
				b.add(name, f.Nodes[name])
			}
		}
		add("a", "b", "c")
		for errOf(c.Get(t.Context(), "mail")) != nil {
			time.Sleep(100 * time.Millisecond)
		}
		var enqueuing sync.WaitGroup
		enqueuing.Go(func() { w.enqueue(t.Context(), c, 30*time.Second) })
		for i, old := range []string{"a", "b", "c"} {
			w.awaitSent(i + 1)
			add(old + "2")
			f.Stop(old)
			time.Sleep(time.Second) // the balancer notices late
			b.remove(old)
		}
		w.awaitSent(4)
		killed := f.Leader()
		f.Crash(killed)
		time.Sleep(time.Second)
		b.remove(killed)
		if int(w.sent.Load()) == items {
			t.Error("all items were stored before the leader died")
		}
		enqueuing.Wait()
		wrong, _ = w.judge(killed)
	})
	return wrong
}

func TestEachItemRunsOnceThroughARollout(t *testing.T) {
	equal(t, "items that have not run once", rollOut(t, 2_000, func(*exchange) {}), 0)
}

// This is the control.
func TestWithoutKeysItemsRunTwice(t *testing.T) {
	key := regexp.MustCompile(`"key":"[^"]*"`)
	unnamed := func(e *exchange) {
		e.body = key.ReplaceAll(e.body, []byte(`"key":""`))
		e.Header.Del("Chronos-Request-Id")
	}
	if rollOut(t, 1_000, unnamed) == 0 {
		t.Error("each item has run once")
	}
}
