// Package cpulag measures how late this process runs, so that a node does not blame others for its own delays.
//
// Go has no priorities. A goroutine that the network wakes waits behind all that are ready to run, and each of those
// may compute for 10 ms. Beside 32 of them, on a quarter of a core, each message thus waits for more than a second.
package cpulag

import (
	"runtime"
	"slices"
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

	mu               sync.Mutex
	began            time.Time        // the present period, which lasts for memory
	present, earlier time.Duration    // the longest lag of that period, and of the one before
	samples          [3]time.Duration // the newest first
	waitingSince     time.Time        // when the sample began that is under way; zero if none is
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
	lag := time.Since(began)
	m.Note(lag)
	m.mu.Lock()
	defer m.mu.Unlock()
	copy(m.samples[1:], m.samples[:])
	m.samples[0] = lag
	m.waitingSince = time.Time{}
}

// Note records a lag that was measured in another way. It may be that of another node.
func (m *Meter) Note(lag time.Duration) {
	if lag <= negligible {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetOld()
	m.present = max(m.present, min(lag, longest))
}

// Own returns the lag that this process has now, by its last few samples. A sample counts while it is still under way,
// because a timeout can end before the first slow sample does.
func (m *Meter) Own() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return min(max(slices.Max(m.samples[:]), m.waited()), longest)
}

// Lag returns the longest recent lag, 0 if it is negligible.
func (m *Meter) Lag() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetOld()
	return max(m.present, m.earlier, m.waited())
}

// waited returns the lag of the sample that is under way, 0 if it is negligible.
func (m *Meter) waited() time.Duration {
	if m.waitingSince.IsZero() || time.Since(m.waitingSince) <= negligible {
		return 0
	}
	return min(time.Since(m.waitingSince), longest)
}

func (m *Meter) forgetOld() {
	switch age := time.Since(m.began); {
	case age >= 2*memory:
		m.earlier = 0
		m.present = 0
		m.began = time.Now()
	case age >= memory:
		m.earlier = m.present
		m.present = 0
		m.began = m.began.Add(memory)
	}
}

// Stretch returns the timeout for an answer of another node, given the timeout without lag.
func (m *Meter) Stretch(timeout time.Duration) time.Duration { return timeout + waitsPerAnswer*m.Lag() }

// StretchDial is Stretch for a new connection, which needs the answers of TLS and of the hello.
func (m *Meter) StretchDial(timeout time.Duration) time.Duration {
	return m.Stretch(m.Stretch(timeout))
}
