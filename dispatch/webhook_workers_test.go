package dispatch

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// webhooksTo returns n attempts that are due at once. Their IDs are the URL and a number.
func webhooksTo(url string, n int) []*Attempt {
	list := make([]*Attempt, n)
	for i := range list {
		list[i] = attempt(fmt.Sprint(url, i), "")
		list[i].Webhook = &Webhook{URL: url}
	}
	return list
}

// twoConnections returns a client with two connections for each receiver, and the count of its
// requests. The receiver "slow" answers after a minute, all others at once.
func twoConnections(t *testing.T) (*http.Client, *atomic.Int32) {
	t.Helper()
	var requests atomic.Int32
	client := pipeServer(t, func(_ http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.Host == "slow" {
			select {
			case <-time.After(time.Minute):
			case <-r.Context().Done():
			}
		}
	})
	transportOf(client).MaxConnsPerHost = 2
	return client, &requests
}

func wantWorkers(t *testing.T, d *Dispatcher, workers, queued int) {
	t.Helper()
	synctest.Wait()
	d.workers.mu.Lock()
	defer d.workers.mu.Unlock()
	var got, gotQueued int
	for key, r := range d.workers.receivers {
		if r.workers == 0 {
			t.Errorf("%v is kept without workers", key)
		}
		got += r.workers
		gotQueued += r.queue.Len()
	}
	if got != workers || gotQueued != queued {
		t.Errorf("%d workers and %d queued webhooks, want %d and %d", got, gotQueued, workers, queued)
	}
}

// wantEnds compares how many attempts had which outcome after how long.
func wantEnds(t *testing.T, rec *recorder, want map[string]int) {
	t.Helper()
	synctest.Wait()
	got := map[string]int{}
	for _, r := range rec.all() {
		got[fmt.Sprint(r.Outcome, " after ", r.Ended.Sub(r.Started))]++
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSlowReceiverDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := twoConnections(t)
		d, rec := start(t, Config{Client: client})
		d.Assign(webhooksTo("http://slow/", 5))
		wantWorkers(t, d, 2, 3)
		d.Assign(webhooksTo("http://fast/", 300))
		wantEnds(t, rec, map[string]int{"succeeded after 0s": 300})
		time.Sleep(3 * time.Minute)
		wantEnds(t, rec, map[string]int{"succeeded after 0s": 300, "succeeded after 1m0s": 2, "succeeded after 2m0s": 2, "succeeded after 3m0s": 1})
	})
}

func TestWorkerIsReusedUntilIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := twoConnections(t)
		d, rec := start(t, Config{Client: client})
		for _, a := range webhooksTo("http://fast/a", 3) {
			d.Assign([]*Attempt{a})
			time.Sleep(workerIdle - 1)
			wantWorkers(t, d, 1, 0)
		}
		time.Sleep(time.Nanosecond)
		wantWorkers(t, d, 0, 0)
		for _, a := range webhooksTo("http://fast/b", 200) { // each comes just when the worker ends
			d.Assign([]*Attempt{a})
			time.Sleep(workerIdle)
		}
		wantEnds(t, rec, map[string]int{"succeeded after 0s": 203})
	})
}

func TestQueuedWebhookEndsWithoutRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, requests := twoConnections(t)
		d, rec := start(t, Config{Client: client})
		d.Assign(webhooksTo("http://slow/sent", 2))
		synctest.Wait()
		queued := webhooksTo("http://slow/queued", 4)
		queued[0].Timeout = time.Second
		d.Assign(queued)
		time.Sleep(2 * time.Second)
		d.Cancel(queued[1].ID, 1, nil)
		d.Revoke(queued[2].ID, 1, nil)
		wantWorkers(t, d, 2, 1)
		if n := requests.Load(); n != 2 {
			t.Errorf("%d requests, want 2", n)
		}
		d.Close()
		wantEnds(t, rec, map[string]int{"timed out after 1s": 1, "canceled after 2s": 1, "handed back after 2s": 3})
		wantWorkers(t, d, 0, 0)
	})
}

