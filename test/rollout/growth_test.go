//go:build campaign

package rollout

import (
	"flag"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var (
	growthStride = flag.Int("growth", 0, "kill a growing process at each step (1), or at every Nth; 0 skips the test")
	growthFrom   = flag.Int("growth-from", 1, "the first of these steps")
)

// A single process grows into a cluster of three, and is killed: at its first step, in the next round at its
// second, and so on, until a round ends before its step. Started again, it must complete the growth.
func TestGrowthIsKilled(t *testing.T) {
	if *growthStride == 0 {
		t.Skip("it takes minutes: -growth 1")
	}
	for step, killed := *growthFrom, true; killed; step += *growthStride {
		killed = false
		t.Run(fmt.Sprint("step ", step), func(t *testing.T) { killed = growKilledAt(t, step) })
		if step == 1 && !killed {
			t.Error("the first step has killed nothing")
		}
	}
}

func growKilledAt(t *testing.T, step int) (killed bool) {
	f := &fleet{t: t, dns: startNameServer(t), dir: t.TempDir(), secrets: []string{string(rig.NewSecret())}, started: map[int64]int{}}
	f.awaitReady(f.launch("first", true))
	f.awaitWork()
	f.end(syscall.SIGKILL, f.running[0])

	f.idle, f.killAt = true, step
	first := f.launch("first", false)
	f.launch("n1", false)
	f.launch("n2", false)
	if killed = !hasThreeVoters(t, first); !killed {
		_ = first.cmd.Process.Kill() // its step is still to come
	}
	<-first.ended
	f.dns.list(first.port, false)
	f.running = slices.Delete(f.running, 0, 1)
	f.launch("first", false)
	f.made = 2
	f.awaitReady(f.running...)
	f.settle()
	f.verify(1)
	f.end(syscall.SIGKILL, f.running...)
	return killed
}

// awaitWork returns when a due time has run and a write was acknowledged.
func (f *fleet) awaitWork() {
	for began := time.Now(); time.Since(began) < patience; time.Sleep(50 * time.Millisecond) {
		f.mu.Lock()
		done := len(f.started) > 0 && len(f.acknowledged) > 0
		f.mu.Unlock()
		if done {
			return
		}
	}
	f.t.Fatal("nothing runs")
}

// hasThreeVoters waits until a process knows three voters. It returns false if the process ends first.
func hasThreeVoters(t *testing.T, p *process) bool {
	for deadline := time.After(patience); ; time.Sleep(100 * time.Millisecond) {
		_, _ = fmt.Fprintln(p.input, "members")
		select {
		case r := <-p.reports:
			if r.Voters == 3 {
				return true
			}
		case <-p.ended:
			if p.cmd.ProcessState.Exited() {
				t.Fatalf("%s has ended by itself: %v", p.Name, p.cmd.ProcessState)
			}
			return false
		case <-deadline:
			t.Fatalf("%s does not grow", p.Name)
		}
	}
}
