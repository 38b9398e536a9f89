// Package lag measures how late this process runs, so that a node does not blame others for its own delays.
//
// Go has no priorities. A goroutine that the network wakes waits behind all that are ready to run, and each of those
// may compute for 10 ms. Beside 32 of them, on a quarter of a core, each message thus waits for more than a second.
package lag

import (
	"runtime"
	"sync"
	"time"
)

const (
	// negligible is a lag that the usual timeouts allow for.
	negligible = 50 * time.Millisecond
	// longest limits what a Meter believes, because the process may have been frozen during a sample.
	longest = 3 * time.Second
	// memory is for how long a lag counts at least. It is forgotten after twice that time.
	memory = 10 * time.Second
	// waitsPerAnswer is how often a question and its answer wait for a processor: to be sent, and to be read.
	waitsPerAnswer = 4
)

// A Meter remembers the longest recent wait for a processor. The zero value is ready, and safe for concurrent use.
type Meter struct {
	// Yield waits behind the goroutines that are ready to run. Default: runtime.Gosched.
	Yield func()

	mu           sync.Mutex
	own, peers   recentPeak
	waitingSince time.Time // when the sample began that is under way; zero if none is
}

// Sample measures the lag once. It returns after the goroutines that were ready to run have had their turn.
func (m *Meter) Sample() {
	began := time.Now()
	m.mu.Lock()
	if m.waitingSince.IsZero() {
		m.waitingSince = began
	}
	m.mu.Unlock()
	if m.Yield != nil {
		m.Yield()
	} else {
		runtime.Gosched()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own.note(time.Since(began))
	m.waitingSince = time.Time{}
}

// Note records the lag of another node, as its late answers show it.
func (m *Meter) Note(lag time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.peers.note(lag)
}

// Own returns the longest recent lag of this process, 0 if it is negligible. A sample counts while it is still under
// way, because a timeout can end before the first slow sample does.
func (m *Meter) Own() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.waitingSince.IsZero() {
		m.own.note(time.Since(m.waitingSince))
	}
	return m.own.value()
}

// Lag returns the longest recent lag of this process or of another node, 0 if it is negligible.
func (m *Meter) Lag() time.Duration {
	own := m.Own()
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(own, m.peers.value())
}

// Stretch returns the timeout for an answer of another node, given the timeout without lag.
func (m *Meter) Stretch(timeout time.Duration) time.Duration { return timeout + waitsPerAnswer*m.Lag() }

// StretchDial is Stretch for a new connection, which needs the answers of TLS and of the hello.
func (m *Meter) StretchDial(timeout time.Duration) time.Duration {
	return m.Stretch(m.Stretch(timeout))
}

// recentPeak is the longest lag of the last two periods.
type recentPeak struct {
	began            time.Time     // the present period, which lasts for memory
	present, earlier time.Duration // the longest lag of that period, and of the one before
}

func (p *recentPeak) note(lag time.Duration) {
	if lag > negligible {
		p.forgetOld()
		p.present = max(p.present, min(lag, longest))
	}
}

func (p *recentPeak) value() time.Duration {
	p.forgetOld()
	return max(p.present, p.earlier)
}

func (p *recentPeak) forgetOld() {
	switch age := time.Since(p.began); {
	case age >= 2*memory:
		*p = recentPeak{began: time.Now()}
	case age >= memory:
		*p = recentPeak{began: p.began.Add(memory), earlier: p.present}
	}
}
