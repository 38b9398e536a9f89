package chronoshttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

const (
	oddKey  = "order/../17:signal?a=b #é"
	oddName = "paid/by:card ?"
)

// awaitPayment triggers an item of the job shop/orders, which waits for oddName. Its output is the length of the value.
func (r *rig) awaitPayment(key string, timeout time.Duration) string {
	r.t.Helper()
	orders := chronos.Define(r.s, chronos.Job{ID: "shop/orders"}, func(ctx context.Context, _ chronos.Execution, timeout time.Duration) error {
		value, err := chronos.Await[string](ctx, oddName, timeout)
		chronos.SetOutput(ctx, fmt.Append(nil, len(value)))
		return err
	})
	x, err := orders.Trigger(r.t.Context(), timeout, chronos.TriggerRequest{Key: key, Group: key})
	if err != nil {
		r.t.Fatal(err)
	}
	r.pass(time.Second)
	return x.ID
}

func (r *rig) signal(path string, body any) *reply {
	r.t.Helper()
	return r.call("POST", base+path+":signal", body)
}

func (r *rig) shown(id string) apijson.Execution {
	r.t.Helper()
	return decode[apijson.Execution](r.get(base + "/executions/" + id).want(http.StatusOK))
}

func TestSignalEndsAWait(t *testing.T) {
	for _, byKey := range []bool{false, true} {
		var log bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		bubble(t, Config{Authorize: anybody, Logger: logger, AllowPayloads: true}, func(t *testing.T, r *rig) {
			stream := r.listen("/events", nil)
			defer stream.cancel()
			id := r.awaitPayment(oddKey, 0)
			x := r.shown(id)
			equal(t, "wait", fmt.Sprint(x.Waiting, " ", x.Signal, " ", x.Steps[0].Waiting), "signal "+oddName+" signal")
			for _, text := range []string{string(r.get(base + "/executions").body), string(r.get(base + "/executions/" + id).body)} {
				if !strings.Contains(text, `"signal":"`+oddName) || strings.Contains(text, `"ready_at"`) || strings.Contains(text, `"until"`) {
					t.Errorf("a wait without a timeout is shown as %s", text)
				}
			}
			if p := r.call("POST", base+"/executions/"+id+":retry", nil).problem(http.StatusConflict, codeConflict, ""); !strings.Contains(p.Detail, "waits for a signal") {
				t.Errorf("a retry says %s", p.Detail)
			}

			path, body := "/executions/"+id, object{"name": oddName, "payload_json": "SECRET"}
			if byKey {
				path, body["key"] = "/jobs/shop/orders", oddKey
			}
			r.signal(path, body).want(http.StatusNoContent)
			r.pass(time.Second)
			equal(t, "output", *r.shown(id).Output, "6")
			r.signal(path, body).want(http.StatusNoContent)
			body["name"] = "other"
			r.signal(path, body).problem(http.StatusConflict, codeConflict, "")

			events := stream.text.String()
			equal(t, "an event has the name", strings.Contains(events, `"signal":"`+oddName), true)
			for _, unwanted := range []string{"SECRET", "2262-", "0001-"} {
				equal(t, "events or log have "+unwanted, strings.Contains(events+log.String(), unwanted), false)
			}
		})
	}
}

func TestSignalIsRefused(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		id := r.awaitPayment("k", time.Minute)
		equal(t, "timeout", r.shown(id).ReadyAt, r.shown(id).Steps[0].Until)
		for body, field := range map[string]string{
			`{"name": "n"}`: "key", `{"key": "k"}`: "name", `{"key": "k", "name": "` + strings.Repeat("n", 129) + `"}`: "name",
			`{"key": "k", "name": "n", "payload_json": yes}`: "body", `{"key": "k", "name": "n", "payload": "yes"}`: "payload",
			`{"key": "k", "name": "n", "payload_json": "` + strings.Repeat("v", 256<<10) + `"}`: "payload_json",
		} {
			r.signal("/jobs/shop/orders", body).problem(http.StatusBadRequest, codeInvalid, field)
		}
		for _, path := range []string{"/jobs/shop/orders", "/jobs/none"} {
			r.signal(path, object{"key": "not yet", "name": "n"}).problem(http.StatusNotFound, codeNotFound, "")
		}
		r.signal("/executions/"+id+"0", object{"name": "n"}).problem(http.StatusNotFound, codeNotFound, "")

		sender := r.as(allowing(func(a Access) bool { return a.Action == ActionTrigger && a.Job == "shop/orders" }))
		wantHidden := func(body object, status int, code string) {
			t.Helper()
			body["key"] = "k"
			for caller, mayRead := range map[*rig]bool{r: true, sender: false} {
				p := caller.signal("/jobs/shop/orders", body).problem(status, code, "")
				equal(t, p.Detail+" describes the execution", strings.Contains(p.Detail, id), mayRead)
			}
		}
		large := strings.Repeat("v", 130<<10)
		sender.signal("/executions/"+id, object{"name": "first", "payload_json": large}).want(http.StatusNoContent)
		wantHidden(object{"name": "second", "payload_json": large}, http.StatusBadRequest, codeInvalid)
		r.pass(time.Minute)
		wantHidden(object{"name": oddName}, http.StatusConflict, codeConflict)
	})
}

