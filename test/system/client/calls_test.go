package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

type request = chronosclient.TriggerRequest

func TestPayloadsAndResults(t *testing.T) {
	alone(t, func(r *rig.Node, _ *balancer, c *chronosclient.Client) {
		for _, payload := range [][]byte{nil, {}, []byte("<text>"), {0xff, 0}} {
			x := must(c.Wait(r.Ctx, must(c.Trigger(r.Ctx, "job", request{Payload: payload})).ID))
			if payload == nil {
				payload = []byte("of the job")
			}
			if x.Status != chronosclient.StatusSucceeded || !bytes.Equal(x.Output, payload) || len(x.Attempts) != 1 {
				t.Errorf("%q: %+v", payload, x)
			}
		}
		must(c.Trigger(r.Ctx, "job", request{Payload: make([]byte, 1_000_000)}))
		rig.WantError(t, errOf(c.Trigger(r.Ctx, "job", request{Payload: make([]byte, 1_000_001)})), chronosclient.ErrInvalid)
		rig.WantError(t, errOf(c.Trigger(r.Ctx, "none", request{})), chronosclient.ErrNotFound)
		rig.WantError(t, errOf(c.Wait(r.Ctx, "job:none")), chronosclient.ErrNotFound)
		rig.WantError(t, errOf(c.CancelGroup(r.Ctx, "none", "g")), chronosclient.ErrNotFound)

		type order struct{ ID string }
		chronos.Define(r.Scheduler, chronos.Job{ID: "mail"}, func(_ context.Context, _ chronos.Execution, o order) error {
			return errors.New("no address for " + o.ID)
		})
		mail := chronosclient.For[order](c, "mail")
		x := must(c.Wait(r.Ctx, must(mail.Trigger(r.Ctx, order{"17"}, request{Key: "k"})).ID))
		equal(t, "failure", fmt.Sprint(x.Status, ": ", x.Error), "failed: no address for 17")
		equal(t, "own key", must(mail.Trigger(r.Ctx, order{"17"}, request{Key: "k"})).Duplicate, true)
	})
}

func TestEnqueueSaysIfTheItemNeverRuns(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		slow := func(context.Context, chronos.Execution, string) error {
			time.Sleep(time.Second)
			return nil
		}
		for _, tt := range []struct {
			job   chronos.Job
			taken int
			says  string
		}{
			{chronos.Job{ID: "skip", TriggerOverlap: chronos.OverlapSkip}, 1, `job "skip" is busy, and has skipped the item`},
			{chronos.Job{ID: "buffer", TriggerOverlap: chronos.OverlapBufferAll, BufferMax: 1}, 2, `job "buffer" is busy, and has dropped the item`},
			{chronos.Job{ID: "nowhere", Placement: chronos.Placement{EveryNode: true, Labels: map[string]string{"gpu": "yes"}}}, 0, "no node is there"},
		} {
			chronos.Define(r.Scheduler, tt.job, slow)
			job := chronosclient.For[string](c, tt.job.ID)
			for range tt.taken {
				r.Must(job.Enqueue(r.Ctx, "taken"))
			}
			if err := job.Enqueue(r.Ctx, "refused"); !errors.Is(err, chronosclient.ErrConflict) || !strings.Contains(err.Error(), tt.says) {
				t.Errorf("%s: %v", tt.job.ID, err)
			}
		}
		rig.WantError(t, chronosclient.For[string](c, "none").Enqueue(r.Ctx, ""), chronosclient.ErrNotFound)

		var got []string
		chronos.Queue(r.Scheduler, "mail", func(_ context.Context, to string) error {
			got = append(got, to)
			return nil
		})
		b.loseAnswer(func() {})
		r.Must(chronosclient.For[string](c, "mail").Enqueue(r.Ctx, "ada"))
		time.Sleep(5 * time.Second)
		rig.WantSame(t, "mails", got, []string{"ada"})
	})
}

func TestLimitsOfJobsAndItems(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		r.MustHandleAs("slow", rig.Busy(time.Hour))
		job := must(c.Put(r.Ctx, chronosclient.Job{ID: "code", Handler: "slow", Expires: time.Minute}))
		equal(t, "Expires", job.Expires, time.Minute)
		equal(t, "a copy in More", string(job.More["expires"]), "")
		x := must(c.Wait(r.Ctx, must(c.TriggerAll(r.Ctx, "code", []request{{MaxAttempts: 2, Timeout: time.Second}}))[0].ID))
		equal(t, "own limits", fmt.Sprint(x.Status, " ", x.Attempt), "timed_out 2")
		x = must(c.Wait(r.Ctx, must(c.Trigger(r.Ctx, "code", request{MaxAttempts: 10_000, Timeout: 2 * time.Minute})).ID))
		equal(t, "beyond Expires", fmt.Sprint(x.Reason, " ", x.Attempt), "expired 1")
		sent := b.requests
		for _, bad := range []request{{MaxAttempts: -1}, {MaxAttempts: 10_001}, {Timeout: -1}, {Timeout: 1 << 62}} {
			rig.WantError(t, errOf(c.TriggerAll(r.Ctx, "code", []request{{}, bad})), chronosclient.ErrInvalid)
		}
		equal(t, "requests", b.requests, sent)
	})
}

