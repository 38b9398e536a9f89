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

// receiverOf returns the receiver of an attempt. ok is false if the attempt needs its own
// goroutine, because something else than its receiver may hold it up: a handler, a function of
// Config.Around, or the target of a redirect.
func (w *workers) receiverOf(a *Attempt) (key receiverKey, ok bool) {
	if a.Webhook == nil || a.Webhook.FollowRedirects > 0 || len(w.d.cfg.Around) > 0 {
		return key, false
	}
	scheme, host, ok := strings.Cut(a.Webhook.URL, "://") // url.Parse would allocate, and the URL is validated
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	return receiverKey{strings.ToLower(scheme), host, a.AtMostOnce}, ok
}

// send passes a running attempt to a worker of its receiver, or queues it.
func (w *workers) send(key receiverKey, a *Attempt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.receivers[key]
	if r == nil {
		r = &receiver{key: key, limit: w.limit(key.scheme == "http")}
		w.receivers[key] = r
	}
	switch {
	case r.idle.Len() > 0: // the newest, so that workers that are not needed end
		r.idle.Remove(r.idle.Back()).(chan *Attempt) <- a
	case r.allows(r.workers + 1):
		r.workers++
		go w.work(r, a)
	default:
		w.enqueueLocked(r, a)
	}
}

// limit returns how many requests the client sends to a receiver at once, 0 if that is not known.
// It is known only for HTTP/1, where each request needs a connection. Over TLS, the first response
// shows the protocol.
func (w *workers) limit(http1 bool) int {
	t := transportOf(w.d.client)
	if !http1 || t == nil || t.Protocols != nil && !t.Protocols.HTTP1() {
		return 0
	}
	if w.d.client.Timeout > 0 {
		return 0 // the client's timeout includes the wait for a connection, so requests wait in the client
	}
	if !keepsIdle(t, t.MaxConnsPerHost) {
		return 0 // only requests that wait in the transport keep its connections open
	}
	return max(t.MaxConnsPerHost, 0)
}

// keepsIdle reports whether a transport keeps so many idle connections to one receiver.
func keepsIdle(t *http.Transport, n int) bool {
	return cmp.Or(t.MaxIdleConnsPerHost, http.DefaultMaxIdleConnsPerHost) >= n && cmp.Or(t.MaxIdleConns, n) >= n
}

// allows reports whether the receiver may have so many workers.
func (r *receiver) allows(workers int) bool { return r.limit == 0 || workers <= r.limit }

// enqueueLocked lets an attempt wait for a worker, until its deadline or until it is stopped. Thousands may
// wait, so each has only a timer, which costs less than watching its context.
func (w *workers) enqueueLocked(r *receiver, a *Attempt) {
	place := r.queue.PushBack(a)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queueTimer = time.AfterFunc(time.Until(a.deadline()), func() {
		w.mu.Lock()
		r.queue.Remove(place)
		w.mu.Unlock()
		w.d.callAndReport(a) // fails at once: net/http sends nothing with an ended context
	})
	if alreadyStopped := a.ctx.Err() != nil; alreadyStopped {
		a.leaveQueueLocked()
	}
}

// leaveQueueLocked ends a stopped webhook's wait for a worker, by letting its timer fire now. It does
// nothing for an attempt that does not wait. The caller holds a.mu.
func (a *Attempt) leaveQueueLocked() {
	if a.queueTimer != nil && a.queueTimer.Stop() {
		a.queueTimer.Reset(0)
	}
}

// dequeue returns the attempt that has waited longest, nil if there is none. It skips those whose timer
// has fired, because the timer's goroutine reports them.
func (r *receiver) dequeue() *Attempt {
	for r.queue.Len() > 0 {
		if a := r.queue.Remove(r.queue.Front()).(*Attempt); a.queueTimer.Stop() {
			return a
		}
	}
	return nil
}

// work is a worker. It sends a webhook, and then others to the same receiver.
func (w *workers) work(r *receiver, a *Attempt) {
	defer w.leave(r) // even if the client or Config.Report calls runtime.Goexit
	inbox := make(chan *Attempt, 1)
	for a != nil {
		protocol := w.d.callAndReport(a).protocol
		var idle *list.Element
		if a, idle = w.next(r, protocol, inbox); idle != nil {
			a = w.await(r, idle, inbox)
		}
	}
}

// next returns a queued attempt for a worker whose last response had the given protocol. If there
// is none, it returns the worker's place among the idle ones. Both are nil if the worker must end.
func (w *workers) next(r *receiver, protocol int, inbox chan *Attempt) (*Attempt, *list.Element) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if protocol != 0 {
		r.limit = w.limit(protocol == 1)
		w.addWorkersLocked(r)
	}
	if !r.allows(r.workers) || r.idle.Len() >= idleWorkersMax {
		return nil, nil
	}
	if a := r.dequeue(); a != nil {
		return a, nil
	}
	return nil, r.idle.PushBack(inbox)
}

// await waits for an attempt for an idle worker. It returns nil if none comes.
func (w *workers) await(r *receiver, idle *list.Element, inbox chan *Attempt) *Attempt {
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
	r.idle.Remove(idle)
	if len(inbox) > 0 { // send had the lock first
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
	for r.allows(r.workers + 1) {
		a := r.dequeue()
		if a == nil {
			return
		}
		r.workers++
		go w.work(r, a)
	}
}
