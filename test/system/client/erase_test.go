package client

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestEraseGroup(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		const ann = "ann@example.com"
		r.MustPut(chronos.Job{ID: "other", Handler: "h"})
		for _, job := range []string{"job", "other"} {
			must(c.TriggerAll(r.Ctx, job, []request{{Group: ann}, {Group: ann, At: time.Now().Add(time.Hour)}, {Group: "bob"}, {Group: "eve"}}))
		}
		b.atNextWrite(func(e *exchange) *http.Response {
			equal(t, "URL", e.URL.String(), "http://workers/api/v1/groups:erase")
			return e.deliver()
		})
		equal(t, "count", must(c.Erase(r.Ctx, ann)), 4)
		equal(t, "count of nothing", must(c.Erase(r.Ctx, ann)), 0)
		b.loseAnswer(func() {})
		must(c.Erase(r.Ctx, "bob"))
		equal(t, "records", r.CountRecords("job")+r.CountRecords("other"), 2)
	})
}

func TestEraseJob(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		put := func() uint64 {
			job := r.MustPut(chronos.Job{ID: "ann", Handler: "h"})
			r.MustTrigger("ann", chronos.TriggerRequest{At: time.Now().Add(time.Hour)})
			return job.Version
		}
		erase := func(version uint64) error {
			return c.Delete(r.Ctx, "ann", chronosclient.DeleteOptions{Erase: true, Version: version})
		}
		rig.WantError(t, erase(0), chronosclient.ErrNotFound)
		rig.WantError(t, erase(1), chronosclient.ErrNotFound)

		rig.WantError(t, erase(put()+1), chronosclient.ErrConflict)
		r.Must(c.Delete(r.Ctx, "ann", chronosclient.DeleteOptions{DropTriggers: true}))
		equal(t, "records of the deleted job", r.CountRecords("ann"), 1)
		r.Must(erase(0))
		equal(t, "records after its erasure", r.CountRecords("ann"), 0)

		for _, version := range []uint64{0, 1} {
			put()
			b.loseAnswer(func() {})
			r.Must(erase(version))
			rig.WantError(t, erase(0), chronosclient.ErrNotFound)
		}

		version := put()
		b.atNextWrite(func(*exchange) *http.Response { // the node dies after the first step
			r.Must(r.DeleteWith(r.Ctx, "ann", chronos.DeleteOptions{DropTriggers: true}))
			return nil
		})
		r.Must(erase(version))
		equal(t, "records after an interruption", r.CountRecords("ann"), 0)
	})
}

// A caller may take ErrNotFound to mean that nothing is left.
func TestEraseAtAWrongURL(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, _ *chronosclient.Client) {
		c := must(chronosclient.New(chronosclient.Config{URL: "http://workers/api", HTTPClient: &http.Client{Transport: b}}))
		if _, err := c.Erase(r.Ctx, "ann"); !errors.Is(err, chronosclient.ErrInvalid) || errors.Is(err, chronosclient.ErrNotFound) {
			t.Error(err)
		}
	})
}
