package dispatch

import (
	"cmp"
	"container/list"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	// workerIdle is how long a worker waits for another webhook before it ends.
	workerIdle = 5 * time.Second
	// idleWorkersMax is how many workers of one receiver may wait for webhooks.
	idleWorkersMax = 256
)

// workers sends webhooks from long-lived goroutines. A request needs a deep stack, which a new
// goroutine must grow first, and which the garbage collector scans while the request waits for a
// connection.
//
// Each receiver has its own workers and its own queue, so a slow one delays no other. It has at
// most as many workers as the client opens connections to it. So a webhook is queued only if it
// would wait for a connection anyway. It counts as running meanwhile, and its timeout applies.
type workers struct {
	d *Dispatcher

	mu        sync.Mutex
	receivers map[receiverKey]*receiver // those that have workers
}

// receiverKey is the same for webhooks that share connections.
type receiverKey struct {
	scheme, host string
	atMostOnce   bool // these have a client of their own
}

// receiver has the workers for one receiverKey. workers.mu guards its fields.
type receiver struct {
	key     receiverKey
	limit   int       // of workers; 0: none
	workers int       // with the idle ones
	idle    list.List // of chan *Attempt, one for each idle worker
	queue   list.List // of *Attempt
}

// receiverOf returns the key of the host that a webhook goes to; webhooks with the same key share
// worker goroutines. ok is false if the attempt needs its own goroutine, because a handler, a
// function of Config.Around or the target of a redirect could block a shared one.
func (w *workers) receiverOf(a *Attempt) (key receiverKey, ok bool) {
	if a.Webhook == nil || a.Webhook.FollowRedirects > 0 || len(w.d.cfg.Around) > 0 {
		return key, false
	}
	scheme, host, ok := strings.Cut(a.Webhook.address(), "://") // url.Parse would allocate, and the URL is validated
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	return receiverKey{strings.ToLower(scheme), host, a.AtMostOnce}, ok
}

// send passes a webhook attempt to one of the goroutines (workers) that serve its target host
// (receiver). It prefers an idle worker, then a new one. At the limit of workers, it queues the
// attempt.
func (w *workers) send(key receiverKey, a *Attempt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.receivers[key]
	if r == nil {
		http1 := key.scheme == "http" // with https, the version is not known yet
		r = &receiver{key: key, limit: w.workerLimit(http1)}
		w.receivers[key] = r
	}
	switch {
	case r.idle.Len() > 0: // the newest, so that workers that are not needed end
		inbox := r.idle.Remove(r.idle.Back()).(chan *Attempt)
		inbox <- a
	case r.allowsWorkers(r.workers + 1):
		r.workers++
		go w.work(r, a)
	default:
		w.enqueueLocked(r, a)
	}
}

// workerLimit returns how many goroutines may send webhooks to one host, or 0 for no limit. With
// HTTP/1 each request needs a connection, so more workers than the client's MaxConnsPerHost would
// only wait.
func (w *workers) workerLimit(http1 bool) int {
	transport := transportOf(w.d.client)
	if !http1 || transport == nil || (transport.Protocols != nil && !transport.Protocols.HTTP1()) {
		return 0
	}
	if w.d.client.Timeout > 0 {
		return 0 // the client's timeout would not cover a wait for a worker
	}
	if !keepsIdle(transport, transport.MaxConnsPerHost) {
		return 0 // the transport would close connections between two requests of a worker
	}
	return max(transport.MaxConnsPerHost, 0)
}

// keepsIdle reports whether a transport keeps so many idle connections to one receiver.
func keepsIdle(t *http.Transport, n int) bool {
	return cmp.Or(t.MaxIdleConnsPerHost, http.DefaultMaxIdleConnsPerHost) >= n && cmp.Or(t.MaxIdleConns, n) >= n
}

// allowsWorkers reports whether the receiver may have so many workers.
func (r *receiver) allowsWorkers(workers int) bool { return r.limit == 0 || workers <= r.limit }

