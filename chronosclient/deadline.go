package chronosclient

import (
	"bytes"
	"context"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

// A network or proxy can deliver a write long after the client has given up, and so undo later calls. So each write has
// a deadline on the cluster's clock. The client reads that clock in answers, and counts on with its own monotonic clock.
//
// A reading can only lag, as after a slow answer or a suspension. A node then refuses the write and tells the time, and
// the client sends it again. A client without a reading sends a deadline that has passed. That needs no further route
// or right, and costs nothing at a node that knows no deadlines.

const (
	timeHeader     = "Chronos-Time"
	deadlineHeader = "Chronos-Deadline"

	// clockSlack keeps a node from refusing a request that is in time. A follower may be a second ahead of its leader, and
	// another one a second behind.
	clockSlack = 2 * time.Second
	// driftDivisor allows for a monotonic clock that gains 1 part in so many, so that an old reading extends no deadline.
	driftDivisor = 10_000
	// mostRefusals is how often in a row a write may be refused as late. Then the time does not get through, or the nodes
	// disagree about it, and the write goes without a deadline instead of failing for good.
	mostRefusals = 3
	// largeBody is the size from which a body takes longer than a request that only asks for the time.
	largeBody = 32 << 10
)

// A reading is the cluster's time at one moment.
type reading struct {
	millis int64 // since 1970
	at     time.Time
}

// readingOf returns the reading of a time that has just arrived, nil if there is none.
func readingOf(millis int64) *reading {
	if millis <= 0 {
		return nil
	}
	return &reading{millis, time.Now()}
}

// now returns the earliest time that the cluster's clock can show.
func (r *reading) now() int64 {
	age := time.Since(r.at)
	return r.millis + (age - age/driftDivisor).Milliseconds()
}

// clusterClock is what a client knows of the cluster's time.
type clusterClock struct {
	newest   atomic.Pointer[reading]
	hasAsked atomic.Bool // see askForTime
}

// note keeps the time in the header of an answer. A cache may have answered a read, so that never sets the clock back.
func (c *clusterClock) note(r request, h http.Header) {
	millis, _ := strconv.ParseInt(h.Get(timeHeader), 10, 64) // 0 without the header
	told, known := readingOf(millis), c.newest.Load()
	if told != nil && (r.writes() || known == nil || told.millis > known.now()) {
		c.newest.Store(told)
	}
}

// deadline returns the value of deadlineHeader for a write that is sent now.
func (c *call) deadline(ctx context.Context, r request) string {
	known := r.reading
	if known == nil {
		known = c.clock.newest.Load()
	}
	if known == nil {
		return "0"
	}
	// Only with NoRepeat is there no time limit. An upload may then take any time, and its repeat gets enough of it.
	left := max(longestPatience, 2*r.lastTook)
	if end, ok := ctx.Deadline(); ok {
		left = time.Until(end)
	}
	if limit := c.conns.http.Timeout; limit > 0 {
		left = min(left, limit)
	}
	return strconv.FormatInt(known.now()+left.Milliseconds()+clockSlack.Milliseconds(), 10)
}

// askForTime saves a new client from uploading a large body twice. It sends OPTIONS, which a node refuses before it
// checks any right. After a failure, the write itself finds out what is wrong.
func (c *call) askForTime(ctx context.Context, r request) {
	if len(r.body) < largeBody || c.clock.newest.Load() != nil || c.clock.hasAsked.Load() {
		return
	}
	defer c.clock.hasAsked.Store(true)
	req, err := http.NewRequestWithContext(ctx, http.MethodOptions, c.base+r.path, bytes.NewReader(nil))
	if err != nil {
		return
	}
	c.authorize(req.Header) // for a proxy
	if resp, _, err := c.conns.exchange(req, 0); err == nil {
		c.clock.note(r, resp.Header)
	}
}
