package jobseries

import (
	"context"
	"time"
)

// A search is quick if an index answers it and few jobs have its condition. It may also have to read a million
// jobs: for a selector, below feature level 5, or when all of them fail. So it runs in a goroutine of its own, and
// a slow one neither delays a scrape nor keeps a processor busy.
const (
	quickSearch = 250 * time.Millisecond
	patience    = 2 * time.Second // for searches that are not known to be slow
	restFactor  = 20              // a slow search is repeated after so many times its duration
)

// found is the result of a search.
type found struct {
	ids   []string // in the order in which they get series
	more  bool     // the limit has cut ids
	count int      // of all jobs, those that no search for an earlier condition counts
}

// search repeats a search for jobs, and keeps its last result. It ends with an error when the scheduler closes.
type search struct {
	find func() (found, error)

	found   found
	running chan result // nil unless find runs, or its result was not taken yet
	slow    bool
	restTo  time.Time
}

type result struct {
	found
	err          error
	began, ended time.Time
}

// refresh starts the searches that are due, and waits for those that may be quick.
func refresh(ctx context.Context, searches []*search) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, s := range searches {
		s.poll()
		s.startIfDue()
	}
	for _, s := range searches {
		s.await(ctx)
	}
}

func (s *search) startIfDue() {
	if s.running != nil || s.slow && time.Now().Before(s.restTo) {
		return
	}
	running := make(chan result, 1)
	s.running = running
	go func() {
		began := time.Now()
		found, err := s.find()
		running <- result{found, err, began, time.Now()}
	}()
}

// await waits for the running search, unless that is known to be slow.
func (s *search) await(ctx context.Context) {
	if s.slow {
		return
	}
	select {
	case r := <-s.running:
		s.take(r)
	case <-ctx.Done():
		s.slow = true
		s.poll()
	}
}

// poll takes the result of the running search, if that has ended.
func (s *search) poll() {
	select {
	case r := <-s.running:
		s.take(r)
	default:
	}
}

func (s *search) take(r result) {
	took := r.ended.Sub(r.began)
	s.running, s.slow, s.restTo = nil, took > quickSearch, r.ended.Add(restFactor*took)
	if r.err == nil {
		s.found = r.found
	}
}
