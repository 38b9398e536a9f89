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
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testleak"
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
}

type event struct {
	Ready        bool
	Acknowledged string // the ID of an execution
	Started      int64  // a due time
	Report       *report
}

// report is what a node knows.
type report struct {
	Members, Voters int
	Records         map[int64]int // by due time
	Executions      map[string]bool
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
	if err != nil {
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
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			if x, err := s.Trigger(ctx, "work", chronos.TriggerRequest{}); err == nil {
				emit(event{Acknowledged: x.ID})
			}
		}
	}()
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			emit(event{Report: reportOf(ctx, s, lines.Text() == "all")})
		}
	}()
	emit(event{Ready: true})
	return s.Run(ctx)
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
		if m.Voter {
			r.Voters++
		}
	}
	if !withHistory {
		return r
	}
	for x := range s.Executions(ctx, chronos.Query{Job: "work"}) {
		r.Executions[x.ID] = true
	}
	for x := range s.Executions(ctx, chronos.Query{Job: "tick"}) {
		for i := range x.Count {
			r.Records[x.Due.Unix()+int64(i)]++
		}
	}
	return r
}
