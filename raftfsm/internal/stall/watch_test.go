package stall

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// machine is what a test lets a Watch see.
type machine struct {
	*Watch
	steps, looks                     atomic.Uint64
	lacksRoom, atWork, late, stalled atomic.Bool
}

func watched(t *testing.T, test func(m *machine)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{}
		m.Watch = New(Node{
			Steps:     func() uint64 { m.looks.Add(1); return m.steps.Load() },
			LacksRoom: m.lacksRoom.Load,
			Stalled: func() {
				if m.stalled.Swap(true) {
					t.Error("a second report")
				}
			},
		})
		m.isAtWork = m.atWork.Load
		var behind time.Duration
		m.now = func() time.Time {
			if m.late.Load() {
				behind += time.Second
			}
			return time.Now().Add(behind)
		}
		defer m.Stop()
		test(m)
	})
}

func TestStall(t *testing.T) {
	watched(t, func(m *machine) {
		m.Begin()
		m.End()
		time.Sleep(time.Hour)
		if m.looks.Load() > 0 {
			t.Error("it looks at an idle machine")
		}
		m.Begin()
		if time.Sleep(Limit - time.Second); m.stalled.Load() {
			t.Error("too early")
		}
		if time.Sleep(2 * time.Second); !m.stalled.Load() {
			t.Error("unnoticed")
		}
		time.Sleep(time.Hour)
	})
}

// Each of these lasts for an hour. A stall afterwards is still noticed.
func TestSlowIsNotStalled(t *testing.T) {
	for name, during := range map[string]func(m *machine){
		"one entry after the other": func(m *machine) { m.End(); m.Begin() },
		"a long flush":              func(m *machine) { m.steps.Add(1) },
		"a commit without room":     func(m *machine) { m.Excuse() },
		"no descriptors":            func(m *machine) { m.lacksRoom.Store(true) },
		"a slow disk":               func(m *machine) { m.atWork.Store(true) },
		"a starved process":         func(m *machine) { m.late.Store(true) },
	} {
		watched(t, func(m *machine) {
			m.Begin()
			for range 180 {
				during(m)
				time.Sleep(20 * time.Second)
			}
			if m.stalled.Load() {
				t.Errorf("%s counts as a stall", name)
			}
			m.lacksRoom.Store(false)
			m.atWork.Store(false)
			m.late.Store(false)
			if time.Sleep(Limit + 2*time.Second); !m.stalled.Load() {
				t.Errorf("after %s, a stall is unnoticed", name)
			}
		})
	}
}

// Another scheduler of the process may be at work now and then.
func TestOthersOnlyDelayIt(t *testing.T) {
	watched(t, func(m *machine) {
		m.Begin()
		for range 2 * Limit / time.Second {
			m.atWork.Store(!m.atWork.Load())
			time.Sleep(time.Second)
		}
		if !m.stalled.Load() {
			t.Error("unnoticed")
		}
	})
}

func TestStop(t *testing.T) {
	watched(t, func(m *machine) {
		m.Begin()
		m.Stop()
		time.Sleep(time.Hour)
		m.End()
		m.due = time.Time{}
		m.Begin()
		if time.Sleep(time.Hour); m.looks.Load() > 0 {
			t.Error("it still looks")
		}
	})
}
