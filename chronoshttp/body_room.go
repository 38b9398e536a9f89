package chronoshttp

import "sync"

// A room counts the bytes of bodies that have been read before their turn.
type room struct {
	size int64
	mu   sync.Mutex
	used int64
}

// A place is the part of a room that one body has.
type place struct {
	room *room
	size int64
}

// grow sets the size of the place, and reports whether the body may stay. It must leave once the other bodies fill the room.
// Its own size does not matter, so that smaller bodies cannot starve a larger one.
func (p *place) grow(size int64) bool {
	p.room.mu.Lock()
	defer p.room.mu.Unlock()
	if p.room.used-p.size >= p.room.size {
		p.count(0) // at once, or the others would leave for its sake
		return false
	}
	p.count(size)
	return true
}

// leave gives up the place. It may be repeated.
func (p *place) leave() {
	if p.size == 0 {
		return
	}
	p.room.mu.Lock()
	defer p.room.mu.Unlock()
	p.count(0)
}

func (p *place) count(size int64) {
	p.room.used += size - p.size
	p.size = size
}
