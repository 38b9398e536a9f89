package metrics

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A search that reads a million jobs delays one scrape, takes a twentieth of the time, and holds up no other.
func TestSlowSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const takes, scrapes, interval = 10 * time.Second, 240, 15 * time.Second
		var slowRuns, quickRuns atomic.Int64
		slow := &search[found]{find: func() (found, error) {
			time.Sleep(takes)
			return found{count: int(slowRuns.Add(1))}, nil
		}}
		quick := &search[found]{find: func() (found, error) { return found{count: int(quickRuns.Add(1))}, nil }}
		var waited time.Duration
		for n := 1; n <= scrapes; n++ {
			began := time.Now()
			refresh(t.Context(), slow, quick)
			waited += time.Since(began)
			if quick.found.count != n {
				t.Fatalf("scrape %d has the result of search %d", n, quick.found.count)
			}
			time.Sleep(interval)
		}
		if waited != patience {
			t.Errorf("the scrapes have waited for %v", waited)
		}
		if busy := time.Duration(slowRuns.Load()) * takes; slow.found.count < 10 || busy > scrapes*interval/restFactor {
			t.Errorf("the result is that of search %d, and they took %v", slow.found.count, busy)
		}
	})
}

func TestFailedSearchKeepsTheLastResult(t *testing.T) {
	s := &search[found]{find: func() (found, error) { return found{ids: []string{"a"}}, nil }}
	refresh(t.Context(), s)
	s.find = func() (found, error) { return found{}, errors.New("closed") }
	refresh(t.Context(), s)
	if got := fmt.Sprint(s.found.ids); got != "[a]" {
		t.Errorf("found %s", got)
	}
}
