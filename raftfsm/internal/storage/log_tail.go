package storage

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// ReadAfter calls visit with each entry after index, committed or not. Nothing is written meanwhile, because a
// new leader could replace some of the entries, and leave a mix of two logs.
func (s *LogStore) ReadAfter(ctx context.Context, index uint64, visit func(*raft.Log) error) error {
	select {
	case s.writeLock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s.writeLock }()
	for ctx.Err() == nil {
		index++
		l, err := s.readEntry(index)
		if errors.Is(err, raft.ErrLogNotFound) {
			return nil
		}
		if err == nil {
			err = visit(l)
		}
		if err != nil {
			return fmt.Errorf("log entry %d: %w", index, err)
		}
	}
	return ctx.Err()
}
