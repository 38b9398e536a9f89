package raftfsm

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Each request waits Config.LeaderTimeout for a leader. Its time in the queue counts, too, or it would wait that long
// again for each batch before it. So the workers share what they know of an outage.

// outageGap is after how long without an attempt the workers know nothing of the leader any more.
const outageGap = 4 * retryMax

// An outage is a time in which attempts fail for lack of a leader. The zero value means that there is none.
type outage struct {
	since time.Time
	cause error // of the newest failure
}

// continuedBy returns the outage after a further failure.
func (o outage) continuedBy(err error) outage {
	since := time.Now()
	if silent, ok := errors.AsType[silentLeader](err); ok {
		since = silent.since
	}
	if !o.since.IsZero() && o.since.Before(since) {
		since = o.since
	}
	return outage{since, err}
}

// sinceFor returns since when a request has waited for a leader in vain, zero if it has not.
func (o outage) sinceFor(r *request) time.Time {
	if o.since.IsZero() {
		return o.since
	}
	return later(o.since, r.began)
}

// refuseOverdue refuses the requests that have waited for timeout, and returns the rest.
func (o outage) refuseOverdue(batch []*request, timeout time.Duration) []*request {
	return slices.DeleteFunc(batch, func(r *request) bool {
		isOverdue := !o.since.IsZero() && time.Since(o.sinceFor(r)) >= timeout
		if isOverdue {
			refuse([]*request{r}, fmt.Errorf("%w for %v: %w", ErrNoLeader, timeout, o.cause))
		}
		return isOverdue
	})
}

// sharedOutage is the outage that a worker has last reported.
type sharedOutage struct {
	mu       sync.Mutex
	outage   outage
	reported time.Time
}

func (s *sharedOutage) report(o outage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outage = o
	s.reported = time.Now()
}

func (s *sharedOutage) current() outage {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.reported) > outageGap {
		return outage{}
	}
	return s.outage
}
