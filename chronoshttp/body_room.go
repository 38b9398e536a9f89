package chronoshttp

import "sync"

// A room counts the bytes of bodies that are read before their turn.
type room struct {
	size int64
	mu   sync.Mutex
	used int64
}

// A place is the part of a room that one body has.
type place struct {
	room *room
	size int64 // guarded by room.mu
}

// enter returns a place, or nil if the room is full. Its size does not matter, so that smaller bodies cannot starve a larger one.
func (r *room) enter(size int64) *place {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used >= r.size {
		return nil
	}
	r.used += size
	return &place{room: r, size: size}
}

// resize never fails: a body that has been let in stays.
func (p *place) resize(size int64) {
	p.room.mu.Lock()
	defer p.room.mu.Unlock()
	p.room.used += size - p.size
	p.size = size
}

// leave gives up the place. It may be repeated.
func (p *place) leave() { p.resize(0) }
