// Package waiters wakes calls that wait for something with an ID.
package waiters

import (
	"slices"
	"sync"
)

// List has the channels of calls that wait. The zero List is ready to use.
type List struct {
	mu     sync.Mutex
	closed bool
	byID   map[string][]chan struct{}
}

// Any reports whether a call waits.
func (l *List) Any() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.byID) > 0
}

// Add returns a channel that Wake closes. It is closed already if the list is.
func (l *List) Add(id string) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	ch := make(chan struct{})
	if l.closed {
		close(ch)
		return ch
	}
	if l.byID == nil {
		l.byID = map[string][]chan struct{}{}
	}
	l.byID[id] = append(l.byID[id], ch)
	return ch
}

// Remove removes a channel that Add returned.
func (l *List) Remove(id string, ch <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rest := slices.DeleteFunc(l.byID[id], func(c chan struct{}) bool { return c == ch })
	if len(rest) == 0 {
		delete(l.byID, id)
		return
	}
	l.byID[id] = rest
}

// Wake closes the channels of an ID.
func (l *List) Wake(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake(id)
}

// WakeAll closes all channels.
func (l *List) WakeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.byID {
		l.wake(id)
	}
}

// Close closes all channels, and those that Add returns from now on.
func (l *List) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.WakeAll()
}

func (l *List) wake(id string) {
	for _, ch := range l.byID[id] {
		close(ch)
	}
	delete(l.byID, id)
}
