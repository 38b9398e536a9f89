package raftfsm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

const serviceDir = "CHRONOS_RAFTFSM_SERVICE_DIR"

// serviceStart is what the process of a service has found in its directory.
type serviceStart struct {
	Jobs      []string
	Recovered string
	Torn      *TornCopy
	Refusal   *DamageError
	Warnings  string
}

// serve is the process of a service. An order that it does not know is the name of a job to put.
func serve(dir string) error {
	var start serviceStart
	var warnings strings.Builder
	orders, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	log := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	n, err := OpenNode(Config{Dir: dir, Logger: log, Guard: store.GuardOptions{Reserve: 256 << 10}})
	if errors.As(err, &start.Refusal) {
		return answers.Encode(start)
	}
	if err != nil {
		return err
	}
	start.Recovered, start.Torn, start.Warnings = n.Status().Recovered, n.TornCopy(), warnings.String()
	err = n.st.View(func(r *store.Reader) error {
		return r.Jobs("", func(id string, _ func() (*store.Job, error)) (bool, error) {
			start.Jobs = append(start.Jobs, id)
			return true, nil
		})
	})
	err = errors.Join(err, answers.Encode(start))
	for order := ""; err == nil && orders.Decode(&order) == nil; {
		if err = obey(context.Background(), n, order); err == nil {
			err = answers.Encode(order)
		}
	}
	return errors.Join(err, n.Close())
}

func obey(ctx context.Context, n *Node, order string) error {
	return n.rewriter.Alone(ctx, func() error {
		switch order {
		case "flush":
			return n.st.Flush()
		case "snapshot":
			return n.rewriter.Renew(ctx)
		case "purge":
			return errors.Join(n.rewriter.Purge(ctx), n.dir.AwaitOldStateGone(ctx), n.dir.NotePurged(time.Now()))
		case "keep only the state":
			return n.rewriter.TakeStep(ctx, space.DropLog)
		}
		_, err := n.Propose(ctx, []*Command{put(order)})
		return err
	})
}

// service is a single node in a process of its own, so that a kill leaves its very files.
type service struct {
	t    *testing.T
	dir  string
	jobs []string // that it must have
	// acknowledged also has the jobs that a restore has undone.
	acknowledged map[string]time.Time

	process *exec.Cmd
	orders  io.WriteCloser
	answers *json.Decoder
}

func newService(t *testing.T) *service {
	s := &service{t: t, dir: t.TempDir(), acknowledged: map[string]time.Time{}}
	t.Cleanup(s.kill)
	s.start()
	return s
}

func (s *service) start() (found serviceStart) {
	s.t.Helper()
	s.process = exec.Command(os.Args[0], "-test.run=^$")
	s.process.Env = append(os.Environ(), serviceDir+"="+s.dir, "GORACE=atexit_sleep_ms=0")
	s.process.Stderr = s.t.Output()
	orders, errIn := s.process.StdinPipe()
	answers, errOut := s.process.StdoutPipe()
	noError(s.t, errors.Join(errIn, errOut, s.process.Start()))
	s.orders, s.answers = orders, json.NewDecoder(answers)
	noError(s.t, s.answers.Decode(&found))
	s.jobs = found.Jobs
	if found.Refusal != nil {
		s.stop()
	}
	return found
}

// do gives orders; "put" stores the next job.
func (s *service) do(orders ...string) {
	s.t.Helper()
	for _, order := range orders {
		isPut := order == "put"
		if isPut {
			order = fmt.Sprintf("%05d", len(s.acknowledged))
		}
		noError(s.t, errors.Join(json.NewEncoder(s.orders).Encode(order), s.answers.Decode(&order)))
		if isPut {
			s.jobs = append(s.jobs, order)
			s.acknowledged[order] = time.Now()
		}
	}
}

func (s *service) stop() {
	s.t.Helper()
	noError(s.t, errors.Join(s.orders.Close(), s.process.Wait()))
}

func (s *service) kill() {
	_ = s.process.Process.Kill() // it may have ended
	_ = s.process.Wait()
}
