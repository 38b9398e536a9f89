//go:build campaign

package shutdown_test

import (
	"bufio"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// grace is what docker stop gives a process before it kills it. It is the one duration of
// the real clock that is a promise.
const grace = 10 * time.Second

// needStops skips a test unless long tests are asked for and it can send SIGTERM. These tests wait on
// the real clock, and need an idle machine.
func needStops(t *testing.T) {
	t.Helper()
	testlong.SkipUnlessAsked(t)
	if runtime.GOOS == "windows" {
		t.Skip("a test cannot send SIGTERM there")
	}
}

// process is a program that runs.
type process struct {
	cmd   *exec.Cmd
	ready chan struct{} // closed when it is, or has ended
	ended chan struct{}
	log   strings.Builder // to be read when it has ended
	err   error
}

func start(t *testing.T, p program, files ...*os.File) *process {
	t.Helper()
	text, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	out := &process{cmd: exec.Command(os.Args[0]), ready: make(chan struct{}), ended: make(chan struct{})}
	out.cmd.Env = append(os.Environ(), programEnv+"="+string(text))
	out.cmd.ExtraFiles = files
	pipe, err := out.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	out.cmd.Stderr = out.cmd.Stdout
	if err := out.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = out.cmd.Process.Kill()
		<-out.ended
	})
	go out.follow(bufio.NewScanner(pipe))
	return out
}

func (p *process) follow(lines *bufio.Scanner) {
	defer close(p.ended)
	isReady := false
	for lines.Scan() {
		p.log.WriteString(lines.Text() + "\n")
		if lines.Text() == ready && !isReady {
			isReady = true
			close(p.ready)
		}
	}
	p.err = p.cmd.Wait()
	if !isReady {
		close(p.ready)
	}
}

// stop sends SIGTERM to processes at once, as docker does, and kills those that are there
// when their time is over.
func stop(t *testing.T, all ...*process) {
	t.Helper()
	for _, p := range all {
		<-p.ready
	}
	over := time.After(grace)
	for _, p := range all {
		if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Error(err)
		}
	}
	for _, p := range all {
		select {
		case <-p.ended:
		case <-over:
			_ = p.cmd.Process.Kill()
			<-p.ended
		}
		if p.err != nil {
			t.Errorf("the process did not end by itself: %v\n%s", p.err, p.log.String())
		}
	}
}

// rows opens the directory that a process has left, and lists what it ran.
func rows(t *testing.T, dir string) (out []chronos.Execution) {
	t.Helper()
	s, err := chronos.New(chronos.Options{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for x, err := range s.Executions(t.Context(), chronos.Query{Job: "job"}) {
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, x)
	}
	return out
}

// A process with the default options ends in time after SIGTERM, whatever its job does, and
// what it did not finish is there for the next one.
func TestProcessEndsInTime(t *testing.T) {
	needStops(t)
	hung := make(chan struct{}, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		hung <- struct{}{}
		<-r.Context().Done()
	}))
	t.Cleanup(receiver.Close)
	job := chronos.Job{ID: "job", Handler: "work", Overlap: chronos.OverlapAllowAll, Retry: chronos.Retry{MaxAttempts: 3}}
	hook := chronos.Job{ID: "job", Webhook: &chronos.Webhook{URL: receiver.URL}}
	for name, tc := range map[string]struct {
		program
		reason chronos.Reason // of the attempt that was made
	}{
		"a handler that would take an hour": {program{Job: job, Triggers: 1, Begun: 1, Takes: time.Hour}, chronos.ReasonShutdown},
		"1,000 of them":                     {program{Job: job, Triggers: 1000, Begun: 1000, Takes: time.Hour}, chronos.ReasonShutdown},
		"a webhook that hangs":              {program{Job: hook, Triggers: 1}, chronos.ReasonShutdown},
		"a handler that waits for a retry":  {program{Job: job, Triggers: 1, Begun: 1, Fails: true}, chronos.ReasonNone},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.Triggers == 1 { // many results run alone, because a stop has only a second to commit them
				t.Parallel()
			}
			tc.Dir = t.TempDir()
			p := start(t, tc.program)
			if tc.Job.Webhook != nil {
				<-hung
			}
			stop(t, p)
			left := rows(t, tc.Dir)
			if len(left) != tc.Triggers {
				t.Errorf("%d executions are left of %d", len(left), tc.Triggers)
			}
			for _, x := range left {
				if x.Status != chronos.StatusPending || len(x.Attempts) != 1 || x.Attempts[0].Reason != tc.reason {
					t.Fatalf("left behind: %+v", x)
				}
			}
		})
	}
}

// The same for three processes of a cluster that are stopped at once.
func TestClusterEndsInTime(t *testing.T) {
	needStops(t)
	names := []string{"a", "b", "c"}
	peers, files := make([]chronos.Peer, len(names)), make([]*os.File, len(names))
	for i, name := range names {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if files[i], err = l.(*net.TCPListener).File(); err != nil {
			t.Fatal(err)
		}
		defer files[i].Close()
		peers[i] = chronos.Peer{Node: name, Addr: l.Addr().String()}
	}
	all := make([]*process, len(names))
	for i, name := range names {
		p := program{Dir: t.TempDir(), Node: name, Peers: peers, Takes: time.Hour}
		if i == 0 {
			p.Job, p.Triggers = chronos.Job{ID: "job", Handler: "work", Overlap: chronos.OverlapAllowAll}, 30
		}
		all[i] = start(t, p, files[i])
	}
	stop(t, all...)
}
