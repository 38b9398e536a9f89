//go:build campaign

package rollout

import (
	"context"
	"flag"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

var accidents = flag.Int("accidents", 0, "how often each accident happens; 0 skips the tests")

// The lines of input that cause accidents.
const (
	startLongAttempts = "long"
	silence           = "silence"
	cutOff            = "cut"
)

// plugCable lets a node's connections pass through a cable.
func plugCable(ctx context.Context, c *chronos.Cluster) (*cable, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", c.Listen)
	plugged := &cable{Listener: l}
	c.Listen, c.Listener, c.Dial = "", plugged, plugged.dial
	return plugged, err
}

// outlastDrain is the handler of attempts that only the end of a drain interrupts.
func outlastDrain(ctx context.Context, _ chronos.Execution) error {
	<-ctx.Done()
	return ctx.Err()
}

// cause does what a line of input asks for, if that is an accident.
func cause(ctx context.Context, line string, s *chronos.Scheduler, c *cable) (err error) {
	switch line {
	case silence, cutOff:
		c.silence(line == cutOff)
	case startLongAttempts:
		job := chronos.Job{ID: "long", Handler: "long", Placement: chronos.Placement{EveryNode: true}, TriggerOverlap: chronos.OverlapAllowAll}
		if _, err = s.Put(ctx, job); err == nil {
			_, err = s.Trigger(ctx, job.ID, chronos.TriggerRequest{})
		}
	}
	return err
}

// fleetForAccidents starts three processes, and skips the test unless accidents are asked for.
func fleetForAccidents(t *testing.T) *fleet {
	if *accidents == 0 {
		t.Skip("it takes half a minute: -accidents N")
	}
	t.Parallel()
	f := &fleet{t: t, dns: startNameServer(t), dir: t.TempDir(), secrets: []string{string(rig.NewSecret())}, started: map[int64]int{}, cabled: true}
	f.add(3)
	f.await("all nodes run", func(r *report) bool { return r.Running == 3 })
	return f
}

// await waits until the reports of all processes are as wanted.
func (f *fleet) await(what string, wanted func(*report) bool) {
	f.t.Helper()
	began := time.Now()
	for _, p := range f.running {
		for r := f.askOf(p, "members"); !wanted(r); r = f.askOf(p, "members") {
			if time.Sleep(100 * time.Millisecond); time.Since(began) > patience {
				f.t.Fatalf("waited %v until %s; %s reports %+v", patience, what, p.Name, r)
			}
		}
	}
	f.t.Logf("%s after %v", what, time.Since(began).Round(100*time.Millisecond))
}

// verifyAndEnd checks the state of each process. In a second cluster, it would lack the writes of the first.
func (f *fleet) verifyAndEnd() {
	time.Sleep(time.Second) // for more due times
	for range f.running {
		f.verify(0)
		f.running = append(f.running[1:], f.running[0])
	}
	f.end(syscall.SIGTERM, f.running...)
}

// Fly and Nomad kill a process 5 s after they have asked it to stop, while its drain lasts 7 s.
func TestKilledWhileDraining(t *testing.T) {
	f := fleetForAccidents(t)
	for i := range *accidents {
		f.ask(startLongAttempts)
		time.Sleep(time.Second)
		old := slices.Clone(f.running)
		if i%2 == 0 {
			f.add(3) // their successors
		} else {
			old = old[:2]
		}
		for _, p := range old {
			_ = p.cmd.Process.Signal(syscall.SIGTERM)
		}
		time.Sleep(5 * time.Second)
		f.end(syscall.SIGKILL, old...)
		for _, p := range old {
			if p.cmd.ProcessState.Exited() {
				t.Errorf("%s has ended before the kill", p.Name)
			}
		}
		f.add(3 - len(f.running))
		f.await("the others go on", func(r *report) bool { return r.Running == 3 && r.Voters == 3 })
	}
	f.verifyAndEnd()
}

// First all connections go silent, and new ones work. In every second round, a node is then cut off until it is removed.
func TestConnectionsGoSilent(t *testing.T) {
	f, random := fleetForAccidents(t), testseed.Rand(t)
	isWhole := func(r *report) bool { return r.Running == 3 && r.Members == 3 && r.Voters == 3 }
	for i := range *accidents {
		for _, p := range f.running {
			f.askOf(p, silence)
		}
		f.await("all nodes have new connections", isWhole)
		if i%2 == 0 {
			continue
		}
		all, at := f.running, random.IntN(3)
		f.askOf(all[at], cutOff)
		f.running = slices.Delete(slices.Clone(all), at, at+1)
		f.await("the node is removed", func(r *report) bool { return r.Members == 2 })
		f.running = all
		f.askOf(all[at], silence)
		f.await("the node has rejoined", isWhole)
	}
	f.verifyAndEnd()
}
