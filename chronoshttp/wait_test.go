package chronoshttp

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/pipenet"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestWait(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "quick"})
		r.put(chronos.Job{ID: "slow", Handler: "waits", Overlap: chronos.OverlapAllowAll})
		x := decode[apijson.Execution](r.call("POST", base+"/jobs/quick:trigger?wait=20s", `{"payload": "it"}`).want(http.StatusAccepted))
		if !x.Final || *x.Output != "got it" || !strings.HasPrefix(x.Key, chronos.TemporaryKeyPrefix) {
			t.Errorf("%+v", x)
		}
		equal(t, "key without a wait", decode[apijson.Execution](r.call("POST", base+"/jobs/quick:trigger", nil)).Key, "")

		began := time.Now()
		since := func() time.Duration { return time.Since(began).Round(time.Second) }
		x = decode[apijson.Execution](r.call("POST", base+"/jobs/slow:trigger?wait=20s", `{"key": "k"}`).want(http.StatusAccepted))
		equal(t, "first wait", since(), 20*time.Second)
		equal(t, "status", x.Status, chronos.StatusRunning)
		equal(t, "duplicate", decode[apijson.Execution](r.call("POST", base+"/jobs/slow:trigger?wait=10s", `{"key": "k"}`)).Duplicate, true)
		equal(t, "final", decode[apijson.Execution](r.get(base+"/executions/"+x.ID+"?wait=10s").want(http.StatusOK)).Final, false)
		equal(t, "final", decode[apijson.Execution](r.get(base+"/executions/"+x.ID+"?wait=1m").want(http.StatusOK)).Final, true)
		equal(t, "last wait", since(), time.Minute)

		all := decode[apijson.Triggered](r.call("POST", base+"/jobs/slow:trigger-all?wait=1m", `{"triggers": [
			{"at": "2000-01-02T00:00:00Z"}, {"overlap": "skip", "at": "2000-01-01T00:01:30Z"}, {"key": "k"}]}`).want(http.StatusAccepted)).Executions
		equal(t, "one limit for all", since(), 2*time.Minute)
		if all[0].Status != chronos.StatusPending || all[1].Status != chronos.StatusRunning || !all[2].Final || all[0].Key == all[1].Key {
			t.Errorf("%+v", all)
		}

		for _, wait := range []string{"61s", "-1s", "20"} {
			r.call("POST", base+"/jobs/quick:trigger?wait="+wait, nil).problem(http.StatusBadRequest, codeInvalid, "wait")
			r.get(base+"/executions/"+x.ID+"?wait="+wait).problem(http.StatusBadRequest, codeInvalid, "wait")
		}
		r.get(base+"/executions/slow:none?wait=1m").problem(http.StatusNotFound, codeNotFound, "")
		equal(t, "refusals", since(), 2*time.Minute)
	})
}

func TestWaitNeedsRead(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "job"})
		web := r.as(func(_ *http.Request, a Access) (string, error) {
			if a.Action != ActionTrigger {
				return "", errors.New("it only enqueues")
			}
			return "web", nil
		})
		web.call("POST", base+"/jobs/job:trigger?wait=1s", nil).problem(http.StatusForbidden, codeForbidden, "")
		web.call("POST", base+"/jobs/job:trigger-all?wait=1s", `{"triggers": [{}]}`).problem(http.StatusForbidden, codeForbidden, "")
		equal(t, "stored", len(decode[apijson.Executions](r.get(base+"/executions")).Items), 0)
		x := decode[apijson.Execution](web.call("POST", base+"/jobs/job:trigger", nil).want(http.StatusAccepted))
		web.get(base+"/executions/"+x.ID+"?wait=1s").problem(http.StatusForbidden, codeForbidden, "")
	})
}

// A wait outlasts the server's WriteTimeout, and does not hold up its Shutdown.
func TestWaitInAServer(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "job", Handler: "waits"})
		var network pipenet.Network
		server := &http.Server{Handler: r.h, WriteTimeout: time.Second}
		server.RegisterOnShutdown(r.h.Close)
		go server.Serve(network.Listen("server:80"))
		dial := network.Dialer("client")
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return dial(ctx, to) }}}
		time.AfterFunc(10*time.Second, func() { _ = server.Shutdown(t.Context()) })
		began := time.Now()
		resp, err := client.Post("http://server"+base+"/jobs/job:trigger?wait=50s", "", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		equal(t, "status", resp.StatusCode, http.StatusAccepted)
		equal(t, "wait", time.Since(began), 10*time.Second)
		r.pass(time.Second) // Shutdown notices
	})
}

func TestWaitOnANodeThatIsBehind(t *testing.T) {
	testrig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *testrig.Cluster) {
		c.MustPut(chronos.Job{ID: "job", Handler: "h"})
		leader, behind := c.Leader(), c.Follower()
		c.Net.Delay("addr-"+leader, "addr-"+behind, 50*time.Millisecond)
		x, err := c.Nodes[leader].Trigger(t.Context(), "job", chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		r := on(t, c.Nodes[behind], anybody)
		r.get(base + "/executions/" + x.ID).want(http.StatusNotFound)
		equal(t, "final", decode[apijson.Execution](r.get(base+"/executions/"+x.ID+"?wait=10s").want(http.StatusOK)).Final, true)
	})
}
