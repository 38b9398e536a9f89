package machine

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// This file handles the very long buffers that an edit below feature level 5 can leave.
//
// The schedule record of a job lists its buffer. Such a buffer can fill the whole record, a
// megabyte, and one log entry can change the record 100,000 times. So an entry decodes a long record once,
// and writes it once, at its end. The bytes are the same as if each change were written.

const (
	// longBuffer is the length of a buffer from which its record counts as long.
	longBuffer = 64
	// bufferMax is more than an overlap policy puts into a buffer.
	bufferMax = 2 * bufferDefault
	// envelopeSize is what the store adds to a record.
	envelopeSize = 5
)

// longSchedule is the schedule record of a job as the log entry has left it so far. It is replaced, and
// never changed. Copies share the buffer, whose elements nobody overwrites.
type longSchedule struct {
	state       *store.Schedule
	bufferBytes int
	changed     bool
}

// readSchedule returns the schedule state of a job, nil if there is none. The caller may change it.
func (e *entry) readSchedule(job string) (*store.Schedule, error) {
	if long := e.longSchedules[job]; long != nil {
		return copySchedule(long.state), nil
	}
	st, err := e.tx.scheduleForUpdate(job)
	if err == nil && e.isLong(st) {
		setKey(e, e.longSchedules, job, &longSchedule{state: copySchedule(st), bufferBytes: sizeOfBuffer(st.Buffer)})
	}
	return st, err
}

// writeSchedule saves the schedule state of a job. It returns store.ErrTooBig if the record does not fit.
func (e *entry) writeSchedule(job string, st *store.Schedule) error {
	if !e.isLong(st) {
		deleteKey(e, e.longSchedules, job)
		return e.tx.PutSchedule(job, st)
	}
	next := &longSchedule{state: copySchedule(st), bufferBytes: e.longSchedules[job].sizeOf(st.Buffer), changed: true}
	next.state.Buffer = nil
	size := envelopeSize + next.state.SizeVT() + next.bufferBytes
	next.state.Buffer = st.Buffer
	if size > store.MaxRecord {
		return fmt.Errorf("%w: the schedule of job %q has %d bytes, at most %d fit", store.ErrTooBig, job, size, store.MaxRecord)
	}
	setKey(e, e.longSchedules, job, next)
	return nil
}

// writeLongSchedules writes the long records that the log entry has changed.
func (e *entry) writeLongSchedules() error {
	if len(e.longSchedules) == 0 {
		return nil
	}
	for _, job := range slices.Sorted(maps.Keys(e.longSchedules)) {
		if long := e.longSchedules[job]; long.changed {
			if err := e.tx.PutSchedule(job, long.state); err != nil {
				return err
			}
		}
	}
	return nil
}

// isLong reports whether a schedule record is written only at the end of the log entry.
func (e *entry) isLong(st *store.Schedule) bool {
	return len(st.GetBuffer()) >= longBuffer && e.longSchedules != nil
}

// sizeOf returns the encoded size of a buffer. If that continues the buffer of l, it measures only the
// rest. l may be nil.
func (l *longSchedule) sizeOf(buffer []string) int {
	if l != nil && len(buffer) >= len(l.state.Buffer) && &buffer[0] == &l.state.Buffer[0] {
		return l.bufferBytes + sizeOfBuffer(buffer[len(l.state.Buffer):])
	}
	return sizeOfBuffer(buffer)
}

func sizeOfBuffer(buffer []string) int { return (&store.Schedule{Buffer: buffer}).SizeVT() }

// copySchedule returns a copy that shares the buffer. The buffer has spare capacity, so that an append,
// which may be undone again and again, does not copy it each time.
func copySchedule(st *store.Schedule) *store.Schedule {
	buffer := slices.Grow(st.Buffer, 1)
	st.Buffer = nil
	out := proto.CloneOf(st)
	st.Buffer = buffer
	out.Buffer = buffer
	return out
}

// shortenBuffer moves executions from the end of a buffer that is too long to the queue of the job. Only an
// edit below feature level 5 leaves such a buffer. Each later change of the job shortens it by one step.
func (e *entry) shortenBuffer(job *jobState) error {
	for len(job.state.Buffer) > bufferMax && e.unbuffered < unbufferMax && e.follows(longBuffersAreShortened) {
		exec := job.state.Buffer[len(job.state.Buffer)-1]
		x, err := e.loadWaiting(job.id, exec, waitsInBuffer)
		if err != nil {
			return err
		}
		if err := e.moveToJobQueue(job, exec, x); err != nil {
			return err
		}
		e.unbuffered++
	}
	return nil
}
