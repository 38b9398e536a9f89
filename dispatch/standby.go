package dispatch

import (
	"slices"
)

// standbyLine has the attempts of a job that wait for a slot (Attempt.Slots). It exists from the first of them until
// the job has no attempt left.
type standbyLine struct {
	attempts []*Attempt // in the order of their assignment
	slots    int
	taken    int // by the job's other live attempts
}

// placeLocked has a new attempt wait for a slot or for its time. The attempt is not live yet.
func (d *Dispatcher) placeLocked(a *Attempt) {
	line := d.standby[a.Job]
	if a.Slots <= 0 {
		line.giveSlot(a)
		d.waiting.add(a)
		return
	}
	if line == nil {
		line = &standbyLine{}
		d.standby[a.Job] = line
		for _, other := range d.live {
			if other.Job == a.Job {
				line.giveSlot(other)
			}
		}
	}
	line.slots = a.Slots
	line.attempts = append(line.attempts, a)
	a.isOnStandby = true
}

// giveSlot counts an attempt against the slots of a line, which may be nil.
func (line *standbyLine) giveSlot(a *Attempt) {
	if line != nil {
		line.taken++
		a.hasSlot.Store(true)
	}
}

// freeSlotLocked lets the next attempt on standby take the place of one that has ended.
func (d *Dispatcher) freeSlotLocked(a *Attempt) {
	line := d.standby[a.Job]
	if line == nil {
		return
	}
	if a.hasSlot.Swap(false) {
		line.taken--
	}
	if d.fillSlotsLocked(line) {
		d.wakeTimer()
	}
	if line.taken == 0 {
		delete(d.standby, a.Job)
	}
}

// fillSlotsLocked gives the free slots of a line to its first attempts, and reports whether there were any.
func (d *Dispatcher) fillSlotsLocked(line *standbyLine) (filled bool) {
	for line.taken < line.slots && len(line.attempts) > 0 {
		a := line.attempts[0]
		line.attempts[0] = nil
		line.attempts = line.attempts[1:]
		a.isOnStandby = false
		line.giveSlot(a)
		d.waiting.add(a)
		filled = true
	}
	return filled
}

// takeStandbyIfLocked removes and returns the attempts of a line for which want returns true. They count as ended, so
// that they do not start if a snapshot still has their assignments.
func (d *Dispatcher) takeStandbyIfLocked(line *standbyLine, want func(*Attempt) bool) (out []*Attempt) {
	line.attempts = slices.DeleteFunc(line.attempts, func(a *Attempt) bool {
		if !want(a) {
			return false
		}
		a.isOnStandby = false
		d.ended.add(a.key())
		out = append(out, a)
		return true
	})
	return out
}
