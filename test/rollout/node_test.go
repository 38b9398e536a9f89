//go:build campaign

package rollout

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/raftfsm"
)

const nodeEnv = "CHRONOS_TEST_NODE"

func TestMain(m *testing.M) {
	text := os.Getenv(nodeEnv)
	if text == "" {
		os.Exit(testleak.Run(m))
	}
	var n node
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := json.Unmarshal([]byte(text), &n)
	if err == nil {
		err = n.run(ctx)
	}
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, "failed:", err)
		os.Exit(1)
	}
}

// node is the program of a process. It runs a job that is due each second, and triggers another one all the
// time. It prints an event for each start and each acknowledged write, and for each line of its input.
type node struct {
	Dir, Name, Listen, NameServer string // no cluster without Listen
	Secrets                       []string
	Heartbeat                     time.Duration
	Idle                          bool // it triggers nothing
	Cabled                        bool // its connections can go silent
	Release                       int  // see defineRelease; 0 is none
	KillAt                        int  // the number of the step at which it kills itself; 0 is none
}

type event struct {
	Ready        bool
	Acknowledged string // the ID of an execution
	Started      int64  // a due time
	KilledAt     string // a step
	Fault        string // what must never happen
	Report       *report
}

// report is what a node knows.
type report struct {
	Members, Voters int
	Running         int           // members that take attempts
	Jobs            []string      // see definedJobs
	Records         map[int64]int // by due time
	Executions      map[string]bool
	Waiting         int // triggers for tomorrow
}

func emit(e event) {
	line, _ := json.Marshal(e)
	fmt.Printf("%s\n", line)
}

func (n node) run(ctx context.Context) (err error) {
	net.DefaultResolver = resolverAt(n.NameServer)
	o := chronos.Options{Dir: n.Dir, Node: n.Name, Retention: chronos.Retention{Count: -1}, Logger: slog.With("on", n.Name)}
	if n.Listen != "" {
		o.Cluster = &chronos.Cluster{ID: "orders", Listen: n.Listen, Discover: chronos.DNS(serviceName), Replicas: 3, Ephemeral: true, Heartbeat: n.Heartbeat, JoinTimeout: patience}
		for _, s := range n.Secrets {
			o.Cluster.Secrets = append(o.Cluster.Secrets, chronos.Secret(s))
		}
	}
	var plugged *cable
	if n.Cabled {
		if plugged, err = plugCable(ctx, o.Cluster); err != nil {
			return err
		}
	}
	n.killAtStep(&o)
	s, err := chronos.NewContext(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	err = s.Handle("h", func(_ context.Context, x chronos.Execution) error {
		if x.Job == "tick" {
			emit(event{Started: x.Due.Unix()})
		}
		return nil
	})
	if err = errors.Join(err, s.Handle("long", outlastDrain)); err != nil {
		return err
	}
	jobs := []chronos.Job{
		{ID: "tick", Handler: "h", Schedule: chronos.Every(time.Second), Delivery: chronos.AtMostOnce},
		{ID: "work", Handler: "h", TriggerOverlap: chronos.OverlapAllowAll},
	}
	for _, err = s.Declare(ctx, "test", jobs); errors.Is(err, chronos.ErrNoLeader); {
		_, err = s.Declare(ctx, "test", jobs)
	}
	if err != nil {
		return err
	}
	if n.Listen == "" {
		if _, err := s.Trigger(ctx, "work", chronos.TriggerRequest{At: time.Now().Add(24 * time.Hour)}); err != nil {
			return err
		}
	}
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			if n.Idle {
				return
			}
			if x, err := s.Trigger(ctx, "work", chronos.TriggerRequest{}); err == nil {
				emit(event{Acknowledged: x.ID})
			}
		}
	}()
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			if err := cause(ctx, lines.Text(), s, plugged); err != nil {
				emit(event{Fault: err.Error()})
			}
			if lines.Text() == silence || lines.Text() == cutOff { // without waiting for a leader
				emit(event{Report: &report{}})
				continue
			}
			emit(event{Report: reportOf(ctx, s, lines.Text() == "all")})
		}
	}()
	n.defineRelease(ctx, s)
	emit(event{Ready: true})
	return s.Run(ctx)
}

// killAtStep makes the process kill itself at step KillAt. Each write of Raft is a step, and so is each point
// between two changes of the directory.
func (n node) killAtStep(o *chronos.Options) {
	var steps atomic.Int64
	step := func(name string) error {
		if steps.Add(1) == int64(n.KillAt) {
			emit(event{KilledAt: name})
			self, _ := os.FindProcess(os.Getpid())
			_ = self.Kill()
			select {}
		}
		return nil
	}
	testhook.Of(o).Raft = func(c *raftfsm.Config) {
		c.AtStep = step
		c.LogWrite = func() error { return step("a write to the log") }
		c.SettingWrite = func() { _ = step("a write of the term or vote") }
	}
}

func reportOf(ctx context.Context, s *chronos.Scheduler, withHistory bool) *report {
	r := &report{Records: map[int64]int{}, Executions: map[string]bool{}}
	if s.Sync(ctx) != nil {
		return r
	}
	for _, m := range s.Status().Members {
		if !m.Removed {
			r.Members++
		}
		if !m.Removed && !m.Held && m.Capacity > 0 {
			r.Running++
		}
		if m.Voter {
			r.Voters++
		}
	}
	if r.Jobs = definedJobs(ctx, s); !withHistory {
		return r
	}
	for x := range s.Executions(ctx, chronos.Query{Job: "work"}) {
		if r.Executions[x.ID] = true; !x.Final() && time.Until(x.At) > time.Hour {
			r.Waiting++
		}
	}
	for x := range s.Executions(ctx, chronos.Query{Job: "charge"}) {
		r.Executions[x.ID] = true
	}
	for x := range s.Executions(ctx, chronos.Query{Job: "tick"}) {
		for i := range x.Count {
			r.Records[x.Due.Unix()+int64(i)]++
		}
	}
	return r
}
