//go:build campaign

package rollout

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testport"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

var (
	rollouts  = flag.Int("rollouts", 0, "how often all nodes are replaced; 0 skips the test")
	heartbeat = flag.Duration("heartbeat", 0, "Cluster.Heartbeat, for a busy machine")
)

// patience is how long a step may take before it counts as stuck.
const patience = 2 * time.Minute

// fleet is the processes of one service.
type fleet struct {
	t       *testing.T
	dns     *nameServer
	dir     string
	secrets []string
	idle    bool // see node.Idle
	cabled  bool // see node.Cabled
	killAt  int  // for the next process: see node.KillAt
	release int  // for the next processes: see node.Release
	made    int
	running []*process // oldest first

	mu           sync.Mutex
	acknowledged []string
	started      map[int64]int
}

type process struct {
	node
	port    uint16
	cmd     *exec.Cmd
	input   io.Writer
	ready   chan struct{}
	reports chan *report
	ended   chan struct{}
}

// launch starts a process, without a cluster if it is alone.
func (f *fleet) launch(name string, alone bool) *process {
	addr := testport.Addr(f.t)
	p := &process{port: netip.MustParseAddrPort(addr).Port(), ready: make(chan struct{}), reports: make(chan *report, 1), ended: make(chan struct{})}
	p.node = node{Dir: filepath.Join(f.dir, name), Name: name, NameServer: f.dns.conn.LocalAddr().String(), Secrets: f.secrets, Heartbeat: *heartbeat}
	p.Idle, p.Release, p.KillAt, f.killAt = f.idle, f.release, f.killAt, 0
	p.Cabled = f.cabled
	if !alone {
		p.Listen = addr
		f.dns.list(p.port, true)
	}
	text, _ := json.Marshal(p.node)
	p.cmd = exec.CommandContext(f.t.Context(), os.Args[0])
	p.cmd.Env, p.cmd.Stderr = append(os.Environ(), nodeEnv+"="+string(text)), os.Stderr
	p.input, _ = p.cmd.StdinPipe()
	output, _ := p.cmd.StdoutPipe()
	if err := p.cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	go func() {
		defer close(p.ended)
		for lines, e := json.NewDecoder(output), (event{}); lines.Decode(&e) == nil; e = (event{}) {
			f.note(p, e)
		}
		_ = p.cmd.Wait()
	}()
	f.t.Cleanup(func() { <-p.ended })
	f.running = append(f.running, p)
	return p
}

func (f *fleet) note(p *process, e event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case e.Ready:
		close(p.ready)
	case e.Report != nil:
		p.reports <- e.Report
	case e.KilledAt != "":
		f.t.Logf("%s is killed at %s", p.Name, e.KilledAt)
	case e.Fault != "":
		f.t.Errorf("%s: %s", p.Name, e.Fault)
	case e.Started != 0:
		f.started[e.Started]++
	default:
		f.acknowledged = append(f.acknowledged, e.Acknowledged)
	}
}

func (f *fleet) awaitReady(processes ...*process) {
	for _, p := range processes {
		select {
		case <-p.ready:
		case <-p.ended:
			f.t.Fatalf("%s has ended: %v", p.Name, p.cmd.ProcessState)
		case <-time.After(patience):
			f.t.Fatalf("%s is not ready", p.Name)
		}
	}
}

// add starts n nodes with new names and empty directories, and waits until they are ready.
func (f *fleet) add(n int) {
	for range n {
		f.made++
		f.launch(fmt.Sprint("n", f.made), false)
	}
	f.awaitReady(f.running...)
}

// end sends a signal to some processes, and waits for them. Their addresses stay listed for a while.
func (f *fleet) end(signal syscall.Signal, processes ...*process) {
	processes, began := slices.Clone(processes), time.Now()
	for _, p := range processes {
		_ = p.cmd.Process.Signal(signal)
	}
	for _, p := range processes {
		select {
		case <-p.ended:
		case <-time.After(patience):
			f.t.Fatalf("%s does not end", p.Name)
		}
		if signal == syscall.SIGTERM && !p.cmd.ProcessState.Success() {
			f.t.Errorf("%s: %v", p.Name, p.cmd.ProcessState)
		}
		time.AfterFunc(3*time.Second, func() { f.dns.list(p.port, false) })
		f.running = slices.DeleteFunc(f.running, func(other *process) bool { return other == p })
	}
	f.t.Logf("%d ended by signal %d after %v", len(processes), signal, time.Since(began).Round(time.Millisecond))
}

