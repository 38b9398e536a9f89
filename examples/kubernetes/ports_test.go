package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/testport"
)

// pod has the addresses of a running program.
type pod struct{ web, admin, api string }

// startPod runs the program until the test ends. Its directory is that of a single process, so it is ready without peers.
func startPod(t *testing.T) pod {
	t.Helper()
	dir := t.TempDir()
	s, err := chronos.New(chronos.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	port := testport.Addr(t)
	p := pod{web: testport.Addr(t), admin: testport.Addr(t), api: testport.Addr(t)}
	cmd := exec.CommandContext(context.Background(), os.Args[0], "-dir", dir, "-listen", port, "-http", p.web, "-admin", p.admin, "-api", p.api)
	cmd.Env = []string{
		asProgram + "=1", "CHRONOS_PEERS=" + port, "CHRONOS_BACKUPS=" + t.TempDir(), "CHRONOS_TOKEN=operator", "CHRONOS_CLIENT_TOKEN=client",
		"CHRONOS_SECRETS=" + base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32]),
	}
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("after SIGTERM: %v", err)
		}
	})
	for began := time.Now(); probe(t, p.web, "/readyz") != http.StatusOK; time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatal("the pod is not ready")
		}
	}
	return p
}

func TestPorts(t *testing.T) {
	p := startPod(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client, err := chronosclient.New(chronosclient.Config{URL: "http://" + p.api, Token: "client"})
	if err != nil {
		t.Fatal(err)
	}
	greet := chronosclient.For[string](client, "greet")
	x, err := greet.Trigger(ctx, "Ann", chronosclient.TriggerRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if x, err = client.Wait(ctx, x.ID); err != nil || x.Status != chronosclient.StatusSucceeded {
		t.Fatalf("%s, %v", x.Status, err)
	}
	if _, err := greet.Cancel(ctx, "customer/ann"); err != nil {
		t.Error(err)
	}

	_, metrics := request(t, http.MethodGet, p.web+"/metrics", "")
	for _, want := range []string{"\nchronos_ready 1\n", "\nchronos_attempts_total{handler=\"greet\"", "\ngo_goroutines "} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %q", want)
		}
	}

	for _, c := range []struct {
		method, url, token string
		want               int
	}{
		{http.MethodGet, p.api + "/api/v1/jobs", "", http.StatusUnauthorized},
		{http.MethodGet, p.api + "/api/v1/jobs", "operator", http.StatusUnauthorized},
		{http.MethodDelete, p.api + "/api/v1/jobs/greet", "client", http.StatusForbidden},
		{http.MethodGet, p.api + "/api/v1/backup", "client", http.StatusForbidden},
		{http.MethodGet, p.admin + "/api/v1/backup", "client", http.StatusUnauthorized},
		{http.MethodGet, p.admin + "/api/v1/backup", "operator", http.StatusOK},
	} {
		if code, _ := request(t, c.method, c.url, c.token); code != c.want {
			t.Errorf("%+v: status %d", c, code)
		}
	}
}

func request(t *testing.T, method, url, token string) (code int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}
