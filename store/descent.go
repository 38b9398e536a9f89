package store

import (
	"bytes"

	"github.com/chronos-go/chronos/store/internal/memory"
)

// A list reads the executions that an index names, newest first, so the next record of a job is mostly a few steps below the
// last. A lookup searches each level of Badger, and in a compressed state it unpacks a whole block for that one record.

const (
	// descendingMin is after how many descending keys a scan pays. It costs as much as several lookups.
	descendingMin = 8
	// stepsMax is how many steps of a scan cost about as much as a lookup. A record counts once more for each bytesPerStep.
	stepsMax, bytesPerStep = 12, 1 << 10
	// scansMax limits the scans of one descent, because each holds a block of each level.
	scansMax = 16
)

// Descend makes reads of executions and payloads fast if the keys of each job mostly descend. Goroutines must not share
// the reader until end is called, which must happen before its view ends.
func (r *Reader) Descend() (end func()) {
	d := &descent{source: r.src, view: r.view, slopes: map[string]*slope{}}
	r.src = d
	return func() {
		r.src = d.source
		for _, s := range d.slopes {
			d.closeScan(s)
		}
	}
}

// A descent is a source that continues from the last key of the same job where that is faster than a lookup.
type descent struct {
	source
	view   *memory.View
	slopes map[string]*slope // by the prefix of their keys
	scans  int
}

// A slope is where a descent stands in the executions or the payloads of one job.
type slope struct {
	last    []byte // the key that was asked for last
	inRow   int    // how many keys in a row have descended
	needed  int    // how many must, before a scan begins
	scan    *memory.Scan
	isAtEnd bool // otherwise, scan stands on the first record that is not above last
}

// value returns a value that is valid until the next call.
func (d *descent) value(key []byte) ([]byte, error) {
	if !bytes.HasPrefix(key, []byte(prefixExecutions)) && !bytes.HasPrefix(key, []byte(prefixPayloads)) {
		return d.source.value(key)
	}
	prefix := key[:bytes.IndexByte(key, 0)+1]
	s := d.slopes[string(prefix)]
	if s == nil {
		s = &slope{needed: descendingMin}
		d.slopes[string(prefix)] = s
	}
	s.inRow++
	if bytes.Compare(key, s.last) >= 0 {
		s.inRow = 0
		d.closeScan(s)
	}
	s.last = append(s.last[:0], key...)
	if s.scan == nil && s.inRow >= s.needed && d.scans < scansMax {
		if err := d.openScan(s, bytes.Clone(prefix)); err != nil {
			return nil, err
		}
	}
	if s.scan == nil {
		return d.source.value(key)
	}
	reached, err := s.stepDown()
	switch {
	case err != nil:
		d.closeScan(s)
		return nil, err
	case !reached:
		d.closeScan(s)
		return d.source.value(key)
	case s.isAtEnd || !bytes.Equal(s.scan.Key, key):
		return nil, nil
	}
	return s.scan.Value, nil
}

// openScan begins a scan at s.last.
func (d *descent) openScan(s *slope, prefix []byte) (err error) {
	const reverse = true
	if s.scan, err = d.view.Scan(prefix, s.last, reverse); err != nil {
		return err
	}
	d.scans++
	if err = s.step(); err != nil {
		d.closeScan(s)
	}
	return err
}

// closeScan ends the scan of a slope, if it has one. The next must wait longer, so keys that are far apart cost few scans.
func (d *descent) closeScan(s *slope) {
	if s.scan == nil {
		return
	}
	s.scan.Close()
	d.scans--
	s.scan = nil
	s.inRow = 0
	s.needed *= 2
}

// stepDown moves the scan to the first record that is not above s.last. It returns false if that is too far.
func (s *slope) stepDown() (reached bool, _ error) {
	for steps := 0; !s.isAtEnd && bytes.Compare(s.scan.Key, s.last) > 0; {
		if steps += 1 + len(s.scan.Value)/bytesPerStep; steps > stepsMax {
			return false, nil
		}
		if err := s.step(); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (s *slope) step() error {
	ok, err := s.scan.Next()
	s.isAtEnd = !ok
	return err
}
