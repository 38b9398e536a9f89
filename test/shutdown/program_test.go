//go:build campaign

package shutdown_test

import (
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

// programEnv has this test binary be a program instead.
const programEnv = "CHRONOS_TEST_PROGRAM"

func TestMain(m *testing.M) {
	text := os.Getenv(programEnv)
	if text == "" {
		os.Exit(testleak.Run(m))
	}
	var p program
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		panic(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	if err := p.run(ctx); err != nil {
		fmt.Println("failed:", err)
		os.Exit(1)
	}
}

// program is what a process does, with the default options.
type program struct {
	Dir      string
	Node     string
	Peers    []chronos.Peer // none: no cluster
	Job      chronos.Job    // its handler is "work"
	Triggers int            // how many executions this process asks for
	Begun    int            // how many have to have begun here before it says that it is ready
	Takes    time.Duration  // as long as the handler works, if its context lets it
	Fails    bool           // the handler fails, and asks for an attempt in an hour
}

const ready = "ready"

func (p *program) run(ctx context.Context) (err error) {
	options, err := p.options()
	if err != nil {
		return err
	}
	s, err := chronos.New(options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	begun := make(chan bool, p.Begun)
	if err := s.Handle("work", p.handler(begun)); err != nil {
		return err
	}
	if p.Job.ID != "" {
		if _, err := s.Put(ctx, p.Job); err != nil {
			return err
		}
	}
	go func() {
		for range p.Triggers {
			if _, err := s.Trigger(ctx, p.Job.ID, chronos.TriggerRequest{}); err != nil {
				fmt.Println("failed:", err)
			}
		}
		for range p.Begun {
			<-begun
		}
		fmt.Println(ready)
	}()
	return s.Run(ctx)
}

func (p *program) options() (chronos.Options, error) {
	o := chronos.Options{Dir: p.Dir, Node: p.Node, Logger: slog.New(slog.NewTextHandler(os.Stdout, nil))}
	if len(p.Peers) == 0 {
		return o, nil
	}
	l, err := net.FileListener(os.NewFile(3, "listener")) // from the test, which has chosen the port
	if err != nil {
		return o, err
	}
	o.Cluster = &chronos.Cluster{ID: "shutdown", Peers: p.Peers, Listener: l}
	return o, nil
}

func (p *program) handler(begun chan<- bool) chronos.Handler {
	return func(ctx context.Context, _ chronos.Execution) error {
		select {
		case begun <- true:
		default:
		}
		if p.Fails {
			return chronos.RetryAfter(time.Hour, errors.New("not yet"))
		}
		select {
		case <-time.After(p.Takes):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
