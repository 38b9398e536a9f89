package chronoshttp

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// withSlowWork returns a rig whose triggers stop after they have decoded their bodies, as if they waited for the disk. That
// needs the parameter wait. atWork counts them, and goOn lets them finish.
func (r *rig) withSlowWork() (_ *rig, atWork *atomic.Int64, goOn func()) {
	atWork = new(atomic.Int64)
	gate := make(chan struct{})
	slow := r.as(func(_ *http.Request, a Access) (string, error) {
		if a.Action != ActionRead {
			return "ann", nil
		}
		atWork.Add(1)
		<-gate
		return "", ErrUnauthenticated // storing so many items would take long
	})
	slow.h.maxTriggerBody = r.h.maxTriggerBody
	return slow, atWork, func() {
		close(gate)
		r.pass(time.Second)
	}
}

func listOf(entry string, n int) string {
	return `{"triggers":[` + strings.Repeat(entry+",", n-1) + entry + `]}`
}

func TestCrowdsOfEachSizeTakeTurns(t *testing.T) {
	text := func(size int) string { return listOf(`{"payload":"`+strings.Repeat("x", size)+`"}`, 1) }
	for _, c := range []struct {
		name         string
		body         string
		crowd, turns int64
	}{
		{"small bodies", text(100), 1100, 1024},
		{"10 KB", text(10_000), 300, 256},
		{"50 KB", text(50_000), 70, 64},
		{"200 KB", text(200_000), 20, 16},
		{"500 KB", text(500_000), 20, 4},
		{"2 MB", text(2_000_000), 4, 2},
		{"lists of 400 entries", listOf("{}", 400), 20, 16},
		{"lists of 10,000 entries", listOf("{}", 10_000), 4, 2},
		{"lists of nulls", listOf("null", 3000), 4, 2},
		{"the entries of a payload are only bytes", listOf(`{"payload_json":`+listOf("{}", 3000)+`}`, 1), 20, 20},
	} {
		for _, how := range ways {
			t.Run(fmt.Sprint(c.name, how), func(t *testing.T) {
				withJob(t, func(t *testing.T, r *rig) {
					r, atWork, goOn := r.withSlowWork()
					var crowd []*upload
					for range c.crowd {
						crowd = append(crowd, r.upload(how, "POST", triggerPath+"-all?wait=1s", strings.NewReader(c.body), len(c.body)))
					}
					r.pass(2 * time.Second)
					var borrowed int64
					if !how.announced { // a body of unknown size may keep the turn in which it was read
						borrowed = leastTurns
					}
					if n := atWork.Load(); n < c.turns || n > c.turns+borrowed {
						t.Errorf("%d requests are at work, want %d", n, c.turns)
					}
					if len(c.body) > 1000 {
						for _, how := range ways {
							wantStatus(t, "a small request", http.StatusAccepted, r.uploadItem(how, 100))
						}
					}
					goOn()
					wantStatus(t, "in the end", http.StatusUnauthorized, crowd...)
				})
			})
		}
	}
}
