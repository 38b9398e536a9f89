package metrics

import (
	"context"
	"time"
)

// A search is quick if an index answers it and few jobs have its condition. But it may have to read a million
// jobs: for a selector, while the index is being built, or when all jobs fail. So each search runs in its own goroutine,
// and a slow search neither delays a scrape nor keeps a processor busy.
const (
	quickSearch = 250 * time.Millisecond // a search that takes longer is slow
	patience    = 2 * time.Second        // how long refresh waits for searches that are not known to be slow
	restFactor  = 20                     // a slow search rests for this multiple of its duration
)

// search calls find repeatedly, and keeps the last successful result. It needs no stopping, because find fails
// when the scheduler closes.
type search[T any] struct {
	find func() (T, error)

	found   T
	running chan result[T] // nil unless find runs, or its result was not taken yet
	slow    bool
	restTo  time.Time
}

type result[T any] struct {
	found        T
	err          error
	began, ended time.Time
}

// refresh starts the searches that are due, and waits for each search that is not known to be slow.
func refresh[T any](ctx context.Context, searches ...*search[T]) {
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

func (s *search[T]) startIfDue() {
	isResting := s.slow && time.Now().Before(s.restTo)
	if s.running != nil || isResting {
		return
	}
	running := make(chan result[T], 1)
	s.running = running
	go func() {
		began := time.Now()
		found, err := s.find()
		running <- result[T]{found, err, began, time.Now()}
	}()
}

// await waits for the result of find, unless the search is known to be slow. If ctx ends first, it marks the
// search as slow.
func (s *search[T]) await(ctx context.Context) {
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

// poll takes the result of find if it is ready, without waiting.
func (s *search[T]) poll() {
	select {
	case r := <-s.running:
		s.take(r)
	default:
	}
}

func (s *search[T]) take(r result[T]) {
	took := r.ended.Sub(r.began)
	s.running = nil
	s.slow = took > quickSearch
	s.restTo = r.ended.Add(restFactor * took)
	if r.err == nil {
		s.found = r.found
	}
}
