package testhook_test

import (
	"log/slog"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
)

func TestHooksBelongToTheirOptions(t *testing.T) {
	plain := chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)}
	hooked, calls := plain, 0
	testhook.Of(&hooked).Raft = func(*raftfsm.Config) { calls++ }
	for _, options := range []chronos.Options{hooked, plain} {
		s, err := chronos.New(options)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if calls != 1 {
			t.Errorf("the hook was called %d times, want once", calls)
		}
	}
}
