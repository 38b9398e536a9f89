// Package testdb starts database servers for tests, from the packages postgresql and redis-server of
// Debian. Each test has a server of its own, which listens on a Unix socket only and ends with the
// test. A test whose server is not installed is skipped, or fails if CHRONOS_DATABASES=required.
package testdb

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const patience = 30 * time.Second // for a server to start, and to end

// Postgres starts PostgreSQL and returns a connection string for its superuser.
func Postgres(t *testing.T) string {
	t.Helper()
	initdb := program(t, "postgresql", "initdb", "/usr/lib/postgresql/*/bin/initdb")
	initdb, err := filepath.EvalSymlinks(initdb) // the other programs are next to the file
	if err != nil {
		t.Fatal(err)
	}
	dir, account := directory(t)
	data := filepath.Join(dir, "data")
	create := exec.CommandContext(t.Context(), initdb, "-D", data, "-U", "chronos", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync") //nolint:gosec // found by program
	create.SysProcAttr, create.Dir = account, dir
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	server := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(initdb), "postgres"), "-D", data, "-k", dir, "-c", "listen_addresses=") //nolint:gosec // found by program
	server.SysProcAttr, server.Dir = account, dir
	start(t, server, syscall.SIGINT, filepath.Join(filepath.Dir(initdb), "pg_isready"), "-q", "-h", dir, "-U", "chronos")
	return fmt.Sprintf("host=%s user=chronos dbname=postgres", dir)
}

// Redis starts Redis and returns the path of its socket.
func Redis(t *testing.T) string {
	t.Helper()
	redis := program(t, "redis-server", "redis-server")
	cli := program(t, "redis-tools", "redis-cli")
	dir, account := directory(t)
	socket := filepath.Join(dir, "redis.sock")
	server := exec.CommandContext(t.Context(), redis, "--port", "0", "--unixsocket", socket, "--unixsocketperm", "777", "--dir", dir, "--save", "") //nolint:gosec // found by program
	server.SysProcAttr, server.Dir = account, dir
	start(t, server, syscall.SIGTERM, cli, "-e", "-s", socket, "ping")
	return socket
}

// program finds a program in the path or at one of the patterns.
func program(t *testing.T, debian, name string, patterns ...string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	for _, p := range patterns {
		if found, _ := filepath.Glob(p); len(found) > 0 {
			return slices.Max(found)
		}
	}
	if os.Getenv("CHRONOS_DATABASES") == "required" {
		t.Fatalf("%s is missing; install Debian's package %s", name, debian)
	}
	t.Skipf("%s is missing; install Debian's package %s to run this test", name, debian)
	return ""
}

// directory returns a directory for a server, and the account that the server runs as. It is not in
// t.TempDir, which other accounts cannot enter, and whose path is too long for a socket.
func directory(t *testing.T) (string, *syscall.SysProcAttr) {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "chronos-db-") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	account, err := unprivileged(dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir, account
}

// start starts a server, and waits until the command ready succeeds. The end of the test's context
// stops the server.
func start(t *testing.T, server *exec.Cmd, end syscall.Signal, ready string, args ...string) {
	t.Helper()
	var log bytes.Buffer
	server.Stdout, server.Stderr = &log, &log
	server.Cancel = func() error { return server.Process.Signal(end) }
	server.WaitDelay = patience
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = server.Wait() // that it was stopped is an error, too
		close(ended)
	}()
	t.Cleanup(func() { <-ended })
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		out, err := exec.CommandContext(t.Context(), ready, args...).CombinedOutput() //nolint:gosec // found by program
		if err == nil {
			return
		}
		if errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		select {
		case <-ended:
			t.Fatalf("%s ended: %s\n%s", server.Path, server.ProcessState, log.String())
		default:
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s is not ready: %v, %s", server.Path, err, strings.TrimSpace(string(out)))
		}
	}
}