func TestResultOfABusyJobStaysToBeRead(t *testing.T) {
	alone(t, func(r *rig.Node, _ *balancer, c *chronosclient.Client) {
		first := must(c.TriggerAll(r.Ctx, "job", make([]request, 1500)))[0]
		time.Sleep(14 * time.Minute)
		equal(t, "status", must(c.Wait(r.Ctx, first.ID)).Status, chronosclient.StatusSucceeded)
		time.Sleep(3 * time.Minute)
		equal(t, "records", r.CountRecords("job"), 1000)
	})
}

func TestWaitHoldsOneRequestAtATime(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		at := time.Now().Add(95 * time.Second)
		must(c.Wait(r.Ctx, must(c.Trigger(r.Ctx, "job", request{At: at})).ID))
		equal(t, "requests", b.requests, 11)
		equal(t, "delay", time.Since(at).Truncate(100*time.Millisecond), 0)
	})
}

func TestReadsOnANodeThatIsBehind(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, nodes *rig.Cluster) {
		ctx, leader, behind := t.Context(), nodes.Leader(), nodes.Follower()
		nodes.Net.Delay("addr-"+leader, "addr-"+behind, 50*time.Millisecond)
		b, c := newBalancer(t)
		b.add(behind, nodes.Nodes[behind])
		nodes.MustPut(chronos.Job{ID: "job", Handler: "h"})
		must(c.Get(ctx, "job"))
		trigger := func(req chronos.TriggerRequest) string { return must(nodes.Nodes[leader].Trigger(ctx, "job", req)).ID }
		equal(t, "status", must(c.Wait(ctx, trigger(chronos.TriggerRequest{}))).Status, chronosclient.StatusSucceeded)
		must(c.Execution(ctx, trigger(chronos.TriggerRequest{})))
		trigger(chronos.TriggerRequest{Group: "g", At: time.Now().Add(time.Hour)})
		equal(t, "canceled", must(c.CancelGroup(ctx, "job", "g")), 1)
	})
}

func TestListsKeepTheirOrderAndRunOnce(t *testing.T) {
	for name, c := range map[string]struct {
		maxBody     int64
		items, size int
	}{"many": {0, 900, 1}, "large": {0, 6, 200 << 10}, "low limit": {2 << 10, 100, 1}} {
		alone(t, func(r *rig.Node, b *balancer, client *chronosclient.Client) {
			b.maxBody = c.maxBody
			b.add("one", r.Scheduler)
			b.atNextWrite(func(e *exchange) *http.Response { // it stores only two
				var body struct{ Triggers []json.RawMessage }
				r.Must(json.Unmarshal(e.body, &body))
				body.Triggers = body.Triggers[:min(2, len(body.Triggers))]
				e.body = must(json.Marshal(body))
				equal(t, name, e.deliver().StatusCode, http.StatusAccepted)
				return nil
			})
			requests := make([]request, c.items)
			for i := range requests {
				requests[i] = request{Group: fmt.Sprint(i), Payload: make([]byte, c.size)}
			}
			for i, x := range must(client.TriggerAll(r.Ctx, "job", requests)) {
				equal(t, name, fmt.Sprint(x.Group, x.Duplicate), fmt.Sprint(requests[i].Group, false))
			}
			equal(t, name, r.CountRecords("job"), c.items)
		})
	}
}

func TestRepeatedReplacementLeavesALaterOne(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		debounce := func(text string) string {
			return must(c.Trigger(r.Ctx, "job", request{Group: "doc", Payload: []byte(text), Replace: true, At: time.Now().Add(time.Minute), MaxDelay: time.Hour})).ID
		}
		deliver := b.holdBack()
		debounce("first")
		b.loseAnswer(func() { debounce("third") })
		id := debounce("second")
		deliver()
		equal(t, "payload", string(must(c.Wait(r.Ctx, id)).Output), "third")
		deliver()
		equal(t, "records", r.CountRecords("job"), 1)
	})
}

