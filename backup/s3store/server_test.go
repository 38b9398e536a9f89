package s3store

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos/backup"
)

// server is a real S3 server on loopback, behind a proxy through which a test breaks it.
type server struct {
	url string
	// fault answers a request in place of the server if it is set. It calls pass to let the server do so.
	fault atomic.Pointer[func(w http.ResponseWriter, r *http.Request, pass http.Handler)]
}

// configAt returns the configuration for a test's server. Its credentials are fixed, so that the client never
// looks for others.
func configAt(endpoint string) Config {
	return Config{Endpoint: endpoint, Region: "us-east-1", Bucket: "backups", Prefix: "/orders/", AccessKey: "test", SecretKey: "test-secret"}
}

func mustNew(t *testing.T, c Config) backup.Store {
	t.Helper()
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// startServer runs "rclone serve s3", which has come with rclone 1.65. CHRONOS_RCLONE names the program.
func startServer(t *testing.T) *server {
	t.Helper()
	program := os.Getenv("CHRONOS_RCLONE")
	if program == "" {
		t.Skip("CHRONOS_RCLONE does not name the program rclone")
	}
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "data", "backups"), 0o700); err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(dir, "s")
	cmd := exec.Command(program, "serve", "s3", "--config", "", "--addr", "unix://"+socket, "--auth-key", "test,test-secret", "-q", filepath.Join(dir, "data"))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	await(t, "the server", func() bool {
		conn, err := dial(t.Context(), "", "")
		return err == nil && conn.Close() == nil
	})
	pass := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "127.0.0.1"})
	pass.Transport, pass.ErrorLog = &http.Transport{DialContext: dial}, slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s := &server{}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fault := s.fault.Load(); fault != nil && *fault != nil {
			(*fault)(w, r, pass)
		} else {
			pass.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	s.url = proxy.URL
	return s
}

func (s *server) breakWith(fault func(w http.ResponseWriter, r *http.Request, pass http.Handler)) {
	s.fault.Store(&fault)
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("still waiting for %s", what)
		}
	}
}
