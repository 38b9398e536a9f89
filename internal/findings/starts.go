package findings

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// startTimes tells when a running attempt has started. The state has only the time from which it could have started,
// which is long ago for an item of a backlog. But fencing tokens rise, so a few pairs of token and time date them all.
type startTimes struct {
	mu            sync.Mutex
	marks         []mark // ascending
	firstObserved uint64 // lower tokens are older than this process; 0 before the first assignment
}

// A mark says that the tokens up to one were given out by a time.
type mark struct {
	token uint64
	at    int64
}

const (
	markEvery = int64(5 * time.Second)
	marksMax  = 2048
	// markPrecision is by which part of its age an attempt may seem too young.
	markPrecision = 32
)

// observe dates the attempts that a batch has assigned.
func (s *startTimes) observe(eff *raftfsm.Effects, now func() time.Time) {
	if len(eff.Assigned) == 0 {
		return
	}
	s.note(eff.Assigned[len(eff.Assigned)-1].Execution.Token, min(eff.LogTime, now().UnixNano()))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.firstObserved = cmp.Or(s.firstObserved, eff.Assigned[0].Execution.Token)
}

func (s *startTimes) note(token uint64, at int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.marks); n > 0 {
		last := &s.marks[n-1]
		if token <= last.token {
			return
		}
		if at/markEvery == last.at/markEvery {
			*last = mark{token, at}
			return
		}
	}
	if len(s.marks) >= marksMax {
		s.thinOut(at)
	}
	s.marks = append(s.marks, mark{token, at})
}

// thinOut removes the marks that their age makes needless.
func (s *startTimes) thinOut(now int64) {
	kept := s.marks[:1]
	for i := 1; i < len(s.marks); i++ {
		isLast := i == len(s.marks)-1
		if isLast || s.marks[i+1].at-kept[len(kept)-1].at > max(now-s.marks[i].at, s.marks[i].at-now)/markPrecision {
			kept = append(kept, s.marks[i])
		}
	}
	s.marks = kept
}

// of returns when the running attempt of an execution has started. In doubt, it takes the later time.
func (s *startTimes) of(x *store.Execution) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasObserved := s.firstObserved != 0 && x.Token >= s.firstObserved
	if !wasObserved && x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Group == "" { // such a run seldom waits
		return x.ReadyAt
	}
	i, _ := slices.BinarySearchFunc(s.marks, x.Token, func(m mark, token uint64) int { return cmp.Compare(m.token, token) })
	if i == len(s.marks) {
		return x.ReadyAt
	}
	return max(x.ReadyAt, s.marks[i].at)
}
