package valuefile

import (
	"errors"

	"github.com/chronos-go/chronos/internal/disk"
)

// Seal makes further values go to a new file. It returns the sizes of the files that are not retired, by number.
// Values that are not synced are given up.
func (s *Set) Seal() map[uint32]int64 {
	s.active = nil
	s.unsynced = false
	s.mu.RLock()
	defer s.mu.RUnlock()
	sizes := map[uint32]int64{}
	for number, f := range s.files {
		if f.retiredIn == 0 {
			sizes[number] = f.size
		}
	}
	return sizes
}

// Hold keeps the files that are not retired yet until release is called. Call it before opening the transaction of
// Badger whose pointers are to be followed.
func (s *Set) Hold() (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holders == nil {
		s.holders = map[uint64]int{}
	}
	round := s.round
	s.holders[round]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.holders[round]--
		if s.holders[round] == 0 {
			delete(s.holders, round)
		}
	}
}

// Retire notes that Badger's newest state has no pointer into these sealed files.
func (s *Set) Retire(numbers []uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.round++
	for _, number := range numbers {
		s.files[number].retiredIn = s.round
	}
}

// RemoveRetired removes the retired files that nobody holds, and reports whether others are still held.
func (s *Set) RemoveRetired() (held bool, err error) {
	unheld, held := s.takeUnheld()
	for _, f := range unheld {
		err = errors.Join(err, f.Close(), disk.Remove(f.Name()))
	}
	return held, err
}

// takeUnheld takes the files out of the set that were retired before the oldest holder came.
func (s *Set) takeUnheld() (unheld []*file, held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := s.round
	for round := range s.holders {
		oldest = min(oldest, round)
	}
	for number, f := range s.files {
		if f.retiredIn > oldest {
			held = true
		} else if f.retiredIn != 0 {
			unheld = append(unheld, f)
			delete(s.files, number)
		}
	}
	return unheld, held
}
