package faults

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/raftfsm"
)

var clusterStalls = flag.Int("cluster-stalls", 0, "times that a state machine stops applying in TestClusterStuck; 0 skips it")

// exitNotLive: Live has failed, and Close has returned.
const exitNotLive = 4

// stallLimit is how long a stuck node may stay unnoticed on a busy machine.
const stallLimit = 75 * time.Second

func stickFile(dir string) string { return dir + ".stick" }

// makeSticky lets the state machine wait for ever after a commit, as it does for a compaction in a deadlock.
func (c *child) makeSticky(node *raftfsm.Config) {
	onApply := node.OnApply
	node.OnApply = func(e *raftfsm.Effects) {
		if os.Remove(stickFile(c.cfg.Dir)) == nil {
			select {}
		}
		onApply(e)
	}
}

// supervise ends the process once Live fails.
func (c *child) supervise(s *chronos.Scheduler, probes *chronos.Probes) {
	for range time.Tick(500 * time.Millisecond) {
		answer := httptest.NewRecorder()
		if probes.Live(answer, nil); answer.Code != http.StatusOK {
			c.journal.write(event{Kind: "kill", Text: "not live"})
			fmt.Fprintln(os.Stderr, s.Status().Err, s.Close())
			os.Exit(exitNotLive)
		}
	}
}

// TestClusterStuck: the state machine of the leader, and in each second round that of a follower, stops applying. The node
// says so and fails Live, the others go on, and after its restart nothing is lost.
func TestClusterStuck(t *testing.T) {
	if *clusterStalls == 0 {
		t.Skip("make cluster runs it")
	}
	t.Parallel()
	c := prepare(t, 200)
	for _, m := range c.members {
		m.cfg.Sticks = true
	}
	c.openAll()
	w := newCallers(c, heldPlans(10))
	w.putAll()
	w.start()
	for round := range *clusterStalls {
		time.Sleep(2 * time.Second)
		leader := c.awaitReady()
		stuck := leader
		for i := 0; round%2 == 1 && stuck == leader; i++ {
			stuck = c.members[i]
		}
		p := stuck.process()
		if err := os.WriteFile(stickFile(stuck.cfg.Dir), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		c.eventually("the stuck node says so", stallLimit, func() bool {
			log, _ := os.ReadFile(stuck.cfg.Log)
			return strings.Contains(string(log), fmt.Sprintf(`pid=%d error="the state machine is stuck`, p.cmd.Process.Pid))
		})
		c.eventually("another node leads", settleLimit, func() bool {
			for _, m := range c.members {
				if m != stuck && m.status().Leading {
					return true
				}
			}
			return false
		})
		if err := p.wait(settleLimit); p.cmd.ProcessState.ExitCode() != exitNotLive {
			t.Fatalf("Live has not failed, or Close hangs: %v", err)
		}
		c.rec.write(event{Kind: "down", Node: stuck.name()})
		if err := stuck.ready(stuck.launch()); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second)
	w.stop()
	c.lease += stallLimit // for so long, a stuck node may hold its attempts
	c.bringToRest()
	c.examine()
	c.stop()
}