func TestSignalKeepsTheLevelIfAsked(t *testing.T) {
	testrig.UpgradedToNext(t, chronos.Options{Logger: quiet}, func(n *testrig.Node, next *testrig.NextRelease) {
		r := on(n.T, n.Scheduler, anybody)
		n.Start()
		r.put(chronos.Job{ID: "a", Handler: "nobody"})
		id := n.MustTrigger("a", chronos.TriggerRequest{Key: "k"}).ID
		next.Require("Signal")
		for path, body := range map[string]string{"/jobs/a": `{"key": "k", "name": "n"}`, "/executions/" + id: `{"name": "n"}`} {
			r.call("POST", base+path+":signal", body, headerKeepLevel.name, "true").problem(http.StatusConflict, codeRaisesLevel, "")
		}
	})
}

func TestAwaitedBySelectsChildren(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		rows := chronos.Define(r.s, chronos.Job{ID: "rows", Parallel: 4}, func(ctx context.Context, _ chronos.Execution, row string) error {
			switch row {
			case "fails":
				return chronos.Permanent(errors.New("boom"))
			case "sleeps":
				return chronos.Sleep(ctx, "nap", time.Hour)
			}
			return nil
		})
		r.handle("import", func(ctx context.Context, _ chronos.Execution) error {
			_, err := rows.AwaitAll(ctx, "rows", []string{"succeeds", "fails", "sleeps"}, nil)
			return err
		})
		r.put(chronos.Job{ID: "import", Handler: "import", Parallel: 2})
		parents, err := r.s.TriggerAll(t.Context(), "import", make([]chronos.TriggerRequest, 2))
		if err != nil {
			t.Fatal(err)
		}
		r.pass(5 * time.Second)
		parent := r.shown(parents[0].ID)
		equal(t, "wait", fmt.Sprint(parent.Waiting, " ", parent.Steps[0].Waiting, " ", parent.ReadyAt.IsZero()), "children children true")
		filter := "?awaited_by=" + parent.ID
		list := func(r *rig) int {
			return len(decode[apijson.Executions](r.get(base + "/executions" + filter).want(http.StatusOK)).Items)
		}
		equal(t, "listed", list(r), 3)
		n := decode[apijson.Counts](r.get(base + "/executions:counts" + filter))
		equal(t, "counts", [3]int{n.Succeeded.Count, n.Failed.Count, n.Waiting.Count}, [3]int{1, 1, 1})
		equal(t, "unfinished", decode[apijson.Unfinished](r.get(base+"/executions:unfinished"+filter)).Count, 1)
		equal(t, "errors", decode[apijson.ErrorGroups](r.get(base + "/executions:errors" + filter)).Items[0].Count, 1)
		r.get(base+"/executions?awaited_by=import").problem(http.StatusBadRequest, codeInvalid, "awaited_by")

		equal(t, "listed without the children's job", list(r.as(allowing(func(a Access) bool { return a.Job == "" || a.Job == "import" }))), 0)
		ofRows := r.as(allowing(func(a Access) bool { return a.Job == "" || a.Job == "rows" }))
		ofRows.get(base + "/executions" + filter).want(http.StatusForbidden)
		ofRows.call("POST", base+"/executions:cancel"+filter, nil).want(http.StatusForbidden)

		for _, action := range []string{"redrive", "dismiss", "cancel"} {
			equal(t, action, r.changed("/executions:"+action+filter), 1)
			r.pass(2 * time.Second)
		}
		equal(t, "the other parent", r.shown(parents[1].ID).Waiting, chronos.WaitingChildren)
	})
}

// deadTable is the table of an outbox whose database fails at the search for the key "search", and otherwise at the insertion.
type deadTable struct{ relays.Table }

func (deadTable) Refusals() []relays.Refusals { return nil }

func (deadTable) FindItem(_ context.Context, _, key string) (*relays.WaitingItem, error) {
	err := errors.New("failed to connect as user=SECRET")
	if key == "search" {
		return nil, err
	}
	return &relays.WaitingItem{IsHeld: true, AddSignal: func(context.Context, string, []byte) (bool, error) { return false, err }}, nil
}

func TestSignalWhileTheOutboxFails(t *testing.T) {
	var log testrig.SafeBuffer
	bubble(t, Config{Authorize: anybody, Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, r *rig) {
		defer bridge.Of(r.s).Relays.Add(&relays.Relay{Table: deadTable{}, PassWaiting: func(context.Context) {}})()
		for i, key := range []string{"search", "insertion"} {
			p := r.signal("/jobs/orders", object{"key": key, "name": "paid"}).problem(http.StatusServiceUnavailable, codeUnavailable, "")
			equal(t, "the answer has the cause", strings.Contains(p.Detail, "SECRET"), false)
			equal(t, "causes in the log", strings.Count(log.String(), "SECRET"), i+1)
		}
	})
}
