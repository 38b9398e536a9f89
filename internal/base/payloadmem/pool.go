// Package payloadmem shares a node's memory among the attempts that have payloads, checkpoints or steps.
//
// An attempt has a Claim, and starts when the Pool has granted it. A job may use twice as much as is left free, and
// a kind of work three times as much. So each leaves room for the others, however long its handlers take.
//
// An assignment omits an item's payload or a large Job.Payload. The node reads such a payload just before the handler
// starts, once the Pool has granted the memory for it.
package payloadmem

import (
	"container/list"
	"math"
	"sync"
)

const (
	// Small is the size up to which the data of an attempt is free. The node's capacity limits such attempts.
	Small = 512

	// A job and a kind may use so many times the memory that is free.
	jobFactor  = 2
	kindFactor = 3
	// guaranteedJobs is how many jobs of a kind may have one attempt each although no memory is free.
	guaranteedJobs = 8
)

// costOf returns the memory of an attempt with so much data, which its handler is expected to decode into a copy.
// Its goroutine does not count, because the node's capacity limits those.
func costOf(size int) int {
	if size <= Small {
		return 0
	}
	return 2 * size
}

// Pool is the memory that the attempts of a node share. It and its claims are safe for concurrent use.
type Pool struct {
	limit int
	short chan struct{}

	mu      sync.Mutex
	used    int
	kinds   map[Kind]*kindShare
	jobs    map[string]*jobShare
	windows map[Rate]*rateWindow
	turns   list.List      // of *kindShare, those with waiting claims
	awaited map[string]int // how many handlers wait for an execution of each job
}

// Kind names a handler, or else the host of webhooks.
type Kind struct {
	Handler string
	Host    uint32 // its number among the kinds of work
}

// kindShare is what the jobs of one kind use. It exists while they have shares.
type kindShare struct {
	Kind
	used      int
	jobs      int
	usingJobs int
	turns     list.List     // of *jobShare, those with waiting claims; higher priorities first
	turn      *list.Element // in Pool.turns
}

// jobShare is what one job uses. It exists while the job has waiting or granted claims, and keeps its kind until then.
type jobShare struct {
	id       string
	kind     *kindShare
	priority int
	used     int
	window   *rateWindow
	granted  list.List     // of *Claim
	waiting  list.List     // of *Claim, oldest first
	turn     *list.Element // in kindShare.turns
}

// NewPool returns a pool of limit bytes.
func NewPool(limit int) *Pool {
	const limitMax = math.MaxInt / (kindFactor + 1) // so that no product overflows
	return &Pool{
		limit: min(limit, limitMax), short: make(chan struct{}, 1),
		kinds: map[Kind]*kindShare{}, jobs: map[string]*jobShare{}, windows: map[Rate]*rateWindow{}, awaited: map[string]int{},
	}
}

// Used returns how many bytes are granted.
func (p *Pool) Used() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// shareOf returns the share of a claim's job, and creates it if needed.
func (p *Pool) shareOf(c *Claim) *jobShare {
	if job := p.jobs[c.Job]; job != nil {
		return job
	}
	kind := p.kinds[c.Kind]
	if kind == nil {
		kind = &kindShare{Kind: c.Kind}
		p.kinds[c.Kind] = kind
	}
	kind.jobs++
	job := &jobShare{id: c.Job, kind: kind, priority: c.Priority}
	p.jobs[c.Job] = job
	return job
}

// forgetIfIdle removes the share of a job without claims.
func (p *Pool) forgetIfIdle(job *jobShare) {
	if job.granted.Len()+job.waiting.Len() > 0 {
		return
	}
	p.leaveWindow(job.window)
	delete(p.jobs, job.id)
	job.kind.jobs--
	if job.kind.jobs == 0 {
		delete(p.kinds, job.kind.Kind)
	}
}

// roomOfKind returns by how many bytes a kind is below its share. What it takes is no longer free, hence the division.
func (p *Pool) roomOfKind(kind *kindShare) int {
	return (kindFactor*(p.limit-p.used) - kind.used) / (kindFactor + 1)
}

// roomOfJob returns by how many bytes a job and its kind are below their shares.
func (p *Pool) roomOfJob(job *jobShare) int {
	return min((jobFactor*(p.limit-p.used)-job.used)/(jobFactor+1), p.roomOfKind(job.kind))
}

