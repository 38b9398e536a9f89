package payloadmem

import "container/list"

// Claim is one attempt's need for memory. Set its exported fields before Acquire, and do not change them afterwards.
type Claim struct {
	Pool     *Pool
	Job      string
	Kind     Kind
	Priority int
	Rate     Rate
	// Size is the most bytes that the attempt's data can have. SetSize replaces it when the data is loaded.
	Size int
	// Load returns the payload, once the claim is granted. After an error, the attempt must not start.
	Load func() ([]byte, error)
	// IsOwn says that the execution has the payload, and not its job or schedule.
	IsOwn bool

	// Pool.mu guards the rest.
	state    claimState
	share    *jobShare
	place    *list.Element // in the share's list for the state
	charge   int           // what it adds to the sums
	isLoaded bool          // Size is exact
	awaits   int           // calls of Await that have not ended
	answer   func(isGranted bool)
}

// Slot keeps the claim of the attempt that embeds it. It adds no name to the public API of package dispatch.
type Slot struct{ attached *Claim }

func (s *Slot) slot() *Slot { return s }

// ClaimOf returns the claim of an attempt, nil if it has none.
func ClaimOf(attempt interface{ slot() *Slot }) *Claim { return attempt.slot().attached }

// Attach gives an attempt its claim.
func Attach(attempt interface{ slot() *Slot }, c *Claim) { attempt.slot().attached = c }

type claimState uint8

const (
	unasked claimState = iota
	waiting
	granted
	released
)

// Acquire reports whether the claim is granted. If not, it waits, and answer is called when it is granted or turned
// away. That call can overlap with Release.
func (c *Claim) Acquire(answer func(isGranted bool)) bool {
	p := c.Pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.state != unasked {
		return c.state == granted
	}
	c.share = p.shareOf(c)
	p.followRate(c.share, c.Rate)
	if c.share.waiting.Len() == 0 && p.admits(c.share) {
		p.grant(c)
		return true
	}
	c.answer = answer
	p.enqueue(c)
	return false
}

// SetSize notes how many bytes the data of a running attempt has now. It never waits: data that grows delays later
// attempts. c may be nil.
func (c *Claim) SetSize(size int) {
	if c == nil {
		return
	}
	p := c.Pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.state != granted {
		return
	}
	c.Size = size
	c.isLoaded = true
	p.recount(c)
	p.grantWaiting()
}

// TryGrow reports whether a claim that is being loaded may have so many bytes of data, and counts them if they are more than
// it has asked for. A part of the pool is always allowed, because other claims may only seem large until they are loaded.
func (c *Claim) TryGrow(size int) bool {
	p := c.Pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.state != granted || costOf(size) > max(c.charge+p.roomOfJob(c.share), min(c.charge, p.limit/guaranteedJobs)) {
		return false
	}
	c.Size = max(c.Size, size)
	p.recount(c)
	return true
}

// Release frees the claim's memory, or ends its wait. It may be repeated, and c may be nil.
func (c *Claim) Release() {
	if c == nil {
		return
	}
	p := c.Pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.release(c)
}

func (p *Pool) release(c *Claim) {
	was := c.state
	c.state = released
	switch was {
	case waiting:
		p.dequeue(c)
		p.forgetIfIdle(c.share)
	case granted:
		c.share.granted.Remove(c.place)
		p.recount(c)
		p.forgetIfIdle(c.share)
		p.grantWaiting()
	}
}

// Await notes that a handler waits for an execution of a job, until it calls end. waiter is the handler's claim, or nil.
//
// An awaited job can always start one attempt. Its own handlers do not count while they wait, because they may hold
// the memory that the awaited execution needs.
func (p *Pool) Await(waiter *Claim, job string) (end func()) {
	p.countWait(waiter, job, +1)
	return func() { p.countWait(waiter, job, -1) }
}

func (p *Pool) countWait(waiter *Claim, id string, change int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	wasAwaited := p.awaited[id] > 0
	p.awaited[id] += change
	isAwaited := p.awaited[id] > 0
	if !isAwaited {
		delete(p.awaited, id)
	}
	if waiter != nil && waiter.state == granted {
		waiter.awaits += change
		p.recount(waiter)
	}
	if job := p.jobs[id]; job != nil && wasAwaited != isAwaited {
		for e := job.granted.Front(); e != nil; e = e.Next() {
			p.recount(e.Value.(*Claim))
		}
	}
	p.grantWaiting()
}
