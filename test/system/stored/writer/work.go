package main

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

type writer struct {
	*chronos.Scheduler
	payloads map[string]string

	mu    sync.Mutex
	gates map[string]chan struct{} // by payload
}

// work does what the first word of its payload says.
func (w *writer) work(ctx context.Context, x chronos.Execution) error {
	payload := string(x.Payload)
	switch word, _, _ := strings.Cut(payload, " "); {
	case word == "fail", word == "stumble" && x.Attempt == 1:
		return errors.New("cannot do " + payload)
	case word == "block":
		select {
		case <-w.gate(payload):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	chronos.SetOutput(ctx, []byte("did "+payload))
	return nil
}

func (w *writer) gate(payload string) chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gates[payload] == nil {
		w.gates[payload] = make(chan struct{})
	}
	return w.gates[payload]
}

// unblock lets an item that blocks succeed.
func (w *writer) unblock(id string) {
	close(w.gate(w.payloads[id]))
	w.ended(id)
}

func (w *writer) put(j chronos.Job) {
	if j.Handler == "" {
		j.Handler = "work"
	}
	must(w.Put(ctx, j))
}

// item triggers a job with a payload, which is also the key, and returns the ID of the execution.
func (w *writer) item(job, payload string) string {
	return w.itemWith(job, payload, chronos.TriggerRequest{})
}

func (w *writer) itemWith(job, payload string, r chronos.TriggerRequest) string {
	r.Key, r.Payload = payload, []byte(payload)
	id := must(w.Trigger(ctx, job, r)).ID
	w.payloads[id] = payload
	return id
}

func (w *writer) running(id string) string {
	await(id+" does not start", func() bool { return must(w.Execution(ctx, id)).Status == chronos.StatusRunning })
	time.Sleep(300 * time.Millisecond) // the handler is called after the commit
	return id
}

// resting waits until an execution is between two attempts.
func (w *writer) resting(id string) string {
	await(id+" does not rest", func() bool {
		x := must(w.Execution(ctx, id))
		return x.Attempt > 0 && x.Status == chronos.StatusPending
	})
	return id
}

func (w *writer) ended(id string) string {
	await(id+" does not end", func() bool {
		status := must(w.Execution(ctx, id)).Status
		return status != chronos.StatusPending && status != chronos.StatusRunning
	})
	return id
}

func await(failure string, happened func() bool) {
	for limit := time.Now().Add(time.Minute); !happened(); time.Sleep(25 * time.Millisecond) {
		if time.Now().After(limit) {
			panic(failure)
		}
	}
}
