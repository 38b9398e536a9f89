package raftfsm

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// The only voter cannot transfer leadership, so it cannot be removed. A follower learns why.
func TestRemoveReportsTheLeadersError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a")
		c.change = inMemory
		c.start("a")
		defer c.close()
		c.names, c.addrs["w"], c.worker = []string{"a", "w"}, "addr-w", "w"
		c.change = inMemory
		c.start("w")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second+time.Microsecond) // ends between two tries
		defer cancel()
		if err := c.nodes["w"].Remove(ctx, "a"); !errors.Is(err, ErrNoLeader) || !strings.Contains(err.Error(), "leadership transfer") {
			t.Errorf("got %v, want ErrNoLeader with the leader's reason", err)
		}
	})
}

func TestRemoveGivesUpWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.start("a", "b", "c")
		defer c.close()
		c.stop("b")
		c.stop("c")
		time.Sleep(5 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := c.nodes["a"].Remove(ctx, "b"); !errors.Is(err, ErrNoLeader) || ctx.Err() != nil {
			t.Errorf("got %v, want ErrNoLeader before the context ends", err)
		}
	})
}

func TestRemoveEndsOnAClosedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.start("a", "b", "c")
		leader := c.leader()
		follower := c.nodes[c.other(leader)]
		c.close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := follower.Remove(ctx, leader); !errors.Is(err, ErrClosed) || ctx.Err() != nil {
			t.Errorf("got %v, want ErrClosed before the context ends", err)
		}
	})
}

// The leader refuses to remove a member while its lease lasts, so the node asks many times.
func TestEmptyDirectoryWarnsOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.start("a", "b", "c")
		defer c.close()
		name := c.other(c.leader())
		if err := c.nodes[name].Beat(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		c.stop(name)
		var logged strings.Builder
		c.dirs[name] = filepath.Join(c.dir, "wiped")
		c.change = func(cfg *Config) {
			cfg.Logger, cfg.StartTimeout = slog.New(slog.NewTextHandler(&logged, nil)), time.Minute
		}
		c.start(name)
		c.close()
		synctest.Wait()
		if got := strings.Count(logged.String(), "known member is empty"); got != 1 {
			t.Errorf("%d warnings, want 1", got)
		}
	})
}

// A node whose own log has its removal is refused at its next start, even if no other node answers.
func TestStartAfterARemovalThatTheLogHas(t *testing.T) {
	inCluster(t, "a b c", nil, func(t *testing.T, c *trio) {
		// Raft does not always send a follower its removal. A leader that removes itself has the entry for certain.
		removed := c.leader()
		if err := c.nodes[removed].raft.RemoveServer(raft.ServerID(removed), 0, time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		c.stop("a", "b", "c")
		c.refused(removed, ErrRemoved)
	})
}
