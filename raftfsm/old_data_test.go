package raftfsm

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// commandsAfter returns the commands that a node's log has after an index.
func commandsAfter(t *testing.T, n *Node, index uint64) (all []*Command) {
	t.Helper()
	for i := index + 1; i <= n.raft.LastIndex(); i++ {
		var entry raft.Log
		noError(t, n.logs.GetLog(i, &entry))
		if entry.Type == raft.LogCommand {
			batch, err := command.Decode(entry.Data)
			noError(t, err)
			all = append(all, batch.Commands...)
		}
	}
	return all
}

func TestRaiseIsTheFirstCommandOfACluster(t *testing.T) {
	inCluster(t, "a b c", func(*Config) {}, func(t *testing.T, c *trio) {
		if first := commandsAfter(t, c.nodes["a"], 0)[0]; first.GetRaise().GetLevel() != Level9 {
			t.Errorf("the log begins with %v", first)
		}
	})
}

// The first leader after a restart holds the sessions, and each node catches up with a barrier.
func TestRaisePrecedesTheCommandsOfARestart(t *testing.T) {
	inCluster(t, "a b c", func(cfg *Config) { cfg.MaxLevel = 8 }, func(t *testing.T, c *trio) {
		_, err := c.nodes["a"].Propose(t.Context(), []*Command{{Body: &Command_Open{Open: &Open{Node: "c", Incarnation: 1, Capacity: 1, Features: 8}}}})
		noError(t, err)
		c.same()
		lastOld := c.nodes["a"].st.Index()
		c.close()
		c.change = nil
		c.start("a", "b", "c")
		c.same()
		commands, holds := commandsAfter(t, c.nodes["a"], lastOld), 0
		for _, cmd := range commands {
			if cmd.GetHold() != nil {
				holds++
			}
		}
		if commands[0].GetRaise().GetLevel() != Level9 || holds != 1 {
			t.Errorf("after the restart, the log has %v", commands)
		}
	})
}

// The programs of formats 1 to 4 cannot say which level they know.
func TestMemberThatKnowsNoSurveysPreventsTheRaise(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b")
		c.change = func(cfg *Config) { cfg.MaxLevel = 4 }
		c.start("a", "b")
		c.close()
		old := mesh.New(mesh.Config{Cluster: "test", Node: "b", Listener: c.wires.Listen("addr-b"), Logger: slog.New(slog.DiscardHandler)}, nil)
		old.Start()
		defer old.Close()
		c.change = func(cfg *Config) { cfg.StartTimeout = 10 * time.Second }
		if _, err := OpenNode(c.config("a")); !errors.Is(err, ErrOldMember) {
			t.Errorf("OpenNode: %v", err)
		}
	})
}

// startAside opens a node in the background. The channel gets the outcome.
func (c *trio) startAside(name string, maxLevel uint32) <-chan opened {
	cfg := c.config(name)
	cfg.MaxLevel, cfg.StartTimeout = maxLevel, 30*time.Second
	outcome := make(chan opened, 1)
	go func() {
		n, err := OpenNode(cfg)
		outcome <- opened{n, err}
	}()
	return outcome
}

type opened struct {
	node *Node
	err  error
}

// await adds a node of startAside to the cluster.
func (c *trio) await(name string, outcome <-chan opened) {
	c.t.Helper()
	o := <-outcome
	noError(c.t, o.err)
	c.nodes[name] = o.node
}

// Nobody answers the new node's first question. It then wins the election, because only it has the newest entries.
func TestElectedNewNodeLetsTheOldMemberLeadUntilItsRestart(t *testing.T) {
	inCluster(t, "a b c", func(cfg *Config) { cfg.MaxLevel = 8 }, func(t *testing.T, c *trio) {
		c.stop("b")
		fill(t, c.nodes["a"], 5, 10)
		c.close()
		a := c.startAside("a", Level)
		time.Sleep(time.Second)
		began := time.Now()
		c.await("b", c.startAside("b", 8))
		if took, level := time.Since(began), c.nodes["b"].Level(); took > 10*time.Second || level != 8 {
			t.Errorf("the old member has started after %v, at level %d", took, level)
		}
		c.stop("b")
		c.await("b", c.startAside("b", Level))
		c.await("a", a)
		if level := c.nodes["a"].Level(); level != Level9 {
			t.Errorf("level %d after the restart of the old member", level)
		}
	})
}

func TestStartWithoutOldDataRaisesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		before := n.st.Index()
		noError(t, n.Close())
		n = mustOpen(t, cfg)
		defer n.Close()
		if commands := commandsAfter(t, n, before); len(commands) > 0 {
			t.Errorf("the second start has committed %v", commands)
		}
	})
}

// The leader keeps sending entries, which must not prolong the start for ever.
func TestStartEndsIfNoMajorityAnswersTheSurvey(t *testing.T) {
	inCluster(t, "a b c", func(cfg *Config) { cfg.MaxLevel = 8 }, func(t *testing.T, c *trio) {
		c.stop("a")
		c.change = func(cfg *Config) {
			cfg.Cluster.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("blocked") }
		}
		a := c.startAside("a", Level)
		for i := range 60 {
			time.Sleep(time.Second)
			fill(t, c.nodes["b"], 5+i, 6+i)
		}
		waited := len(a) == 0
		if o := <-a; waited || !errors.Is(o.err, ErrNoLeader) || !errors.Is(o.err, errTooFewAnswers) {
			t.Errorf("still waiting after a minute: %t; OpenNode: %v", waited, o.err)
		}
	})
}