// enqueueLocked queues a webhook attempt until a worker is free, or the attempt is stopped.
func (w *workers) enqueueLocked(r *receiver, a *Attempt) {
	a.queueEntry = r.queue.PushBack(a)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queuedFor = r
	if alreadyStopped := a.ctx.Err() != nil; alreadyStopped {
		go w.endIfQueued(a)
	}
}

// endIfQueued takes a stopped webhook out of its queue and reports it. It does nothing if a worker has
// the attempt by now.
func (w *workers) endIfQueued(a *Attempt) {
	w.mu.Lock()
	queued := a.queueEntry != nil
	if queued {
		a.queuedFor.remove(a)
	}
	w.mu.Unlock()
	if queued {
		w.d.callAndReport(a) // fails at once: net/http sends nothing with an ended context
	}
}

// dequeue removes and returns the webhook attempt that has waited longest for a worker, or nil.
func (r *receiver) dequeue() *Attempt {
	if r.queue.Len() == 0 {
		return nil
	}
	a := r.queue.Front().Value.(*Attempt)
	r.remove(a)
	return a
}

// remove takes an attempt out of the queue. The caller then has to call and report it.
func (r *receiver) remove(a *Attempt) {
	r.queue.Remove(a.queueEntry)
	a.queueEntry = nil
}

// work is the loop of a worker goroutine. It sends the webhook of a, and then further ones to the
// same host. It ends when it has been idle for too long, or there are too many workers.
func (w *workers) work(r *receiver, a *Attempt) {
	defer w.leave(r) // even if the client or Config.Report calls runtime.Goexit
	inbox := make(chan *Attempt, 1)
	for a != nil {
		httpVersion := w.d.callAndReport(a).httpVersion
		var idleEntry *list.Element
		a, idleEntry = w.next(r, httpVersion, inbox)
		if idleEntry != nil {
			a = w.await(r, idleEntry, inbox)
		}
	}
}

// next decides what a worker does after it has sent a webhook. It returns the next queued attempt
// or, if there is none, adds the worker's inbox to the idle list and returns that entry. Both are
// nil if the worker must end, because there are too many.
func (w *workers) next(r *receiver, httpVersion int, inbox chan *Attempt) (*Attempt, *list.Element) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if httpVersion != 0 { // there was a response, and the limit depends on its HTTP version
		r.limit = w.workerLimit(httpVersion == 1)
		w.addWorkersLocked(r)
	}
	if !r.allowsWorkers(r.workers) || r.idle.Len() >= idleWorkersMax {
		return nil, nil
	}
	if a := r.dequeue(); a != nil {
		return a, nil
	}
	return nil, r.idle.PushBack(inbox)
}

// await blocks an idle worker until an attempt arrives in its inbox. After workerIdle, or when the
// dispatcher closes, it takes the worker off the idle list and returns nil.
func (w *workers) await(r *receiver, idleEntry *list.Element, inbox chan *Attempt) *Attempt {
	timer := time.NewTimer(workerIdle)
	defer timer.Stop()
	select {
	case a := <-inbox:
		return a
	case <-timer.C:
	case <-w.d.quit:
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	r.idle.Remove(idleEntry)
	if len(inbox) > 0 { // an attempt arrived just before the worker left the list
		return <-inbox
	}
	return nil
}

// leave removes a worker that ends. Another one replaces it if attempts are queued.
func (w *workers) leave(r *receiver) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r.workers--
	w.addWorkersLocked(r)
	if r.workers == 0 {
		delete(w.receivers, r.key)
	}
}

// addWorkersLocked starts workers for queued attempts, up to the limit.
func (w *workers) addWorkersLocked(r *receiver) {
	for r.allowsWorkers(r.workers + 1) {
		a := r.dequeue()
		if a == nil {
			return
		}
		r.workers++
		go w.work(r, a)
	}
}
