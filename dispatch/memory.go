package dispatch

import (
	"errors"

	"github.com/chronos-go/chronos/internal/base/payloadmem"
)

// An attempt with a claim asks for its memory when the pacer has admitted it. If it has to wait, it leaves the queue
// of due attempts meanwhile, so that it delays no others. Its timeout has not begun.

// claimSlot lets Attempt embed a Slot without an exported field.
type claimSlot = payloadmem.Slot

func (a *Attempt) claim() *payloadmem.Claim { return payloadmem.ClaimOf(&a.claimSlot) }

// errNoMemory is the reason for requeuing an attempt whose claim was turned away.
var errNoMemory = errors.New("the node has no memory for the attempt's payload")

// takeWithMemoryLocked takes the first due attempt that the pacer admits and that has its memory, nil if there is none.
func (d *Dispatcher) takeWithMemoryLocked() *Attempt {
	for {
		a := d.takeAdmittedLocked()
		if a == nil || a.claim() == nil || a.claim().Acquire(func(granted bool) { d.endWaitForMemory(a, granted) }) {
			return a
		}
		d.pacer.release(a.queue)
		d.awaitMemory[a] = true
	}
}

// endWaitForMemory makes an attempt due again, or requeues it. It does nothing if the attempt was withdrawn meanwhile.
func (d *Dispatcher) endWaitForMemory(a *Attempt, granted bool) {
	d.mu.Lock()
	waits := d.awaitMemory[a]
	delete(d.awaitMemory, a)
	switch {
	case waits && granted:
		d.due.add(a.queue, a)
		if d.mustWait() {
			d.wakeTimer()
		} else {
			d.addStartersLocked(1)
		}
	case waits:
		a.setState(ending)
		defer d.reportUnstarted(a, HandedBack, errNoMemory)
	}
	d.mu.Unlock()
}

// takeDueIfLocked removes and returns the due attempts for which want returns true, whatever they wait for.
func (d *Dispatcher) takeDueIfLocked(want func(*Attempt) bool) []*Attempt {
	out := d.due.takeIf(want)
	for a := range d.awaitMemory {
		if want(a) {
			delete(d.awaitMemory, a)
			out = append(out, a)
		}
	}
	for _, line := range d.standby {
		out = append(out, d.takeStandbyIfLocked(line, want)...)
	}
	return out
}

// load loads the payload of a starting attempt. After an error it ends the attempt's context, which requeues it.
func (a *Attempt) load() {
	if a.claim() == nil {
		return
	}
	payload, err := a.claim().Load()
	if err != nil {
		a.cancel(err)
	}
	a.Payload = payload
}

// holdsMuch reports whether an attempt that has ended keeps more than a little data in memory.
func (a *Attempt) holdsMuch() bool {
	output, _ := a.output.seal()
	return len(a.Payload) > payloadmem.Small || len(output) > payloadmem.Small || a.HasCheckpoint
}