func TestUniqueItemIsNoDuplicateOfItself(t *testing.T) {
	for _, ignoresRequestIDs := range []bool{false, true} {
		alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
			b.ignoresRequestIDs = ignoresRequestIDs
			req := request{Group: "doc", Unique: true, At: time.Now().Add(time.Minute)}
			b.loseAnswer(func() {})
			both := must(c.TriggerAll(r.Ctx, "job", []request{req, req}))
			b.loseAnswer(func() {})
			third := must(c.Trigger(r.Ctx, "job", req))
			equal(t, "duplicates", fmt.Sprint(both[0].Duplicate, both[1].Duplicate, third.Duplicate), "false true true")
			equal(t, "item", third.ID, both[0].ID)
		})
	}
}

func TestLateCopyOfADuplicateAddsNoItem(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		req := request{Group: "doc", Unique: true, At: time.Now().Add(time.Minute)}
		must(c.Trigger(r.Ctx, "job", req))
		deliver := b.holdBack()
		must(c.Wait(r.Ctx, must(c.Trigger(r.Ctx, "job", req)).ID))
		deliver()
		equal(t, "records", r.CountRecords("job"), 1)
	})
}

func TestRepeatedCancelLeavesLaterItems(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		book := func(group string) string {
			time.Sleep(time.Millisecond)
			return must(c.Trigger(r.Ctx, "job", request{Group: group, At: time.Now().Add(time.Hour)})).ID
		}
		status := func(id string) chronosclient.Status { return must(c.Execution(r.Ctx, id)).Status }
		other := book("other")
		book("a&b")
		book("a&b")
		deliver := b.holdBack()
		equal(t, "count", must(c.CancelGroup(r.Ctx, "job", "a&b")), 2)
		equal(t, "count", must(c.CancelGroup(r.Ctx, "job", "a&b")), 0)
		second, third := book("a&b"), ""
		deliver()
		equal(t, "after a late request", status(second), chronosclient.StatusPending)
		b.loseAnswer(func() { third = book("a&b") })
		must(c.CancelGroup(r.Ctx, "job", "a&b"))
		equal(t, "after a repeat", fmt.Sprint(status(second), status(third), status(other)), "canceledpendingpending")
	})
}

func TestJobsKeepAllTheirFields(t *testing.T) {
	alone(t, func(r *rig.Node, _ *balancer, c *chronosclient.Client) {
		for _, payload := range [][]byte{[]byte("text"), {0xff}} {
			want := chronosclient.Job{
				ID: "report/../ann", Schedule: "0 9 * * MON", Handler: "h", Payload: payload, Labels: map[string]string{"a": "b"}, Description: "d",
				Overlap: chronosclient.OverlapQueue, Timeout: time.Minute, MaxRuns: 3, RemoveAfter: true, Note: "n",
				Retry: chronosclient.Retry{MaxAttempts: 2, Initial: 3 * time.Second, Multiplier: 4, Max: time.Minute, MaxElapsed: time.Hour, NoJitter: true, MaxLost: 5},
				More:  map[string]json.RawMessage{"priority": []byte("7")},
			}
			must(c.Put(r.Ctx, want))
			got := must(c.Get(r.Ctx, want.ID))
			equal(t, "version after a put of what was read", must(c.Put(r.Ctx, got)).Version, got.Version)
			equal(t, "priority", must(r.Get(r.Ctx, want.ID)).Priority, 7)
			equal(t, "next", got.State.NextDue.Weekday(), time.Monday)
			if want.Version, want.State, want.More = got.Version, got.State, got.More; !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
			cleared := must(c.Put(r.Ctx, chronosclient.Job{ID: got.ID, Handler: "h", More: got.More}))
			if cleared.Schedule+cleared.Description != "" || len(cleared.Payload)+len(cleared.Labels)+cleared.MaxRuns > 0 || cleared.Timeout != 0 || cleared.RemoveAfter {
				t.Errorf("More has kept a field: %+v", cleared)
			}
		}
	})
}

func TestRepeatedPutLeavesLaterChanges(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		put := func(description string, version uint64) (chronosclient.Job, error) {
			return c.Put(r.Ctx, chronosclient.Job{ID: "ann", Handler: "h", Description: description, Version: version})
		}
		stored := func() string { return must(r.Get(r.Ctx, "ann")).Description }
		for i, version := range []uint64{chronosclient.MustNotExist, 1, 0} {
			b.loseAnswer(func() {})
			equal(t, "version", must(put(fmt.Sprint(i), version)).Version, uint64(i+1))
		}
		for _, version := range []uint64{chronosclient.MustNotExist, 1} {
			if _, err := put("2", version); !errors.Is(err, chronosclient.ErrConflict) || errors.Is(err, chronosclient.ErrUncertain) {
				t.Errorf("at version %d: %v", version, err)
			}
		}

		b.atNextWrite(func(e *exchange) *http.Response {
			must(put("between read and write", 0))
			return e.deliver()
		})
		equal(t, "after a race", must(put("mine", 0)).Description, "mine")

		b.loseAnswer(func() { must(put("of another", 0)) })
		equal(t, "result of a repeat", must(put("lost", 0)).Description, "lost")
		equal(t, "after a repeat", stored(), "of another")

		deliver := b.holdBack()
		must(put("earlier", 0))
		must(put("later", 0))
		deliver()
		equal(t, "after a late request", stored(), "later")
	})
}

