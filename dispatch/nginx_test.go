package dispatch

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testnginx"
)

// nginx closes a connection when its keep-alive timeout ends. Requests that are on their
// way then must arrive all the same, and those of AtMostOnce jobs once.
func TestNginxClosesConnections(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	const keepAlive, rounds, each = 200 * time.Millisecond, 8, 25
	url := "http://" + testnginx.Start(t, fmt.Sprintf("server { listen ADDR; keepalive_timeout %dms; location / { return 204; } }", keepAlive.Milliseconds()))
	for _, once := range []bool{false, true} {
		t.Run("AtMostOnce="+strconv.FormatBool(once), func(t *testing.T) {
			d, rec := start(t, Config{})
			for round := range rounds {
				var batch []*Attempt
				for i := range each {
					a := attempt(fmt.Sprintf("%d-%d", round, i), "")
					a.Webhook, a.AtMostOnce, a.Payload = &Webhook{URL: url + "/" + a.ID}, once, []byte("{}")
					batch = append(batch, a)
				}
				d.Assign(batch)
				time.Sleep(keepAlive)
			}
			d.Drain(t.Context())
			for _, r := range rec.all() {
				if r.Outcome != Succeeded {
					t.Errorf("%+v", r)
				}
			}
			if n := len(rec.all()); n != rounds*each {
				t.Errorf("%d results, want %d", n, rounds*each)
			}
		})
	}
}
