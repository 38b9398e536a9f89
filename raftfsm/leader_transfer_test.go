package raftfsm

import (
	"errors"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
)

// A leader asks for two transfers to a follower whose disk hangs, is cut off, and is elected
// again: Raft then takes a transfer to be in progress that nobody does any more, and rejects
// every command. The cluster gets out of that by itself. Two goroutines of Raft never end
// then, so this is done in a process of its own.
func TestClusterStuckTransfer(t *testing.T) {
	if os.Getenv("CHRONOS_STUCK_TRANSFER") == "" {
		cmd := exec.Command(os.Args[0], "-test.run=^TestClusterStuckTransfer$", "-test.v")
		dir := t.TempDir()
		cmd.Env = append(os.Environ(), "CHRONOS_STUCK_TRANSFER=1", "TMPDIR="+dir, "TMP="+dir) // Windows reads TMP
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		var hung atomic.Pointer[string]
		c.change = func(cfg *Config) {
			name := cfg.ID
			cfg.testRaftTimeout = heartbeatDefault // two transfers must fail before the disk counts as hanging
			cfg.LogWrite = func() error {
				for p := hung.Load(); p != nil && *p == name; p = hung.Load() {
					time.Sleep(10 * time.Millisecond)
				}
				return nil
			}
		}
		c.start(c.names...)
		defer c.close()
		var old, other string
		for try := 0; ; try++ { // whether Raft lets go of the transfer is left to chance
			if try == 20 {
				t.Fatal("no transfer stays in progress: if this Raft ends them all, the guard in leader_transfer.go can go")
			}
			old = c.leader()
			other = c.other(old)
			interruptTransfer(t, c, old, other, &hung)
			elect(t, c, old)
			if errors.Is(c.nodes[old].raft.Apply(command.Seal(), time.Second).Error(), raft.ErrLeadershipTransferInProgress) {
				break
			}
		}
		begun := time.Now()
		for err := errors.New("not yet"); err != nil; {
			_, err = c.nodes[other].Propose(t.Context(), []*Command{put("after")})
			if time.Since(begun) > 15*time.Second {
				t.Fatalf("no command was accepted for 15 s: %v", err)
			}
		}
		time.Sleep(10 * time.Second) // the old leader is back
		c.same()
		if !t.Failed() {
			os.Exit(0)
		}
	})
}

// elect has a node lead, as far as Raft goes.
func elect(t *testing.T, c *trio, node string) {
	t.Helper()
	for c.nodes[node].raft.State() != raft.Leader {
		lead := c.nodes[c.leader()]
		if lead.id == node {
			return
		}
		_ = lead.raft.LeadershipTransferToServer(raft.ServerID(node), raft.ServerAddress(node)).Error()
		time.Sleep(100 * time.Millisecond)
	}
}

// interruptTransfer has a leader ask twice for a transfer to a follower whose disk hangs, and
// cuts it off meanwhile, so that it steps down.
func interruptTransfer(t *testing.T, c *trio, leader, stalled string, hung *atomic.Pointer[string]) {
	t.Helper()
	hung.Store(&stalled)
	lead := c.nodes[leader]
	if _, err := lead.Propose(t.Context(), []*Command{put("job")}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := lead.raft.LeadershipTransferToServer(raft.ServerID(stalled), raft.ServerAddress(stalled)).Error(); err == nil {
			t.Fatal("a follower whose disk hangs has taken over")
		}
		time.Sleep(50 * time.Millisecond) // Raft answers before it is done
	}
	for _, name := range c.names { // connections stay, so the append that is under way does as well
		c.wires.Cut(c.addrs[leader], c.addrs[name])
		c.wires.Cut(c.addrs[name], c.addrs[leader])
	}
	time.Sleep(time.Second)
	hung.Store(nil)
	time.Sleep(time.Second)
	for _, name := range c.names {
		c.wires.Mend(c.addrs[leader], c.addrs[name])
		c.wires.Mend(c.addrs[name], c.addrs[leader])
	}
	time.Sleep(2 * time.Second)
}

// A second transfer in the same term waits until the first one is certainly over: that is
// what makes Raft get stuck.
func TestSecondTransferWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked transfers
		if err := asked.begin(3); err != nil {
			t.Fatal(err)
		}
		time.Sleep(transferPause - time.Second)
		if asked.begin(3) == nil {
			t.Error("a second transfer begins while the first one may be under way")
		}
		if err := asked.begin(4); err != nil {
			t.Errorf("in the next term: %v", err)
		}
		time.Sleep(transferPause)
		if err := asked.begin(4); err != nil {
			t.Errorf("after the pause: %v", err)
		}
	})
}