func TestRepeatedDeleteLeavesALaterJob(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		edits := 0
		put := func() { edits++; r.MustPut(chronos.Job{ID: "ann", Handler: "h", Priority: edits}) }
		remove := func(o chronosclient.DeleteOptions) error { return c.Delete(r.Ctx, "ann", o) }
		exists := func() bool { return errOf(r.Get(r.Ctx, "ann")) == nil }
		var plain chronosclient.DeleteOptions
		rig.WantError(t, remove(plain), chronosclient.ErrNotFound)

		put()
		b.loseAnswer(put)
		r.Must(remove(plain))
		equal(t, "exists after a repeat", exists(), true)

		deliver := b.holdBack()
		r.Must(remove(plain))
		put()
		deliver()
		equal(t, "exists after a late request", exists(), true)

		b.atNextWrite(func(e *exchange) *http.Response { put(); return e.deliver() })
		r.Must(remove(plain))
		equal(t, "exists after a race with an edit", exists(), false)

		put()
		must(c.Trigger(r.Ctx, "ann", request{At: time.Now().Add(time.Hour)}))
		rig.WantError(t, remove(plain), chronosclient.ErrConflict)
		rig.WantError(t, remove(chronosclient.DeleteOptions{Version: 1, DropTriggers: true}), chronosclient.ErrConflict)
		b.loseAnswer(func() {})
		r.Must(remove(chronosclient.DeleteOptions{Version: must(r.Get(r.Ctx, "ann")).Version, DropTriggers: true}))
		equal(t, "exists at the end", exists(), false)
	})
}

// The limits are the scheduler's: it takes what just fits, and the client finds one byte more before it stores anything.
func TestOversizedItemStoresNoPartOfItsList(t *testing.T) {
	alone(t, func(r *rig.Node, _ *balancer, c *chronosclient.Client) {
		text := func(n int) string { return strings.Repeat("x", n) }
		for _, bad := range []request{{Payload: make([]byte, 1_000_001)}, {Key: text(257)}, {Group: text(257)}, {Note: text(1<<10 + 1)}, {Replace: true}} {
			rig.WantError(t, errOf(r.Trigger(r.Ctx, "job", chronos.TriggerRequest{
				Payload: bad.Payload, Key: bad.Key, Group: bad.Group, Note: bad.Note, Replace: bad.Replace,
			})), chronos.ErrInvalid)
			stored, err := c.TriggerAll(r.Ctx, "job", append(make([]request, 403), bad))
			if !errors.Is(err, chronosclient.ErrInvalid) || !strings.Contains(err.Error(), "trigger 403:") || len(stored) > 0 {
				t.Errorf("%d are stored: %v", len(stored), err)
			}
		}
		must(c.Trigger(r.Ctx, "job", request{Payload: make([]byte, 1_000_000), Key: text(256), Group: text(256), Note: text(1 << 10), Replace: true}))
	})
}

// Go's JSON has six bytes for each bracket.
func TestLargeHTMLIsAPayload(t *testing.T) {
	alone(t, func(r *rig.Node, _ *balancer, c *chronosclient.Client) {
		page := strings.Repeat("<b>", 333_332) + "&."
		got := make(chan string, 3)
		local := chronos.Define(r.Scheduler, chronos.Job{ID: "page"}, func(_ context.Context, x chronos.Execution, _ string) error {
			got <- string(x.Payload)
			return nil
		})
		must(local.Trigger(r.Ctx, page, chronos.TriggerRequest{}))
		must(chronosclient.For[string](c, "page").Trigger(r.Ctx, page, request{}))
		must(local.Trigger(r.Ctx, "<b>", chronos.TriggerRequest{}))
		for _, want := range []string{`"` + page + `"`, `"` + page + `"`, `"\u003cb\u003e"`} {
			if payload := <-got; payload != want {
				t.Errorf("the payload has %d bytes, want %d", len(payload), len(want))
			}
		}
	})
}
