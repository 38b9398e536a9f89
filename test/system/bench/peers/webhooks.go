package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// receiver counts requests.
type receiver struct {
	server *http.Server
	url    string
	got    atomic.Int64
}

// startReceiver starts a local HTTP server that counts the requests it gets.
func (c *child) startReceiver() (*receiver, error) {
	l, err := new(net.ListenConfig).Listen(c.ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &receiver{url: "http://" + l.Addr().String() + "/hook"}
	r.server = &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		_, err := io.Copy(io.Discard, q.Body)
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		r.got.Add(1)
	})}
	go func() { _ = r.server.Serve(l) }() // it ends with an error when it is closed
	return r, nil
}

// hooksPlain measures how many requests net/http alone sends from as many callers.
func hooksPlain(c *child) error {
	r, err := c.startReceiver()
	if err != nil {
		return err
	}
	defer r.server.Close()
	callers := c.Settings.Sizes.Callers
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers}}
	ctx, cancel := context.WithTimeout(c.ctx, c.Settings.Sizes.Hooks)
	defer cancel()
	var sent atomic.Int64
	errs := make([]error, callers)
	var working sync.WaitGroup
	began, cpuTime := time.Now(), processorTime()
	for i := range callers {
		working.Go(func() {
			for ctx.Err() == nil && errs[i] == nil {
				errs[i] = post(client, r.url)
				sent.Add(1)
			}
		})
	}
	working.Wait()
	c.reportRequests(r, time.Since(began), processorTime()-cpuTime)
	c.checkCount("requests that arrived", c.minusSimulatedLoss(r.got.Load()), sent.Load())
	return errors.Join(errs...)
}

// post sends one request and reads its answer.
func post(client *http.Client, url string) error {
	q, err := http.NewRequestWithContext(context.Background(), http.MethodPost, url, bytes.NewReader([]byte(`{"hello":"world"}`)))
	if err != nil {
		return err
	}
	q.Header.Set("Content-Type", "application/json")
	a, err := client.Do(q)
	if err != nil {
		return err
	}
	defer a.Body.Close()
	_, err = io.Copy(io.Discard, a.Body)
	return err
}

func (c *child) reportRequests(r *receiver, took, used time.Duration) {
	n := r.got.Load()
	c.addFigure("rate", float64(n)/took.Seconds(), "/s")
	c.addFigure("cpu", float64(used.Microseconds())/float64(max(n, 1)), "µs/request")
}

// hooksChronos limits how many requests run at once by the connections of the HTTP client.
// Executions that wait for a connection are assigned already.
func hooksChronos(c *child) error {
	return c.hooks(chronos.Options{Client: &http.Client{Transport: &http.Transport{
		MaxConnsPerHost: c.Settings.Sizes.Callers, MaxIdleConnsPerHost: c.Settings.Sizes.Callers,
	}}})
}

// hooksDefault uses the client that Chronos has by default.
func hooksDefault(c *child) error { return c.hooks(chronos.Options{}) }

// hooksConcurrency limits how many requests run at once by the scheduler's Concurrency.
func hooksConcurrency(c *child) error {
	return c.hooks(chronos.Options{Concurrency: c.Settings.Sizes.Callers})
}

// hooks measures how many webhooks Chronos calls in a second, for daily jobs that are all due at one instant.
func (c *child) hooks(o chronos.Options) error {
	r, err := c.startReceiver()
	if err != nil {
		return err
	}
	defer r.server.Close()
	o.Dir = c.path("data")
	s, err := c.open(o)
	if err != nil {
		return err
	}
	defer s.Close()
	jobs := make([]chronos.Job, c.Settings.Sizes.Crowd)
	due := time.Now().Add(5*time.Second + time.Duration(len(jobs))*50*time.Microsecond).Truncate(time.Second).UTC()
	daily := chronos.Cron(fmt.Sprintf("%d %d %d * * *", due.Second(), due.Minute(), due.Hour()))
	for i := range jobs {
		jobs[i] = chronos.Job{ID: jobName(i), Schedule: daily, Webhook: &chronos.Webhook{URL: r.url}, Payload: []byte(`{"hello":"world"}`)}
	}
	stop, err := s.putAndRun(new(execCounter).handle, jobs)
	if err != nil {
		return err
	}
	if time.Until(due) < time.Second {
		return errors.Join(errors.New("the jobs were not stored in time"), stop())
	}
	cpuTime := processorTime()
	ctx, cancel := context.WithDeadline(c.ctx, due.Add(time.Minute+time.Duration(len(jobs))*time.Millisecond))
	defer cancel()
	awaitCount(ctx, &r.got, len(jobs))
	c.reportRequests(r, time.Since(due), processorTime()-cpuTime)
	if err := stop(); err != nil {
		return err
	}
	ended, err := s.countSucceeded(c.ctx)
	c.checkCount("requests that arrived", c.minusSimulatedLoss(r.got.Load()), int64(len(jobs)))
	c.checkCount("rows that succeeded", ended, int64(len(jobs)))
	return err
}