// admitsAnotherJob reports whether a job of this kind that uses nothing may start an attempt. A handler that uses
// nothing always may, because a program has a fixed number of them.
func (p *Pool) admitsAnotherJob(kind *kindShare) bool {
	isGuaranteed := kind.usingJobs < guaranteedJobs && p.used < p.limit+p.limit/2
	return isGuaranteed || p.roomOfKind(kind) > 0 || (kind.used == 0 && kind.Handler != "")
}

// admits reports whether a job may start another attempt. The size of that attempt does not matter, so that small
// ones cannot keep a large one waiting.
func (p *Pool) admits(job *jobShare) bool {
	if job.window.isFull() {
		return false
	}
	if job.used == 0 {
		return p.admitsAnotherJob(job.kind) || p.awaited[job.id] > 0
	}
	return p.roomOfJob(job) > 0
}

// recount brings the sums up to date after a change of a claim.
func (p *Pool) recount(c *Claim) {
	job := c.share
	charge := costOf(c.Size)
	if c.state != granted || (c.awaits > 0 && p.awaited[job.id] > 0) {
		charge = 0
	}
	change := charge - c.charge
	c.charge = charge
	if job.used > 0 {
		job.kind.usingJobs--
	}
	job.used += change
	job.kind.used += change
	p.used += change
	if job.used > 0 {
		job.kind.usingJobs++
	}
}

func (p *Pool) grant(c *Claim) {
	c.state = granted
	c.place = c.share.granted.PushBack(c)
	p.recount(c)
}

// enqueue has a claim wait behind the others of its job.
func (p *Pool) enqueue(c *Claim) {
	c.state = waiting
	c.place = c.share.waiting.PushBack(c)
	if c.share.turn == nil {
		p.giveLastTurn(c.share)
	}
	select {
	case p.short <- struct{}{}:
	default:
	}
}

// dequeue ends the wait of a claim. The next one of its job gets the last turn.
func (p *Pool) dequeue(c *Claim) {
	job := c.share
	kind := job.kind
	job.waiting.Remove(c.place)
	kind.turns.Remove(job.turn)
	job.turn = nil
	if kind.turns.Len() == 0 {
		p.turns.Remove(kind.turn)
	} else {
		p.turns.MoveToBack(kind.turn)
	}
	if job.waiting.Len() > 0 {
		p.giveLastTurn(job)
	}
}

// giveLastTurn puts a job behind those of its kind with the same or a higher priority.
func (p *Pool) giveLastTurn(job *jobShare) {
	kind := job.kind
	if kind.turns.Len() == 0 {
		kind.turn = p.turns.PushBack(kind)
	}
	for ahead := kind.turns.Back(); ahead != nil; ahead = ahead.Prev() {
		if ahead.Value.(*jobShare).priority >= job.priority {
			job.turn = kind.turns.InsertAfter(job, ahead)
			return
		}
	}
	job.turn = kind.turns.PushFront(job)
}

// nextInTurn returns the first job that has a waiting claim and may start it, nil if there is none.
func (p *Pool) nextInTurn() *jobShare {
	if p.turns.Len() == 0 {
		return nil
	}
	for id := range p.awaited {
		if job := p.jobs[id]; job != nil && job.used == 0 && job.waiting.Len() > 0 && p.admits(job) {
			return job
		}
	}
	for k := p.turns.Front(); k != nil; k = k.Next() {
		kind := k.Value.(*kindShare)
		if !p.admitsAnotherJob(kind) { // saves going through a crowd
			continue
		}
		for j := kind.turns.Front(); j != nil; j = j.Next() {
			if job := j.Value.(*jobShare); p.admits(job) {
				return job
			}
		}
	}
	return nil
}

// grantWaiting grants the waiting claims that fit now. Another goroutine tells them, because the caller may hold
// locks that their functions need.
func (p *Pool) grantWaiting() {
	var claims []*Claim
	for job := p.nextInTurn(); job != nil; job = p.nextInTurn() {
		c := job.waiting.Front().Value.(*Claim)
		p.dequeue(c)
		p.countStart(job.window)
		p.grant(c)
		claims = append(claims, c)
	}
	if len(claims) > 0 {
		go answer(claims, true)
	}
}

func answer(claims []*Claim, isGranted bool) {
	for _, c := range claims {
		c.answer(isGranted)
	}
}
