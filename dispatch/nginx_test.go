package dispatch

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// nginx closes a connection when its keep-alive timeout ends. Requests that are on their
// way then must arrive all the same, and those of AtMostOnce jobs once.
func TestNginxClosesConnections(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	const keepAlive, rounds, each = 200 * time.Millisecond, 8, 25
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip("nginx is not installed")
	}
	url, log := startNginx(t, nginx, keepAlive)
	for _, once := range []bool{false, true} {
		t.Run("AtMostOnce="+strconv.FormatBool(once), func(t *testing.T) {
			d, rec := start(t, Config{})
			for round := range rounds {
				var batch []*Attempt
				for i := range each {
					a := attempt(fmt.Sprintf("%d-%d", round, i), "")
					a.Webhook, a.AtMostOnce, a.Payload = &Webhook{URL: url + "/" + a.ID}, once, []byte("{}")
					batch = append(batch, a)
				}
				d.Assign(batch)
				time.Sleep(keepAlive)
			}
			d.Drain(t.Context())
			for _, r := range rec.all() {
				if r.Outcome != Succeeded {
					t.Errorf("%+v", r)
				}
			}
			if n := len(rec.all()); n != rounds*each {
				t.Errorf("%d results, want %d", n, rounds*each)
			}
		})
	}
	if data, err := os.ReadFile(log); err == nil && len(data) > 0 {
		t.Logf("nginx says: %s", data)
	}
}

func startNginx(t *testing.T, nginx string, keepAlive time.Duration) (url, log string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := ln.Addr().String()
	ln.Close()
	dir := t.TempDir()
	log = filepath.Join(dir, "error.log")
	conf := filepath.Join(dir, "nginx.conf")
	text := fmt.Sprintf(`daemon off; master_process off; pid %[1]s/pid; error_log %[2]s warn;
events {}
http {
	access_log off; client_body_temp_path %[1]s/body; proxy_temp_path %[1]s/proxy; fastcgi_temp_path %[1]s/fastcgi;
	uwsgi_temp_path %[1]s/uwsgi; scgi_temp_path %[1]s/scgi;
	server { listen %[3]s; keepalive_timeout %[4]dms; location / { return 204; } }
}`, dir, log, addr, keepAlive.Milliseconds())
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(nginx, "-p", dir, "-e", log, "-c", conf)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	for range 100 {
		if conn, err := net.Dial("tcp", addr); err == nil {
			conn.Close()
			return "http://" + addr, log
		}
		time.Sleep(50 * time.Millisecond)
	}
	data, _ := os.ReadFile(log)
	t.Fatalf("nginx does not start: %s", data)
	return "", ""
}
