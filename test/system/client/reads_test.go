package client

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestExecutionsAreListedInPages(t *testing.T) {
	alone(t, func(r *rig.Node, _ *balancer, c *chronosclient.Client) {
		must(c.Wait(r.Ctx, must(c.Trigger(r.Ctx, "job", request{Key: "first"})).ID))
		between := time.Now().Add(time.Second)
		time.Sleep(2 * time.Second)
		requests := make([]request, 450)
		for i := range requests {
			requests[i] = request{Group: fmt.Sprint("a+b&", i%2), At: time.Now().Add(time.Hour)}
		}
		must(c.TriggerAll(r.Ctx, "job", requests))
		type query = chronosclient.Query
		for want, queries := range map[int][]query{
			451: {{}, {Job: "job", Limit: 5_000}},
			450: {{From: between}},
			225: {{Group: "a+b&1"}, {Limit: 225}},
			1:   {{Key: "first"}, {To: between}, {EndedTo: between}, {Status: []chronosclient.Status{"succeeded", "failed"}}},
			0:   {{Job: "other"}, {Origin: "schedule"}, {NeverRan: true}, {EndedFrom: between}},
		} {
			for _, q := range queries {
				seen := map[string]bool{}
				for x, err := range c.Executions(r.Ctx, q) {
					r.Must(err)
					equal(t, "listed twice", seen[x.ID], false)
					seen[x.ID] = true
				}
				equal(t, fmt.Sprintf("%+v", q), len(seen), want)
			}
		}
		for _, q := range []query{{Limit: -1}, {Status: []chronosclient.Status{"done"}}} {
			var last error
			for _, err := range c.Executions(r.Ctx, q) {
				last = err
			}
			rig.WantError(t, last, chronosclient.ErrInvalid)
		}
	})
}

func TestPayloadIsReadAsItWasSent(t *testing.T) {
	alone(t, func(r *rig.Node, _ *balancer, c *chronosclient.Client) {
		for _, payload := range [][]byte{nil, {}, []byte("text"), {0xff, 0}} {
			x := must(c.Trigger(r.Ctx, "job", request{Payload: payload, At: time.Now().Add(time.Second)}))
			equal(t, "payload", fmt.Sprintf("%#v", must(c.Payload(r.Ctx, x.ID))), fmt.Sprintf("%#v", payload))
			must(c.Wait(r.Ctx, x.ID))
			equal(t, "gone after the success", must(c.Payload(r.Ctx, x.ID)) == nil, true)
			rig.WantError(t, errOf(c.Payload(r.Ctx, x.ID+"0")), chronosclient.ErrNotFound)
		}
		rig.WantError(t, errOf(c.Payload(r.Ctx, "job")), chronosclient.ErrInvalid)
	})
}
