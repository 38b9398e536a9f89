package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func eventText(ev chronos.Event) string {
	text := fmt.Sprint(ev.Cursor, " ", ev.Kind, " ", ev.At.UnixNano(), " ", ev.Job, " ", ev.Version, " ", ev.Instants)
	if x := ev.Execution; x != nil {
		text += " " + x.ID
	}
	return text
}

// A reader that disconnects at random times, and continues on random nodes, sees each event once and in
// order.
func TestEventsAfterOnAnyNode(t *testing.T) {
	t.Parallel()
	for seed := range testlong.Size[uint64](1, 3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
				rnd := rand.New(rand.NewPCG(seed, 1))
				c.MustPut(chronos.Job{ID: "first", Handler: "h", PauseAfterFailures: 1}) // raises the feature level
				time.Sleep(time.Second)
				var want []string
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				all := c.Nodes["a"].Events(ctx)
				go func() {
					for ev := range all {
						want = append(want, eventText(ev))
					}
				}()
				cursor := ""
				for ev := range c.Nodes["b"].EventsAfter(ctx, "") { // the creation of the first job
					cursor = ev.Cursor
					break
				}
				for i := range 6 {
					c.MustPut(chronos.Job{ID: fmt.Sprint("job-", i), Handler: "h", Schedule: chronos.Every(time.Second), Overlap: chronos.OverlapAllowAll})
				}
				var got []string
				for range 30 {
					reading, stop := context.WithCancel(ctx)
					node := c.Names[rnd.IntN(len(c.Names))]
					events := c.Nodes[node].EventsAfter(reading, cursor)
					end := time.After(time.Duration(rnd.IntN(3_000)) * time.Millisecond)
					for open := true; open; {
						select {
						case ev := <-events:
							cursor = ev.Cursor
							got = append(got, eventText(ev))
							open = rnd.IntN(40) > 0
						case <-end:
							open = false
						}
					}
					stop()
				}
				for ev := range c.Nodes["c"].EventsAfter(ctx, cursor) {
					got = append(got, eventText(ev))
					if len(got) >= 300 {
						break
					}
				}
				time.Sleep(time.Second)
				cancel()
				synctest.Wait()
				if len(want) < len(got) {
					t.Fatalf("%d events, and there were %d", len(got), len(want))
				}
				rig.WantSame(t, "events", got, want[:len(got)])
			})
		})
	}
}
