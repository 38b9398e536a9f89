package testdb

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

const patience = 2 * time.Minute // for a server to start, and to end

// Server is a database server that a test can take down, and start again with the same data and
// address. Its methods fail the test that has made it, so call them in that test's goroutine.
type Server struct {
	Source string // what sql.Open takes

	t           *testing.T
	dir         string
	account     *syscall.SysProcAttr
	command     []string
	addr        string   // of its port, if it has one
	ready       []string // succeeds when the server takes connections
	stop, crash syscall.Signal

	process *os.Process // nil while the server is down
	ended   chan struct{}
}

func newServer(t *testing.T, stop, crash syscall.Signal) *Server {
	t.Helper()
	s := &Server{t: t, stop: stop, crash: crash}
	s.dir, s.account = directory(t)
	t.Cleanup(s.Kill) // nobody reads the data again
	return s
}

// Start starts the server after Stop or Kill, and waits until it takes connections.
func (s *Server) Start() {
	s.t.Helper()
	if s.process != nil {
		s.t.Fatalf("%s runs already", s.command[0])
	}
	var log bytes.Buffer
	server := s.prepare(context.WithoutCancel(s.t.Context()), s.command) // the test's cleanups may need it
	server.Stdout, server.Stderr = &log, &log
	server.WaitDelay = patience
	if err := server.Start(); err != nil {
		s.t.Fatal(err)
	}
	ended := make(chan struct{})
	s.process, s.ended = server.Process, ended
	go func() {
		_ = server.Wait() // that it was stopped is an error, too
		close(ended)
	}()
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		out, err := s.askIfReady()
		if err == nil {
			return
		}
		if errors.Is(err, fs.ErrNotExist) {
			s.t.Fatal(err)
		}
		select {
		case <-ended:
			s.t.Fatalf("%s ended: %s\n%s", server.Path, server.ProcessState, log.String())
		default:
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("%s is not ready: %v, %s", server.Path, err, bytes.TrimSpace(out))
		}
	}
}

// askIfReady first tries the port, because the command would take much of the CPU from a server that is starting.
func (s *Server) askIfReady() (out []byte, _ error) {
	if s.addr != "" {
		conn, err := new(net.Dialer).DialContext(s.t.Context(), "tcp", s.addr)
		if err != nil {
			return nil, err
		}
		_ = conn.Close()
	}
	return s.prepare(s.t.Context(), s.ready).CombinedOutput()
}

// Stop shuts the server down in order, without waiting for its clients.
func (s *Server) Stop() {
	s.t.Helper()
	s.end(s.stop)
}

// Kill ends the server as a crash does: the next start recovers the data from the server's log.
func (s *Server) Kill() {
	s.t.Helper()
	s.end(s.crash)
}

func (s *Server) end(signal syscall.Signal) {
	s.t.Helper()
	if s.process == nil {
		return
	}
	_ = s.process.Signal(signal) // it may have ended by itself
	select {
	case <-s.ended:
	case <-time.After(patience):
		s.t.Errorf("%s ignores the signal %q", s.command[0], signal)
		_ = s.process.Kill()
		<-s.ended
	}
	s.process = nil
}

// prepare returns a command that runs in the server's directory, with its account.
func (s *Server) prepare(ctx context.Context, command []string) *exec.Cmd {
	c := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // found by program
	c.SysProcAttr, c.Dir = s.account, s.dir
	return c
}

// install runs the command that creates the server's data.
func (s *Server) install(command ...string) {
	s.t.Helper()
	if out, err := s.prepare(s.t.Context(), command).CombinedOutput(); err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
}

// write puts a file into the server's directory, and returns its path.
func (s *Server) write(name, text string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil { //nolint:gosec // only the server's account can enter the directory
		s.t.Fatal(err)
	}
	return path
}
