package chronoshttp

import "sync"

// A room counts the memory of bodies that are read before their turn.
type room struct {
	mu   sync.Mutex
	used int64
}

// A place is the part of a room that one body has. Its methods do nothing if it is nil.
type place struct {
	room    *room
	size    int64
	counted int64 // the part of room.used: size, or 0 after leave
}

// enter returns a place, or nil if the room has reached a limit.
func (r *room) enter(size, limit int64) *place {
	p := &place{room: r}
	if !p.resize(size, limit) {
		return nil
	}
	return p
}

// resize changes the size of a place, unless the other places have reached a limit. Its own size does not matter, so that
// smaller bodies cannot starve a larger one.
func (p *place) resize(size, limit int64) bool {
	p.room.mu.Lock()
	defer p.room.mu.Unlock()
	if p.room.used-p.counted >= limit {
		return false
	}
	p.size = size
	p.count(size)
	return true
}

// leave lets others have the place. It may be repeated.
func (p *place) leave() {
	if p == nil {
		return
	}
	p.room.mu.Lock()
	defer p.room.mu.Unlock()
	p.count(0)
}

// comeBack undoes leave, also in a full room: if each newcomer could displace a slow sender, none might ever finish.
func (p *place) comeBack() {
	if p == nil {
		return
	}
	p.room.mu.Lock()
	defer p.room.mu.Unlock()
	p.count(p.size)
}

func (p *place) count(size int64) {
	p.room.used += size - p.counted
	p.counted = size
}
