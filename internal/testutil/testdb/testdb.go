// Package testdb starts database servers for tests, from the packages postgresql, mariadb-server and
// redis-server of Debian, or the MySQL that CHRONOS_MYSQLD names. Each test has a server of its own, which
// ends with the test. Redis listens on a Unix socket, and the others on loopback, with a random password.
// A test whose server is not installed is skipped, or fails if CHRONOS_DATABASES=required.
package testdb

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testport"
)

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

// loopback gives the server an address that stays reserved while it is down.
func (s *Server) loopback() (host, port string) {
	s.t.Helper()
	s.addr = testport.Addr(s.t)
	host, port, err := net.SplitHostPort(s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	return host, port
}