func (f *fleet) ask(what string) *report { return f.askOf(f.running[0], what) }

func (f *fleet) askOf(p *process, what string) *report {
	_, _ = fmt.Fprintln(p.input, what)
	select {
	case r := <-p.reports:
		return r
	case <-p.ended:
		f.t.Fatalf("%s has ended: %v", p.Name, p.cmd.ProcessState)
		return nil
	}
}

// settle waits until the members are the running processes, of which three vote.
func (f *fleet) settle() {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		r := f.ask("members")
		if r.Members == len(f.running) && r.Voters == 3 {
			return
		}
		if time.Since(began) > patience {
			f.t.Fatalf("%d processes are %d members with %d votes", len(f.running), r.Members, r.Voters)
		}
	}
}

// roll replaces all three nodes, in one of three ways.
func (f *fleet) roll(way int) {
	switch way % 3 {
	case 0: // new before old
		for range 3 {
			f.add(1)
			f.end(syscall.SIGTERM, f.running[0])
		}
	case 1: // old before new
		for range 3 {
			f.end(syscall.SIGTERM, f.running[0])
			f.add(1)
		}
	default: // two at a time, old before new
		for _, n := range []int{2, 1} {
			f.end(syscall.SIGTERM, f.running[:n]...)
			f.add(n)
		}
	}
	f.settle()
}

func TestRollouts(t *testing.T) {
	if *rollouts == 0 {
		t.Skip("it takes minutes: -rollouts N")
	}
	old, fresh, random := string(rig.NewSecret()), string(rig.NewSecret()), testseed.Rand(t)
	f := &fleet{t: t, dns: startNameServer(t), dir: t.TempDir(), secrets: []string{old}, started: map[int64]int{}}

	f.awaitReady(f.launch("first", true))
	time.Sleep(2 * time.Second)
	f.end(syscall.SIGKILL, f.running[0])
	f.launch("first", false)
	f.add(2)
	f.settle()
	f.add(7)
	f.settle()
	f.end(syscall.SIGTERM, f.running[:7]...)
	f.settle()

	rotation := [][]string{{old, fresh}, {fresh, old}, {fresh}}
	for i := range *rollouts {
		f.secrets = rotation[min(i, len(rotation)-1)]
		if f.roll(i); i%2 == 0 {
			f.end(syscall.SIGKILL, f.running[random.IntN(3)])
			f.add(1)
			f.settle()
		}
	}
	f.verify(1)
	f.end(syscall.SIGTERM, f.running...)
}

// verify checks that no acknowledged write is lost, and that each due time has one record. waiting is how many
// triggers a single process has left for tomorrow.
func (f *fleet) verify(waiting int) {
	t := f.t
	f.mu.Lock()
	acknowledged, started := slices.Clone(f.acknowledged), maps.Clone(f.started)
	f.mu.Unlock()
	r := f.ask("all")
	for _, id := range acknowledged {
		if !r.Executions[id] {
			t.Errorf("%s is lost", id)
		}
	}
	if r.Waiting != waiting {
		t.Errorf("%d triggers of the single process wait, want %d", r.Waiting, waiting)
	}
	dueTimes := slices.Sorted(maps.Keys(started))
	first, last := dueTimes[0], dueTimes[len(dueTimes)-1]
	for due := first; due <= last; due++ {
		if r.Records[due] != 1 || started[due] > 1 {
			t.Errorf("%v has %d records and %d starts", time.Unix(due, 0), r.Records[due], started[due])
		}
	}
	t.Logf("%d nodes, %d acknowledged writes, %d due times, of which %d have run", f.made+1, len(acknowledged), last-first+1, len(started))
}
