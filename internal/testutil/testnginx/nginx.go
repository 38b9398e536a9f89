// Package testnginx runs a real nginx for a test.
package testnginx

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testport"
)

// Start runs nginx until the test ends, and returns its address. config is the content of the block "http", in which
// ADDR stands for that address. Without nginx, Start skips the test, unless CHRONOS_NGINX is "required".
func Start(t *testing.T, config string) string {
	t.Helper()
	program := find(t)
	addr := testport.Addr(t)
	dir := t.TempDir()
	log := filepath.Join(dir, "error.log")
	file := filepath.Join(dir, "nginx.conf")
	text := fmt.Sprintf(`daemon off; master_process off; pid %[1]s/pid; error_log %[2]s warn;
events {}
http {
	access_log off; client_body_temp_path %[1]s/body; proxy_temp_path %[1]s/proxy; fastcgi_temp_path %[1]s/fastcgi;
	uwsgi_temp_path %[1]s/uwsgi; scgi_temp_path %[1]s/scgi;
	%[3]s
}`, dir, log, strings.ReplaceAll(config, "ADDR", addr))
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "-p", dir, "-e", log, "-c", file)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test has killed it
		if said, _ := os.ReadFile(log); t.Failed() {
			t.Logf("nginx says: %s", said)
		}
	})
	for range 1000 {
		if conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr); err == nil {
			_ = conn.Close()
			return addr
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("nginx does not start")
	return ""
}

func find(t *testing.T) string {
	t.Helper()
	for _, name := range []string{"nginx", "/usr/sbin/nginx"} { // only root has that directory in its PATH
		if program, err := exec.LookPath(name); err == nil {
			return program
		}
	}
	if os.Getenv("CHRONOS_NGINX") == "required" {
		t.Fatal("nginx is not installed")
	}
	t.Skip("nginx is not installed")
	return ""
}
