package chronoshttp

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// A request needs several times the size of its body in memory, so it works only in a turn. Requests are sorted into
// classes by weight, and each class has its own turns. So a small request never waits for a large one, and many small
// ones cannot starve a large one.
//
// What a request holds outside a turn is parked: a body that arrives or waits, and an answer that the caller has yet
// to read. Parked bytes are limited, too. Only there can a slow caller stay without blocking others.
const (
	// entryWeight is how many bytes of a body need as much memory as one entry of a list needs until it is answered.
	entryWeight = 512

	// smallest is the largest weight of the first class. So many bytes are parked for free, because the buffers of a
	// connection have as many.
	smallest = 4 << 10
	// classCount includes the last class, which has no largest weight. That of each other class is four times the previous.
	classCount = 6
	// classShare is the weight that a class may have in its turns, and the bytes that it may always park.
	classShare = 4 << 20
	// leastTurns lets one request decode its body while another waits for the disk.
	leastTurns = 2
	// parkingSize is up to how many parked bytes a request may park beyond the share of its class, if it must.
	parkingSize = 48 << 20

	// patience is how long a turn waits for the network before its bytes are parked.
	patience = time.Second / 4
	// stall is how long a caller may take for a piece while others need its memory.
	stall = 2 * time.Second
	// piece is how many bytes are read or written at once.
	piece = 32 << 10
)

// A budget is the memory that the requests of a handler share. Its zero value is ready.
type budget struct {
	mu        sync.Mutex
	classes   [classCount]class
	parked    int64
	transfers list.List // of *claim, those that wait for the network, the longest wait first
}

type class struct {
	turns   int       // that are taken
	waiting list.List // of *claim, oldest first
	parked  int64
}

// classOf returns the number of the class for a weight.
func classOf(weight int64) (n int) {
	for n < classCount-1 && weight > smallest<<(2*n) {
		n++
	}
	return n
}

// turnsOf returns how many requests of a class may work at once.
func turnsOf(class int) int { return max(leastTurns, classShare/(smallest<<(2*class))) }

// A claim is what one request has of a budget. Its methods are for the goroutine of the request.
type claim struct {
	budget *budget

	// budget.mu guards the rest.
	hasTurn bool
	class   int           // of the turn, or of the parked bytes; it never has both
	parked  int64         // bytes
	granted chan struct{} // closed when the wait for a turn has succeeded

	// These are about a transfer, which is the reading of the body or the writing of the answer.
	data      [][]byte // the claim has the only reference, so that another request can free it
	size      int64    // the bytes of data, with the piece under way
	place     *list.Element
	since     time.Time // when that piece began
	timer     *time.Timer
	isSlow    bool // it has lost a turn
	isDropped bool
}

func (c *claim) lock() (unlock func()) {
	c.budget.mu.Lock()
	return c.budget.mu.Unlock
}

// park gives up the turn and parks size bytes instead, if they fit. It reports whether they do.
func (c *claim) park(size int64) bool {
	defer c.lock()()
	return c.parkIfFits(size, classOf(size), true)
}

// parkIfFits ignores the claim's own size, so that smaller bodies cannot starve a larger one.
func (c *claim) parkIfFits(size int64, class int, must bool) bool {
	b := c.budget
	ofClass := b.classes[class].parked
	if c.class == class {
		ofClass -= c.parked
	}
	if size > smallest && ofClass >= classShare && (!must || !c.clearParking()) {
		return false
	}
	c.parkAnyway(size, class)
	return true
}

func (c *claim) parkAnyway(size int64, class int) {
	c.leave()
	if size > smallest {
		c.class, c.parked = class, size
		c.budget.parked += size
		c.budget.classes[class].parked += size
	}
}

// clearParking drops stalled transfers until the others have parked less than parkingSize, and reports whether they have.
func (c *claim) clearParking() bool {
	b := c.budget
	for b.parked-c.parked >= parkingSize {
		longest := b.transfers.Front()
		if longest == nil || time.Since(longest.Value.(*claim).since) < stall {
			return false
		}
		longest.Value.(*claim).drop()
	}
	return !c.isDropped
}

// leave gives up the turn or the parked bytes.
func (c *claim) leave() {
	class := &c.budget.classes[c.class]
	c.budget.parked -= c.parked
	class.parked -= c.parked
	c.parked = 0
	if !c.hasTurn {
		return
	}
	c.hasTurn = false
	class.turns--
	next := class.waiting.Front()
	if c.isSlow { // those that came with it may be as slow, and a later request would wait for each of them
		next = class.waiting.Back()
	}
	if next != nil {
		waiter := class.waiting.Remove(next).(*claim)
		waiter.beginTurn(c.class)
		close(waiter.granted)
	}
}

func (c *claim) beginTurn(class int) {
	c.leave()
	c.budget.classes[class].turns++
	c.hasTurn, c.class = true, class
}

// takeFreeTurn reports whether the claim has a turn for a weight now. It prefers that weight's class to a higher one.
func (c *claim) takeFreeTurn(weight int64) bool {
	defer c.lock()()
	return c.takeIfFree(classOf(weight))
}

func (c *claim) takeIfFree(class int) bool {
	c.pauseTransfer()
	if c.budget.classes[class].turns < turnsOf(class) {
		c.beginTurn(class)
	}
	return c.hasTurn && c.class >= class
}

// awaitTurn waits for a turn for a weight. Meanwhile it keeps what it has. That cannot deadlock, because a claim with
// a turn waits only for a higher class.
func (c *claim) awaitTurn(ctx context.Context, weight int64) error {
	class := classOf(weight)
	waiting := &c.budget.classes[class].waiting
	unlock := c.lock()
	if c.takeIfFree(class) {
		unlock()
		return nil
	}
	c.granted = make(chan struct{})
	place := waiting.PushBack(c)
	unlock()
	select {
	case <-c.granted:
		return nil
	case <-ctx.Done():
		defer c.lock()()
		waiting.Remove(place) // which does nothing if the turn has just come
		return ctx.Err()
	}
}

// release frees all that the claim has. It may be repeated.
func (c *claim) release() {
	defer c.lock()()
	c.pauseTransfer()
	c.leave()
}
