package dispatch

import (
	"strings"
	"testing"
	"time"
)

// startOrder is a dispatcher without goroutines, which shows in what order due attempts start.
type startOrder struct{ Dispatcher }

func newStartOrder() *startOrder {
	return &startOrder{Dispatcher{due: dueQueue{queues: map[queueKey]*handlerQueue{}}}}
}

// add makes attempts due at a second, one for each letter. A letter names the attempt.
func (o *startOrder) add(handler string, priority int, second int64, letters string) (last *Attempt) {
	for _, id := range letters {
		last = &Attempt{ID: string(id), Handler: handler, Priority: priority, StartAt: time.Unix(second, 0)}
		o.due.add(o.due.queueOf(last), last)
	}
	return last
}

func (o *startOrder) want(t *testing.T, want string) {
	t.Helper()
	got := ""
	for range want {
		if a, _, _ := o.takeNext(); a != nil {
			got += a.ID
		}
	}
	if got != want {
		t.Errorf("attempts start as %s, want %s", got, want)
	}
}

func TestOrderOfDueAttempts(t *testing.T) {
	t.Run("higher priorities first, and handlers in turns", func(t *testing.T) {
		o := newStartOrder()
		o.add("low", -1, 0, "z")
		o.add("one", 0, 0, "abc")
		o.add("other", 0, 0, "12")
		o.add("high", 1, 0, "AB")
		o.want(t, "ABa1b2cz")
	})
	t.Run("now and then the one that has waited longest", func(t *testing.T) {
		o, high := newStartOrder(), strings.Repeat("H", neglectedEvery-1)
		o.add("lowest", -1, 0, "zz")
		o.add("low", 0, 0, "ll")
		o.add("high", 1, 0, strings.Repeat(high, 4))
		o.want(t, high+"z"+high+"l"+high+"z")
	})
	t.Run("start times in turns, without those that were withdrawn", func(t *testing.T) {
		o := newStartOrder()
		o.due.remove(o.add("h", 0, 0, "ax"))
		o.add("h", 0, 0, "bc")
		o.add("h", 0, 1, "1")
		o.want(t, "a1")
		o.add("h", 0, 1, "2") // its batch was empty
		o.want(t, "2bc")
	})
}