// The time in the queue counts toward the timeout of a webhook that is then sent.
func TestTimeoutIncludesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, requests := twoConnections(t)
		d, rec := start(t, Config{Client: client})
		sent, queued := webhooksTo("http://slow/sent", 2), webhooksTo("http://slow/queued", 1)
		sent[0].Timeout, sent[1].Timeout, queued[0].Timeout = time.Second, time.Second, 3*time.Second
		d.Assign(sent)
		synctest.Wait()
		d.Assign(queued)
		time.Sleep(5 * time.Second)
		if n := requests.Load(); n != 3 {
			t.Errorf("%d requests, want 3", n)
		}
		wantEnds(t, rec, map[string]int{"timed out after 1s": 2, "timed out after 3s": 1})
	})
}

// Requests over HTTP/2 share connections, so the limit for connections must not hold them up.
func TestWorkerLimitFollowsProtocol(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var protocol atomic.Int32
		transport := &http.Transport{MaxConnsPerHost: 2, Protocols: new(http.Protocols)}
		transport.Protocols.SetHTTP1(true) // leaves "https" free for the next line
		transport.RegisterProtocol("https", roundTripper(func(*http.Request) (*http.Response, error) {
			time.Sleep(time.Second)
			return &http.Response{StatusCode: http.StatusOK, ProtoMajor: int(protocol.Load()), Body: http.NoBody}, nil
		}))
		d, rec := start(t, Config{Client: &http.Client{Transport: transport}})
		protocol.Store(1)
		d.Assign(webhooksTo("https://receiver/a", 1))
		time.Sleep(2 * time.Second)
		d.Assign(webhooksTo("https://receiver/b", 10))
		wantWorkers(t, d, 2, 8)
		protocol.Store(2)
		d.Assign(webhooksTo("https://unknown/", 20))
		time.Sleep(2 * time.Second)
		wantEnds(t, rec, map[string]int{"succeeded after 1s": 1 + 2 + 20, "succeeded after 2s": 8})
	})
}

// A transport that keeps too few idle connections would close them between the requests of workers.
func TestWorkerLimitKeepsConnectionsOpen(t *testing.T) {
	for name, c := range map[string]struct {
		transport *http.Transport
		want      int
	}{
		"own":                    {newTransport(false), 256},
		"few idle for each host": {&http.Transport{MaxConnsPerHost: 8}, 0},
		"few idle in total":      {&http.Transport{MaxConnsPerHost: 8, MaxIdleConnsPerHost: 8, MaxIdleConns: 4}, 0},
	} {
		d, _ := start(t, Config{Client: &http.Client{Transport: c.transport}})
		if got := d.workers.workerLimit(true); got != c.want {
			t.Errorf("%s: the limit is %d, want %d", name, got, c.want)
		}
	}
}

func TestWorkerThatExitsIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := twoConnections(t)
		transportOf(client).Proxy = func(*http.Request) (*url.URL, error) {
			time.Sleep(time.Second)
			runtime.Goexit()
			return nil, nil
		}
		d, rec := start(t, Config{Client: client})
		d.Assign(webhooksTo("http://fast/", 3))
		time.Sleep(2 * time.Second)
		wantEnds(t, rec, map[string]int{"failed after 1s": 2, "failed after 2s": 1})
		wantWorkers(t, d, 0, 0)
	})
}

func TestSlowAroundOccupiesNoWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := twoConnections(t)
		cfg := Config{Client: client}
		cfg.Around = append(cfg.Around, func(ctx context.Context, _ *Attempt, _ http.Header) (context.Context, func(Result)) {
			time.Sleep(time.Second)
			return ctx, nil
		})
		d, rec := start(t, cfg)
		d.Assign(webhooksTo("http://fast/", 10))
		time.Sleep(time.Second)
		wantEnds(t, rec, map[string]int{"succeeded after 1s": 10})
	})
}

func TestNoQueueOutsideClientTimeout(t *testing.T) {
	d, _ := start(t, Config{Client: &http.Client{Transport: newTransport(false), Timeout: time.Minute}})
	if got := d.workers.workerLimit(true); got != 0 {
		t.Errorf("beyond %d, webhooks wait where the client's timeout does not count", got)
	}
}
